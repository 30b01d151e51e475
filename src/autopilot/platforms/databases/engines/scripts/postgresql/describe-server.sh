# Lists a server's databases, and the settings that are needed to recreate its data directory.
#
# Arguments: those of log-in.sh
# Needs: tools.sh, log-in.sh
# Output: one JSON object
# Runs: in a database's container or on its host, as the server's account or as root

query "SELECT json_build_object(
  'isSuperuser', current_setting('is_superuser') = 'on',
  'databases', (
    SELECT json_agg(
      json_build_object('name', datname, 'canConnect', datallowconn AND has_database_privilege(oid, 'CONNECT'))
      ORDER BY datname)
    FROM pg_database WHERE datname <> 'template0' AND datconnlimit <> -2),
  'settings', json_strip_nulls(json_build_object(
    'version', substring(current_setting('server_version') FROM '^(9\.[0-9]|[0-9]+)'),
    'superuser', rolname,
    'superuserLogin', CASE WHEN rolcanlogin THEN 'on' ELSE 'off' END,
    'encoding', pg_encoding_to_char(encoding),
    'collate', datcollate,
    'ctype', datctype,
    'localeProvider', to_json(d) ->> 'datlocprovider',
    'locale', coalesce(to_json(d) ->> 'datlocale', to_json(d) ->> 'daticulocale'),
    'checksums', current_setting('data_checksums'),
    'lc_monetary', current_setting('lc_monetary'),
    'timezone', current_setting('timezone'),
    'default_text_search_config', current_setting('default_text_search_config'),
    'max_locks_per_transaction', current_setting('max_locks_per_transaction'),
    'libraries', (SELECT setting FROM pg_settings WHERE name = 'shared_preload_libraries'),
    'cronDatabase', (SELECT setting FROM pg_settings WHERE name = 'cron.database_name'))))
FROM pg_database d, pg_roles r WHERE datname = 'template0' AND r.oid = 10"
