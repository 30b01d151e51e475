# Fails unless each file of a dump is a regular file. A link in a backup could point to any file on the host.
#
# Arguments: the folder of the dump, and then the names of its files
# Output: none
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

folder=$1
shift

cd "$folder" || exit
for file; do
  if [ ! -f "./$file" ] || [ -L "./$file" ]; then
    echo "check-failed: $file is missing from the dump" >&2
    exit 1
  fi
done
