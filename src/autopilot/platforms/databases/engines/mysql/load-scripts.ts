import {shellScript} from '../../../../../domain/shell/script.js'
import {IS_USER_TABLE} from './dump-scripts.js'
import checkTables from './scripts/check-tables.sh'
import loadDump from './scripts/load-dump.sh'
import privateServer from './scripts/private-server.sh'
import requireFiles from './scripts/require-files.sh'
import tools from './scripts/tools.sh'

export const SERVER_VERSION = shellScript([
  tools,
  'daemon=$(find_program mariadbd mysqld) || exit',
  '"$daemon" --no-defaults --version',
])

/** SQL query that generates the statements that check and count each table. */
const LIST_CHECKS = `
SELECT CONCAT('CHECK TABLE ', name, '; SELECT ''rows'', COUNT(*), ', QUOTE(table_schema), ', ', QUOTE(table_name),
  ' FROM ', name, IF(table_type = 'SYSTEM VERSIONED', ' FOR SYSTEM_TIME ALL;', ';'))
FROM (
  SELECT table_schema, table_name, table_type,
    CONCAT('\`', REPLACE(table_schema, '\`', '\`\`'), '\`.\`', REPLACE(table_name, '\`', '\`\`'), '\`') AS name
  FROM information_schema.tables WHERE ${IS_USER_TABLE}
) AS user_tables`

export const LOAD = shellScript([tools, privateServer, loadDump])

export const CHECK = shellScript([tools, privateServer, checkTables], {LIST_CHECKS})

export const REQUIRE_FILES = shellScript([requireFiles])
