# Gives a data directory the contents, owner and mode of the directory in which a dump was loaded.
#
# Arguments: the data directory, the loaded directory
# Needs: no-follow.sh (THERE), enter-new-directory.sh
# Output: none
# Runs: on the host of a service, as its login, which is often root

directory=$1 loaded=$2

set -e
enter "$loaded"
from_here_to "$directory" find . -mindepth 1 -maxdepth 1 -exec mv -t "$THERE" {} +
from_here_to "$directory" chown --reference=. "$THERE"
from_here_to "$directory" chmod --reference=. "$THERE"
enter "${loaded%/*}"
rmdir "./${loaded##*/}"
