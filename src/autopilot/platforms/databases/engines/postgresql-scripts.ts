/** Shell scripts and SQL for PostgreSQL. Each script file describes its arguments and output. */

import {shellScript, withoutComments} from '../../../../domain/shell/script.js'
import {DISPLACED_FOLDER} from '../../../core/drivers/metadata.js'
import checkDatabase from './scripts/postgresql/check-database.sh'
import cleanUp from './scripts/postgresql/clean-up.sh'
import describeDatabase from './scripts/postgresql/describe-database.sh'
import describeServer from './scripts/postgresql/describe-server.sh'
import loadDatabase from './scripts/postgresql/load-database.sh'
import logIn from './scripts/postgresql/log-in.sh'
import packConfiguration from './scripts/postgresql/pack-configuration.sh'
import prepareDump from './scripts/postgresql/prepare-dump.sed'
import scratch from './scripts/postgresql/scratch.sh'
import startServer from './scripts/postgresql/start-server.sh'
import stopServer from './scripts/postgresql/stop-server.sh'
import tools from './scripts/postgresql/tools.sh'

const LOG_IN = shellScript([tools, logIn])

export const DESCRIBE_SERVER = shellScript([LOG_IN, describeServer])

/** SQL expression for `schema.table`, with line breaks replaced by spaces to match the comments in pg_dump's output. */
const TABLE_NAME = `translate(n.nspname || '.' || c.relname, chr(10) || chr(13), '  ')`
const USER_RELATIONS = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'`

export const DESCRIBE_DATABASE = shellScript([LOG_IN, describeDatabase], {TABLE_NAME, USER_RELATIONS})

/**
 * Shell script that dumps PostgreSQL's roles.
 * $1 to $5: connection settings (see log-in.sh), other arguments: passed to pg_dumpall
 */
export const DUMP_ROLES = `${LOG_IN}
exec pg_dumpall --no-password --roles-only --database="$PGDATABASE" $restrict "$@"`

/**
 * Shell script that dumps one PostgreSQL database. Its arguments are those of log-in.sh, followed by the database name.
 * pg_dump gets the name through PGDATABASE, because it could mistake an argument for a connection string.
 */
export const DUMP_DATABASE = `${LOG_IN}
export PGDATABASE="$1"
exec pg_dump --no-password --create --no-tablespaces --lock-wait-timeout=600000 $restrict`

export const PACK_CONFIGURATION = shellScript([packConfiguration], {DISPLACED_FOLDER})

/**
 * Shell script that prints the lines of the dump `$1` at which table data starts and ends, with line numbers.
 * `countRows` derives the row counts from them.
 */
export const OUTLINE_DUMP = String.raw`
LC_ALL=C grep -anoE 'FROM stdin;$|^\\\.$|^-- (Data for Name: .*|load via partition root|PostgreSQL database (cluster )?dump complete$)' "$1"
[ $? -le 1 ]`

const SCRATCH = shellScript([tools, scratch])

export const START_SERVER = shellScript([SCRATCH, startServer])

/**
 * Shell script that loads the dumped PostgreSQL roles from stdin. It does not create the superuser, who already exists.
 * The dump might disable the superuser's login, so the script enables it again for loading the databases.
 */
export const LOAD_ROLES = `${SCRATCH}
existing=$(sql -c "SELECT format('CREATE ROLE %I;', current_user)") || exit
roles() { grep -vxF -e "$existing" && echo 'ALTER ROLE CURRENT_USER LOGIN;'; }
load roles`

export const LOAD_DATABASE = shellScript([SCRATCH, loadDatabase], {PREPARE_DUMP: withoutComments(prepareDump)})

export const CHECK_DATABASE = shellScript([SCRATCH, checkDatabase], {TABLE_NAME, USER_RELATIONS})

export const STOP_SERVER = shellScript([SCRATCH, stopServer])

/**
 * Shell script that replaces initdb's default configuration files with those from the backup.
 * $1: data directory, stdin: the archive from `PACK_CONFIGURATION`
 */
export const UNPACK_CONFIGURATION = `
cd "$1" && rm -f postgresql.conf pg_hba.conf pg_ident.conf && tar -xf -`

export const CLEAN_UP = shellScript([cleanUp])
