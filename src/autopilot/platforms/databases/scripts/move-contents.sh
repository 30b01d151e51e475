# Gives a data directory the contents, owner and mode of the directory in which a dump was loaded.
#
# Arguments: the data directory, the loaded directory
# Needs: enter-new-directory.sh, move.sh (HERE, THERE), and its mount for both directories
# Output: none
# Runs: on the host of a service, as its login, which is often root

directory=$1 loaded=$2

set -e
enter "$loaded"
displace "$directory" ./* ./.[!.]* ./..?*
from_here_to "$directory" chown --reference="$HERE" "$THERE"
from_here_to "$directory" chmod --reference="$HERE" "$THERE"
enter "${loaded%/*}"
rmdir "./${loaded##*/}"
