# Logs in, and defines "sql" and "with_login". It sets "is_admin" if the user may read the list of accounts.
#
# Arguments: data directory, server, port, user. Each may be empty. It consumes these four.
# Input: the password
# Needs: tools.sh
# Output: none
# Runs: in a database's container or on its host, as the server's account or as root

# shellcheck disable=SC2154 # tools.sh sets "client" and "plain".
data=$1 server=$2 port=$3 declared_user=$4
shift 4
declared_password=$(cat)
# shellcheck disable=SC2034 # dump.sh runs it.
dumper=$(find_program mariadb-dump mysqldump) || exit

# with_login PROGRAM OPTION...: the system's option files are ignored, because they can redirect the client or leave
# data out of a dump.
with_login() (
  program=$1
  shift
  [ -z "$password" ] || export MYSQL_PWD="$password"
  # shellcheck disable=SC2086 # "transport" has several options.
  exec "$program" "$defaults" ${user:+"--user=$user"} ${socket:+"--socket=$socket"} ${server:+"--host=$server"} \
    $transport "$@"
)

# sql STATEMENTS
sql() {
  # shellcheck disable=SC2086 # "plain" has several options.
  with_login "$client" $plain --local-infile=0 --connect-timeout=20 --execute="$1"
}

try_login() {
  user=$1 password=$2 defaults=${3:---no-defaults} is_admin=''
  if ! answer=$(sql 'SELECT @@datadir' 2>&1); then
    case $problem in
      *'Access denied'*) ;;
      *) problem=$answer ;;
    esac
    return 1
  fi
  if [ -n "$data" ] && ! [ "$(sql 'SELECT @@datadir')" -ef "$data" ]; then
    problem='the server uses another data directory'
    return 1
  fi
  if sql 'SELECT 1 FROM mysql.user LIMIT 0' 2>/dev/null; then
    is_admin=yes
  fi
}

try_admin() {
  try_login "$@" && [ -n "$is_admin" ]
}

# Prints a variable, or the file that the official or the linuxserver.io images read instead.
setting() {
  variable=$1
  eval "value=\$$variable"
  eval "file=\$${variable}_FILE"
  [ -n "$file" ] || eval "file=\$FILE__$variable"
  if [ -n "$value" ] || [ -z "$file" ]; then
    printf %s "$value"
  else
    cat "$file" 2>/dev/null
  fi
}

try_logins() {
  if [ -n "$declared_user$declared_password" ]; then
    try_login "${declared_user:-root}" "$declared_password"
    return
  fi

  for prefix in MARIADB MYSQL; do
    secret=$(setting "${prefix}_ROOT_PASSWORD")
    admin=$(setting "${prefix}_ROOT_USER")
    [ -n "$secret" ] && try_admin "${admin:-root}" "$secret" && return
  done
  try_admin root '' && return
  try_admin "$(id -un 2>/dev/null)" '' && return
  for file in "$HOME/.my.cnf" /etc/mysql/debian.cnf; do
    [ -r "$file" ] && try_admin '' '' "--defaults-file=$file" && return
  done

  name=$(setting MARIADB_USER)
  name=${name:-$(setting MYSQL_USER)}
  secret=$(setting MARIADB_PASSWORD)
  secret=${secret:-$(setting MYSQL_PASSWORD)}
  [ -n "$name" ] && try_login "$name" "$secret"
}

list_sockets() {
  grep -E ' /.*(mysql|maria)' /proc/net/unix | sed 's|^[^/]*||' | grep -v 'mysqlx[.]sock$'
  grep -lxE 'mariadbd|mysqld' /proc/[0-9]*/comm | while read -r name; do
    # A process in a container has two IDs, and can name any socket.
    grep -qE '^NSpid:([[:space:]]+[0-9]+){2}' "${name%comm}status" && continue
    tr '\0' '\n' <"${name%comm}cmdline" | sed -n 's/^--socket=//p'
  done
}

log_in() {
  socket='' problem=''
  if [ -n "$server$port" ]; then
    server=${server:-127.0.0.1}
    transport="--protocol=tcp --port=${port:-3306}"
    # From 11.4 on, the client would refuse all older servers that have no signed certificate.
    case $("$client" --version) in
      *MariaDB*) transport="$transport --skip-ssl-verify-server-cert" ;;
    esac
    try_logins
    return
  fi

  transport=--protocol=socket
  for socket in $(list_sockets 2>/dev/null | sort -u); do
    # A socket of another user must not receive a password.
    [ "$(stat -c %u "$socket" 2>/dev/null)" = "$(stat -c %u "$data/mysql" 2>/dev/null)" ] || continue
    try_logins && return
  done
  socket=
  try_logins
}

if ! log_in; then
  case $problem in
    *'Access denied'*) fail authentication "$problem" ;;
    *) fail task-failed "${problem:-no login may read the databases}" ;;
  esac
fi
