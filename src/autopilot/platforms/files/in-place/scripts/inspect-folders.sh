# Functions that inspect the folders into which a restore writes.
#
# Arguments: see each function
# Variables: DISPLACED_FOLDER
# Output: see each function. Each record ends with NUL.
# Runs: on the host of a service, as its login, which is often root

can_keep_replaced_files() {
  store=$directory/$DISPLACED_FOLDER
  if [ -L "$store" ]; then
    return 1
  elif [ -e "$store" ]; then
    [ -d "$store" ] && [ -O "$store" ]
  else
    [ -w "$directory" ] || [ ! -e "$directory" ]
  fi
}

# Prints a directory's real path. It then prints "yes" if the restore can keep replaced files there, or else "no".
resolve() {
  directory=$1
  readlink -mz -- "$directory"
  if can_keep_replaced_files; then
    printf 'yes\0'
  else
    printf 'no\0'
  fi
}

# Prints a file's type.
kind() {
  path=$1
  if [ -L "$path" ]; then
    printf 'symbolic link\0'
  elif [ -d "$path" ]; then
    printf 'directory\0'
  elif [ -e "$path" ]; then
    printf 'file\0'
  else
    printf 'missing\0'
  fi
}
