# Defines "start", "stop" and "sql" for a temporary server. The server shares no port, socket or option file with other
# servers, and is killed when the script exits.
#
# Arguments: the data directory, lines for its option file
# Needs: tools.sh
# Output: none
# Runs: in a scratch container, or on a host as an account other than root

# shellcheck disable=SC2154 # tools.sh sets "client" and "plain".
data=$1 option_lines=$2 pid=''
daemon=$(find_program mariadbd mysqld) || exit
private=$(mktemp -d /tmp/homelab-mysql.XXXXXX) || exit

# After a failure, the data directory is useless, so there is no reason to wait for a clean shutdown.
clean_up() {
  if [ -n "$pid" ]; then
    kill -9 "$pid"
    wait "$pid"
  fi 2>/dev/null
  rm -rf "$private"
}
trap clean_up EXIT
trap 'exit 1' HUP INT TERM PIPE

export HOME="$private"
mkdir "$private/files"
printf '%s\n' '[mysqld]' "$option_lines" "socket=$private/socket" "pid-file=$private/pid" "tmpdir=$private" \
  "secure-file-priv=$private/files" skip-networking skip-log-bin event-scheduler=OFF max-allowed-packet=1G \
  innodb-strict-mode=OFF innodb-flush-log-at-trx-commit=0 loose-mysqlx=OFF loose-persisted-globals-load=OFF \
  loose-skip-slave-start >"$private/my.cnf"
# MySQL 8.4 keeps an existing foreign key to columns that are not unique, but by default refuses to create one.
echo loose-restrict-fk-on-non-standard-key=OFF >>"$private/my.cnf"
# With "user", mariadb-install-db would change the owner of the system's PAM plugin.
[ "$(id -u)" != 0 ] || echo loose-user=root >>"$private/my.cnf"

# server_failed KIND MESSAGE
server_failed() {
  fail "$1" "$2: $(grep -i error "$private/log" | head -n 2 | tr '\n' ' ')"
}

# sql CLIENT_OPTION...
sql() {
  # shellcheck disable=SC2086 # "plain" has several options.
  "$client" --no-defaults --socket="$private/socket" --user=root $plain --binary-mode --local-infile=0 "$@"
}

# start SERVER_OPTION...
start() {
  "$daemon" --defaults-file="$private/my.cnf" --datadir="$data" "$@" </dev/null >"$private/log" 2>&1 &
  pid=$!
  until answer=$(sql --execute='DO 1' </dev/null 2>&1); do
    case $answer in
      *'Access denied'*) fail task-failed "the scratch server refuses the login: $answer" ;;
    esac
    kill -0 "$pid" 2>/dev/null || return 1
    sleep 0.1 2>/dev/null || sleep 1
  done
}

stop() {
  kill "$pid"
  wait "$pid" || server_failed task-failed 'the server did not shut down cleanly'
  pid=
}
