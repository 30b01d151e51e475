# Lists the mounts in which links or devices still work, at or below some mount points. A mount that another one hides
# can be neither changed nor used, and is left out. It opens no folder, because a share may refuse that to root.
#
# Arguments: the mount points. It fails if nothing is mounted on one of them.
# Input: a mountinfo file. See proc(5).
# Output: a line for each mount, parents first: its options, and its mount point for "printf %b"
# Runs: on the host of a service, as root of a new mount namespace

function is_within(path, folder) {
  return folder == "/" || index(path "/", folder "/") == 1
}

function is_hidden(id,    other) {
  for (other in parent) {
    if (parent[other] == parent[id] && index(point[id], point[other] "/") == 1) return 1
  }
  return 0
}

function is_protected(id) {
  # An idle automount has no files, and a remount could wake it.
  return is_automount[id] || (options[id] ~ /,nosymfollow(,|$)/ && options[id] ~ /,nodev(,|$)/)
}

function visit(id,    child, escaped, is_below, is_above, top) {
  for (top in wanted) {
    if (is_within(point[id], top)) is_below = 1
    if (is_within(top, point[id])) is_above = 1
  }
  if ((!is_below && !is_above) || is_hidden(id)) return

  for (child in parent) {
    if (parent[child] == id && point[child] == point[id]) return visit(child)
  }

  is_mounted[point[id]] = 1
  if (is_below && !is_protected(id)) {
    escaped = point[id]
    gsub(/\\/, "&0", escaped)
    print options[id], escaped
  }

  for (child in parent) {
    if (parent[child] == id) visit(child)
  }
}

# Writes a path as the kernel does in its tables.
function escape(path,    escaped, place, character) {
  for (place = 1; place <= length(path); place++) {
    character = substr(path, place, 1)
    escaped = escaped (character in octal ? "\\" octal[character] : character)
  }
  return escaped
}

BEGIN {
  octal["\t"] = "011"
  octal["\n"] = "012"
  octal[" "] = "040"
  octal["\\"] = "134"
  for (number = 1; number < ARGC; number++) wanted[escape(ARGV[number])] = ARGV[number]
  ARGC = 1
}

{
  # The root of a namespace can be its own parent.
  parent[$1] = $1 == $2 ? "none" : $2
  point[$1] = $5
  options[$1] = $6
  is_automount[$1] = $0 ~ / - autofs /
}

END {
  for (id in parent) {
    if (!(parent[id] in parent)) visit(id)
  }

  for (top in wanted) {
    if (top in is_mounted) continue

    print wanted[top] " was replaced" > "/dev/stderr"
    exit 1
  }
}
