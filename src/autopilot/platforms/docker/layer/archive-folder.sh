# Finds the folder for the files of replaced containers, and deletes its expired archives. It creates nothing.
#
# Arguments: the time before which archives have expired, as the digits with which their names begin
# Variables: REPLACED_FILES
# Output: the folder, ending with NUL
# Runs: on the host of a Docker service, as its login

expired=$1

# Docker's own folder is on the disk that has held the files, and outlasts a reboot of Unraid. Only its owner can use it.
root=$(docker info --format '{{.DockerRootDir}}') || exit
chosen=$root/$REPLACED_FILES
own=$HOME/.local/share/$REPLACED_FILES
if [ ! -d "$root" ] || [ ! -w "$root" ]; then
  chosen=$own
fi

for archive in "$chosen"/*.tar "$own"/*.tar; do
  name=${archive##*/}
  if [ "${name%%-*}" -lt "$expired" ] 2>/dev/null; then
    rm -f -- "$archive"
  fi
done
printf '%s\0' "$chosen"
