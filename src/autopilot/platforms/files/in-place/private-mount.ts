/** Protects programs that write a whole tree, such as tar and restic, from links that a container plants meanwhile. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose} from '../../../../domain/text/advice.js'
import {NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import {confinedWritersOf} from '../../databases/containers.js'
import {Shell} from '../../databases/shell.js'
import {withRunningShell, type Host} from './host.js'
import hold from './scripts/hold.sh'
import keepOpen from './scripts/keep-open.sh'
import mountPrivately from './scripts/mount-privately.sh'

const MOUNT_PRIVATELY = shellScript([keepOpen, mountPrivately], {TEMPORARY})

const HOLD = shellScript([keepOpen, hold], {MOUNT_PRIVATELY})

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
