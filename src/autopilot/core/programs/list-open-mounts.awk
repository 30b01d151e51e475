# Lists the mounts that still follow links, at or below one mount. It goes by mount IDs, because a container can rename
# the folders between them. A mount that another one hides can be neither changed nor used, and is left out.
#
# Arguments: the fdinfo file of an open folder, and then a mountinfo file. See proc(5).
# Output: a line for each mount, parents first: its options, and its mount point for "printf %b"
# Runs: on the host of a service, as root of a new mount namespace

function is_hidden(id,    other) {
  for (other in parent) {
    if (parent[other] == parent[id] && index(point[id], point[other] "/") == 1) return 1
  }
  return 0
}

function visit(id,    child, escaped) {
  for (child in parent) {
    if (parent[child] == id && point[child] == point[id]) return visit(child)
  }

  # An idle automount has no files, and a remount could wake it.
  if (options[id] !~ /,nosymfollow(,|$)/ && !is_automount[id]) {
    escaped = point[id]
    gsub(/\\/, "&0", escaped)
    print options[id], escaped
  }

  for (child in parent) {
    if (parent[child] == id && !is_hidden(child)) visit(child)
  }
}

FNR == NR {
  if ($1 == "mnt_id:") top = $2
  next
}

# The root of a namespace can be its own parent.
$1 != $2 { parent[$1] = $2 }

{
  point[$1] = $5
  options[$1] = $6
  is_automount[$1] = $0 ~ / - autofs /
}

END {
  if (!(top in point)) exit 1
  visit(top)
}
