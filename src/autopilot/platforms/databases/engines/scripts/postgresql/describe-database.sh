# Describes one database: its size, whether the login can read all of it, and the tables of its extensions.
#
# Arguments: those of log-in.sh, and then the database
# Variables: TABLE_NAME, USER_RELATIONS
# Needs: tools.sh, log-in.sh
# Output: one JSON object
# Runs: in a database's container or on its host, as the server's account or as root

export PGDATABASE="$1"
query "SELECT json_build_object(
  'sizeBytes', pg_database_size(current_database()),
  'isReadable', NOT EXISTS (
    SELECT FROM $USER_RELATIONS AND c.relkind = 'r' AND NOT has_table_privilege(c.oid, 'SELECT')),
  'extensionTables', ARRAY(
    SELECT $TABLE_NAME FROM $USER_RELATIONS AND c.oid IN (SELECT unnest(extconfig) FROM pg_extension)))"
