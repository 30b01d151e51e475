# Writes a new file that only the login can read.
#
# Arguments: the folder, and the name of the file
# Input: its contents
# Output: none
# Runs: on the host of a Docker service, as its login

set -eC
folder=$1
name=$2
umask 077
mkdir -p -- "$folder"
chmod 700 -- "$folder"
cat >"$folder/$name"
sync -- "$folder/$name" 2>/dev/null || sync
