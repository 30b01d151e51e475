# Reads every table of a restored database. It also checks the indexes if the amcheck extension is available.
#
# Arguments: those of scratch.sh, and then the database
# Variables: TABLE_NAME, USER_RELATIONS
# Needs: tools.sh, scratch.sh
# Output: a JSON array for each table, with its name and row count
# Runs: in a scratch container, or on a host as an account other than root

export PGDATABASE="$1"
sql -v table_name="$TABLE_NAME" -v user_relations="$USER_RELATIONS" <<'SQL'
BEGIN;
-- Disables the event triggers of the application.
SET LOCAL session_replication_role = replica;
SET LOCAL client_min_messages = error;
DO $$ BEGIN
  CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA pg_catalog;
EXCEPTION WHEN undefined_file OR feature_not_supported THEN NULL;
END $$;
SELECT format('DO %L',
  format('BEGIN PERFORM %s.bt_index_check(%s::regclass); END', e.extnamespace::regnamespace, c.oid))
FROM pg_extension e, pg_am a, pg_index i, :user_relations
  AND e.extname = 'amcheck' AND a.amname = 'btree' AND c.relam = a.oid AND c.relkind = 'i'
  AND i.indexrelid = c.oid AND i.indisvalid
\gexec
ROLLBACK;
SELECT format('SELECT json_build_array(%L::text, count(*)) FROM ONLY %s', :table_name, c.oid::regclass)
FROM :user_relations AND c.relkind = 'r'
\gexec
SQL
