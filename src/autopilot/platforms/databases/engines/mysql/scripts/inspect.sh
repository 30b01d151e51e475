# Describes a server's variables, its databases, and the files in its data directory.
#
# Arguments: those of log-in.sh
# Variables: IS_USER_TABLE, SAVED_VARIABLES
# Needs: tools.sh, log-in.sh
# Output: tab-separated records, whose first field is their type
# Runs: in a database's container or on its host, as the server's account or as root

sql "SHOW GLOBAL VARIABLES WHERE variable_name IN ($SAVED_VARIABLES);
  SELECT 'database', HEX(schema_name) FROM information_schema.schemata ORDER BY 2;
  SELECT 'size', HEX(table_schema), SUM(data_length + index_length) FROM information_schema.tables
    WHERE $IS_USER_TABLE GROUP BY table_schema;
  SELECT DISTINCT 'needs-lock', HEX(table_schema) FROM information_schema.tables
    WHERE $IS_USER_TABLE AND engine <> 'InnoDB'" || exit

[ -n "$data" ] || exit 0
cd "$data" || exit
ls >/dev/null || exit

total=$(du -skcL -- */ ibdata* 2>/dev/null | tail -n 1)
printf 'disk-kib\t%s\n' "${total%%[!0-9]*}"

for folder in *; do
  for file in "$folder"/*.frm "$folder"/*.ibd "$folder"/*.sdi; do
    if [ -f "$file" ]; then
      printf 'folder\t%s\n' "$folder"
      break
    fi
  done
done

for file in * .*; do
  if [ -f "$file" ] && [ -r "$file" ]; then
    printf 'file\t%s\n' "$file"
  fi
done
