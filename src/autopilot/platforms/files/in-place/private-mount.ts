/** Protects programs that write a whole tree, such as tar and restic, from links that a container plants meanwhile. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import {confinedWritersOf} from '../../databases/containers.js'
import {Shell} from '../../databases/shell.js'
import {quote, withRunningShell, type Host} from './host.js'

/** Shell commands that keep the current directory open until descriptor 6 ends. They print `$kind` and a process ID. */
const KEEP_OPEN = String.raw`cat <&6 >/dev/null 2>&1 &
printf '%s %s\0' "$kind" $!`

/**
 * Shell script for a new mount namespace. It keeps the current directory open through a mount in which no link and no
 * device works. Linux before 5.10 and old versions of `mount` ignore `nosymfollow`, so it checks the result.
 */
const MOUNT = `mount --no-mtab --no-canonicalize --bind . ${TEMPORARY}
cd -P ${TEMPORARY}
mount --no-mtab -o remount,bind,nosymfollow,nodev "$PWD"
grep -q " $PWD [^ ]*nosymfollow" /proc/self/mountinfo
kind=mounted
${KEEP_OPEN}`

/** Shell function that keeps the current directory open until the input ends, if possible through a private mount. */
const HOLD = `exec 6<&0
hold() {
  is_root || set -- --map-root-user
  unshare --mount "$@" sh -ec ${quote(MOUNT)} 2>/dev/null && return
  kind=plain
  ${KEEP_OPEN}
}`

interface FolderToOpen {
  readonly path: ByteString
  /** Shell commands that enter the folder, and close it to other accounts. They may use `NO_FOLLOW`. */
  readonly open: ByteString
}

/**
 * Opens folders on a host, and passes `use` a path for each one, below which a container cannot redirect writes. Mode
 * 700 is not enough for that, because it does not keep a container's root out.
 *
 * If the host cannot make a private mount, fails with `refused` while a running container can write to a folder. Also
 * fails like `runCommand` and `use`.
 */
export function withPrivateMounts<T>(
  host: Host,
  folders: readonly FolderToOpen[],
  use: (paths: readonly string[]) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const commands = [NO_FOLLOW, HOLD, ...folders.flatMap(({open}) => [open, 'hold'])]
  return withRunningShell(host, commands, ({records}) =>
    safeTry(async function* () {
      const paths: string[] = []
      for (const [index, {path}] of folders.entries()) {
        const [, kind, pid] = /^(mounted|plain) (\d+)$/.exec(records[index] ?? '') ?? []
        if (pid === undefined) return fail('task-failed', `cannot open ${toText(path)} for the restore`)
        if (kind === 'plain') yield* checkNoWriters(host, toText(path))

        paths.push(`/proc/${pid}/cwd`)
      }

      return use(paths)
    }),
  )
}

function checkNoWriters({host, programs}: Host, folder: string): ResultAsync<void, Failure> {
  return confinedWritersOf(folder, new Shell(programs, host, undefined)).andThen((writers) => {
    if (writers.length === 0) return ok()

    const names = writers.map(({name}) => name)
    const stop = runOnHost(host)`docker stop ${names}`
    return fail('refused', `cannot safely extract files in ${folder} while ${names.join(', ')} can write there`, {
      hint: prose`The host cannot make a private mount with the option nosymfollow, so a container could redirect the files. Run the same command again after: ${stop}`,
    })
  })
}
