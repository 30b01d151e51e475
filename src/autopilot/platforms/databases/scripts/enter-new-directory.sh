# Creates and enters a data directory, and fails if it already has contents. It tolerates lost+found and the folders of
# a restore. Later commands must work on ".", because the server's account may own a parent folder, and can then
# replace the directory with a link at any time.
#
# Arguments: the data directory
# Variables: DISPLACED_FOLDER, LOADING_FOLDER
# Needs: no-follow.sh
# Output: the entries that it has tolerated
# Runs: on the host of a service or on the autopilot's machine, as its login, which is often root

directory=$1

make_and_enter "$directory"
# shellcheck disable=SC2010 # It only matters whether there is another name.
contents=$(ls -A | grep -vx -e lost+found -e "$DISPLACED_FOLDER" -e "$LOADING_FOLDER.*")
if [ -n "$contents" ]; then
  echo "$directory is not an empty directory" >&2
  exit 1
fi
ls -A
