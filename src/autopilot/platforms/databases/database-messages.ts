/** Interprets the errors of PostgreSQL, MySQL and MariaDB, which our scripts pass on. */

import {errorOutput, withoutSecrets, type Failure, type FailureKind} from '../../../domain/failure.js'

/** Matches the errors of a server that is down or starting. A server that rejects the login does accept connections. */
const NOT_ACCEPTING =
  /is not running|is restarting|the database system is|Is the server running|Connection refused|No such file|Can't connect/
/** Matches the errors of a server that lacks an extension, plugin or locale of the original. */
const MISSING_FEATURE =
  /extension .* is not available|could not (?:open extension control|access|open dictionary) file|invalid (?:locale|LC_\w+ locale) name|could not create locale|collation .* does not exist|unknown (?:storage engine|collation|data type)|plugin .* is not loaded/i
const SCRIPT_FAILURES: readonly FailureKind[] = ['not-supported', 'authentication', 'check-failed', 'task-failed']

/** True if a login has failed because the server is down or starting. */
export function isNotAccepting(failed: Failure): boolean {
  return NOT_ACCEPTING.test(errorOutput(failed))
}

/** True if a dump cannot be loaded because the server lacks an extension, plugin or locale. */
export function lacksServerFeature(failed: Failure): boolean {
  return MISSING_FEATURE.test(errorOutput(failed))
}

/** Returns the failure of a MySQL script, which chooses its kind by starting its error with `KIND: `. */
export function mysqlFailure(failed: Failure): Failure {
  const kind = SCRIPT_FAILURES.find((candidate) => errorOutput(failed).includes(`${candidate}: `))
  const named = kind === undefined ? failed : {...failed, kind, message: failed.message.replace(`${kind}: `, '')}
  // SQL errors quote rows and statements, which may contain secrets.
  return withoutSecrets(named, (text) => text.replace(/ (near|entry|value:) '.*/s, ' $1 …'))
}
