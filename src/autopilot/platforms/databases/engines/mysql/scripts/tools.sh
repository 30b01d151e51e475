# The start of the scripts for MariaDB and MySQL. It sets "client" and "plain".
#
# Arguments: see each function
# Output: none
# Runs: in a database's container or on its host, as the server's account or as root

# shellcheck disable=SC2034 # The scripts that follow read these variables.
PATH=$PATH:/usr/sbin:/usr/libexec
unset MYSQL_HOST MARIADB_HOST MYSQL_PWD

# fail KIND MESSAGE: mysql.ts turns KIND into the kind of its failure.
fail() {
  printf '%s: %s\n' "$1" "$2" >&2
  exit 1
}

# find_program MARIADB_NAME MYSQL_NAME: MariaDB 11 images have only the first, and MySQL has only the second.
find_program() {
  command -v "$1" || command -v "$2" || fail not-supported "neither $1 nor $2 is installed"
}

client=$(find_program mariadb mysql) || exit
plain='--batch --raw --skip-column-names --default-character-set=utf8mb4'
