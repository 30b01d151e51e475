# Dumps databases, with the accounts that they need.
#
# Arguments: those of log-in.sh, which accounts to include, and then options of mysqldump
# Variables: CREATE_DEFINERS, UNUSABLE_HASH
# Needs: tools.sh, log-in.sh
# Output: the dump
# Runs: in a database's container or on its host, as the server's account or as root

# shellcheck disable=SC2154 # log-in.sh sets "data", "dumper" and "password".
accounts=$1
shift

# quote TEXT: prints an SQL string.
quote() {
  printf "'%s'" "$(printf %s "$1" | sed "s/['\\\\]/&&/g")"
}

print_own_account() {
  # MariaDB shows users their password hash among their grants. MySQL does not.
  if [ -z "$is_mariadb" ]; then
    account=$(sql 'SELECT CURRENT_USER()') || exit
    printf 'CREATE USER %s@%s IDENTIFIED BY %s;\n' \
      "$(quote "${account%@*}")" "$(quote "${account##*@}")" "$(quote "$password")"
  fi
  grants=$(sql 'SHOW GRANTS') || exit
  printf '%s\n' "$grants" | sed -n 's/^GRANT .* ON .*/&;/p'
}

print_healthcheck_account() {
  secret=$(sed -n 's/^password=//p' "$data/.my-healthcheck.cnf" 2>/dev/null)
  [ -n "$secret" ] || return 0
  for host in localhost 127.0.0.1 ::1; do
    printf "CREATE USER healthcheck@'%s' IDENTIFIED BY %s;\n" "$host" "$(quote "$secret")"
  done
}

case $(sql 'SELECT @@version') in
  *MariaDB*) is_mariadb=yes no_login="IDENTIFIED BY PASSWORD '$UNUSABLE_HASH'" ;;
  *) is_mariadb='' no_login='ACCOUNT LOCK' ;;
esac

existing="''"
if [ "$accounts" = own ]; then
  existing='CURRENT_USER()'
  print_own_account
  print_healthcheck_account
fi
if [ "$accounts" != all ]; then
  sql "SET @no_login = $(quote "$no_login"), @existing = $existing; $CREATE_DEFINERS" || exit
fi

help=$("$dumper" --no-defaults --help)
for option in --set-gtid-purged=OFF --column-statistics=0 --dump-history; do
  case $help in
    *"${option%=*}"*) set -- "$option" "$@" ;;
  esac
done

# With one row per statement, rows can be counted, and a new row does not change the lines after it.
with_login "$dumper" --skip-extended-insert --no-autocommit --skip-dump-date --routines --events --triggers --hex-blob \
  --no-tablespaces --default-character-set=utf8mb4 --max-allowed-packet=1G --flush-privileges \
  --ignore-table=mysql.innodb_table_stats --ignore-table=mysql.innodb_index_stats "$@"
