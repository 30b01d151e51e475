# Sets a container's line in Unraid's autostart file.
#
# Arguments: the container, its new line or nothing, the containers that must start earlier
# Variables: AUTOSTART
# Output: none
# Runs: on an Unraid server, as root

name=$1 line=$2 earlier=$3

# Restores may run in parallel.
exec 9<"${AUTOSTART%/*}" || exit
flock 9 || exit
touch "$AUTOSTART" || exit

awk -v name="$name" -v line="$line" -v earlier=" $earlier " '
  NF && $1 != name {
    lines[++count] = $0
    if (index(earlier, " " $1 " ")) position = count
  }
  END {
    for (i = 0; i <= count; i++) {
      if (i) print lines[i]
      if (i == position && line != "") print line
    }
  }
' "$AUTOSTART" >"$AUTOSTART.homelab" || exit
mv "$AUTOSTART.homelab" "$AUTOSTART"
