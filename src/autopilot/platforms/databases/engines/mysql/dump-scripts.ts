import {shellScript, withoutComments} from '../../../../../domain/shell/script.js'
import countRows from './scripts/count-rows.awk'
import dump from './scripts/dump.sh'
import inspect from './scripts/inspect.sh'
import logIn from './scripts/log-in.sh'
import tools from './scripts/tools.sh'
import trackTable from './scripts/track-table.awk'

/** Shell scripts for MariaDB and MySQL. A script that fails starts its error message with the failure kind. */

export const LOGIN = shellScript([tools, logIn])

/** Shell script that logs in like `LOGIN`, and prints `admin` if the user may read the list of accounts. */
export const CHECK_LOGIN = `${LOGIN}
[ -z "$is_admin" ] || echo admin`

/**
 * The MySQL server variables that are saved with a dump. A restore needs the same values, because they affect the
 * on-disk format, which tables and accounts can be created, and the contents of indexes and generated columns.
 */
export const VARIABLES = [
  'lower_case_table_names',
  'innodb_page_size',
  'innodb_data_file_path',
  'innodb_undo_tablespaces',
  'innodb_file_per_table',
  'innodb_default_row_format',
  'aria_block_size',
  'default_authentication_plugin',
  'explicit_defaults_for_timestamp',
  'max_heap_table_size',
  'div_precision_increment',
  'default_week_format',
  'innodb_ft_min_token_size',
  'innodb_ft_max_token_size',
  'innodb_ft_enable_stopword',
  'ngram_token_size',
  'ft_min_word_len',
  'ft_max_word_len',
]

/** These variables name a file and a table of words that full-text indexes omit. A new server has neither. */
export const STOPWORD_LISTS = ['ft_stopword_file', 'innodb_ft_server_stopword_table']

export const SAVED_VARIABLES = ['version', ...VARIABLES, ...STOPWORD_LISTS]

/** A MySQL password hash that matches no known password. It is used to prevent logins to an account. */
export const UNUSABLE_HASH = `*${'0'.repeat(40)}`

export const SYSTEM_SCHEMAS = ['mysql', 'sys', 'information_schema', 'performance_schema']

/**
 * The MySQL storage engines that keep their rows in the data directory. Other engines keep rows in memory, in other
 * tables or on other servers.
 */
const STORING_ENGINES = ['InnoDB', 'MyISAM', 'Aria', 'CSV', 'ARCHIVE', 'ROCKSDB']

export const sqlList = (words: readonly string[]): string => words.map((word) => `'${word}'`).join(', ')

export const IS_USER_TABLE = `table_schema NOT IN (${sqlList(SYSTEM_SCHEMAS)})
  AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND engine IN (${sqlList(STORING_ENGINES)})`

export const INSPECT = shellScript([CHECK_LOGIN, inspect], {
  IS_USER_TABLE,
  SAVED_VARIABLES: sqlList(SAVED_VARIABLES),
})

/**
 * SQL query that generates `CREATE USER` statements for the missing owners of views and stored programs. These objects
 * do not work without their owner. The new accounts cannot log in. The query reads the variables `@no_login` and
 * `@existing`.
 */
const CREATE_DEFINERS = `
SELECT CONCAT('CREATE USER IF NOT EXISTS ', account, ' ', @no_login, '; GRANT ALL ON ', quoted, '.* TO ', account, ';') FROM (
  SELECT CONCAT(QUOTE(SUBSTRING_INDEX(definer, '@', 1)), '@', QUOTE(SUBSTRING_INDEX(definer, '@', -1))) AS account,
    CONCAT('\`', REPLACE(name, '\`', '\`\`'), '\`') AS quoted
  FROM (
    SELECT definer, table_schema AS name FROM information_schema.views
    UNION SELECT definer, trigger_schema FROM information_schema.triggers
    UNION SELECT definer, routine_schema FROM information_schema.routines
    UNION SELECT definer, event_schema FROM information_schema.events
  ) AS objects
  WHERE name NOT IN (${sqlList(SYSTEM_SCHEMAS)}) AND definer <> '' AND HEX(definer) <> HEX(@existing)
) AS definers ORDER BY 1`

export const DUMP = shellScript([LOGIN, dump], {CREATE_DEFINERS, UNUSABLE_HASH})

/** The value of `engines` for track-table.awk. */
export const ENGINE_PATTERN = STORING_ENGINES.join('|')

/** Completes an awk program that reads a dump, and needs to know the current table. */
export function trackingTables(program: string): string {
  return withoutComments(program + trackTable)
}

/** Shell script that runs count-rows.awk on the dump $1. */
export const COUNT_DUMP = shellScript(
  ['cut -b 1-500 <"$1" | LC_ALL=C awk -v engines="$ENGINE_PATTERN" "$COUNT_ROWS"'],
  {COUNT_ROWS: trackingTables(countRows), ENGINE_PATTERN},
)
