import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {query, tagged} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {addressOf, type RemoteHost} from '../../core/programs/remote-host.js'
import {findShareAdvice} from '../../platforms/files/share-advice.js'

/**
 * Shell script that checks that a folder exists and is readable. It searches only three levels deep, so that a large
 * folder does not delay the command.
 */
const INSPECT = `if [ ! -e "$1" ]; then printf 'missing %s\\0' "$1"
elif [ ! -r "$1" ] || { [ -d "$1" ] && [ ! -x "$1" ]; }; then printf 'denied %s\\0' "$1"
else find -H "$1" -maxdepth 3 ! -type l ! -readable -printf 'unreadable %p\\0' -quit 2>/dev/null || true; fi`

/**
 * Checks that a folder can be backed up, and returns warnings. Fails with `not-found` if the folder is missing, with `permission`
 * if it cannot be read, and with the failure of SSH if its host is unreachable.
 */
export function checkReadable(
  folder: string,
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const onHost = host === undefined ? '' : ` on ${addressOf(host)}`
  return safeTry(async function* () {
    const records = yield* query(INSPECT, ['sh', folder], host, programs)
    if (tagged(records, 'missing').length > 0) {
      return fail('not-found', `${folder} does not exist${onHost}`, {
        hint: 'Check that the path is correct and the disk is mounted',
      })
    }

    if (records.length === 0) return ok([])

    const shareAdvice = await findShareAdvice([folder], host, programs)
    if (tagged(records, 'denied').length > 0) {
      const hint = shareAdvice(folder) ?? 'Log in as a user who can read the folder'
      return fail('permission', `cannot read ${folder}${onHost}`, {hint})
    }

    const warnings = tagged(records, 'unreadable').map((file) =>
      compact([`cannot read ${file}${onHost}, so it cannot be backed up`, shareAdvice(file)]).join('. '),
    )
    return ok(warnings)
  })
}

/** Returns a folder if it exists, or else its closest parent that does. */
function closestExisting(folder: string): string {
  return fs.existsSync(folder) ? folder : closestExisting(path.dirname(folder))
}

/** Fails with `permission` if backups cannot be stored in a folder on this machine. The folder need not exist yet. */
export function checkFolderWritable(folder: string): Result<void, Failure> {
  try {
    // The trailing slash makes the access check fail if the path is a regular file instead of a folder.
    fs.accessSync(`${closestExisting(folder)}/`, fs.constants.W_OK | fs.constants.X_OK)
    return ok()
  } catch (error) {
    return fail('permission', `cannot write to ${folder} (${(error as NodeJS.ErrnoException).code})`, {
      hint: 'Choose another folder, or make this one writable for your user',
    })
  }
}

/** True if two folders on this machine are on the same filesystem, or would be once they are created. */
export function isSameDisk(first: string, second: string): boolean {
  return fs.statSync(closestExisting(first)).dev === fs.statSync(closestExisting(second)).dev
}
