# Moves the dashboard's tokens and certificate from the state folder to the folder for secrets, and leaves a link.
#
# Arguments: the autopilot's state folder, the new folder, the link, and the names of the files to move
# Output: none
# Runs: in the autopilot's container, as root

state=$1 folder=$2 link=$3
shift 3

set -e
umask 077
mkdir -p "$state" "$folder"
for name; do
  [ ! -e "$state/$name" ] || cp -a "$state/$name" "$folder/"
done
sync -f "$folder"
ln -sfn "$folder" "$link"
for name; do
  rm -rf "${state:?}/$name"
done
