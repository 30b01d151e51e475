/** Protects programs that write a whole tree, such as tar, restic and mv, from links that a container plants meanwhile. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose} from '../../../../domain/text/advice.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import {shellLine} from '../../../../domain/text/shell-words.js'
import {commonTree} from '../../../backup/changes/paths.js'
import {FORBID_LINKS, NEW_NAMESPACE, NO_FOLLOW} from '../../../core/programs/no-follow.js'
import {overlaps} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import {toBytes, toText, type ByteString} from '../../../core/programs/tar-format.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import {confinedWritersOf} from '../../databases/containers.js'
import {isRootOn, Shell} from '../../databases/shell.js'
import {writableFolders} from '../redirection.js'
import {quote, userPrefix, withRunningShell, type Host} from './host.js'
import hold from './scripts/hold.sh'
import keepOpen from './scripts/keep-open.sh'
import mountPrivately from './scripts/mount-privately.sh'
import move from './scripts/move.sh'
import {parentOf} from './tree.js'

const MOUNT_PRIVATELY = shellScript([FORBID_LINKS, keepOpen, mountPrivately], {TEMPORARY})

const HOLD = shellScript([keepOpen, hold], {MOUNT_PRIVATELY, NEW_NAMESPACE})

/** Shell functions that move files. They need `NO_FOLLOW`, and a command of `withMoveMounts`. */
export const MOVE = shellScript([move])

interface FolderToOpen {
  readonly path: ByteString
  /** Shell commands that enter the folder. They may use `NO_FOLLOW`. */
  readonly open: ByteString
}

interface HeldFolder {
  readonly folder: ByteString
  /** The path through which programs on the host reach the folder. */
  readonly heldAt: string
  /** Why the host cannot make a private mount, so that links below `heldAt` still work. Absent if it has made one. */
  readonly obstacle: string | undefined
}

/** The old and the new path of a file. Both are free of links, and on one mount. */
export type Move = readonly [from: ByteString, to: ByteString]

/** Returns the shell command that must precede a move, or several between the same two directories. */
export type ChooseMount = (move: Move) => ByteString

/**
 * Opens folders on a host, and passes `use` a path for each one, below which a container cannot redirect writes. Mode
 * 700 is not enough for that, because it does not keep a container's root out.
 *
 * If the host cannot make a private mount, fails with `refused` while a running container can write to a folder. Also
 * fails like `runCommand` and `use`.
 * @param targets where the files will be moved. If `withMoveMounts` would refuse them, this fails before any is written.
 */
export function withPrivateMounts<T>(
  host: Host,
  folders: readonly FolderToOpen[],
  targets: readonly ByteString[],
  use: (paths: readonly string[]) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  return withHeldFolders(host, folders, (held) =>
    safeTry(async function* () {
      for (const plain of held.filter(({obstacle}) => obstacle !== undefined)) {
        const isRoot = yield* isRootOn(shellOf(host))
        yield* checkNoWriters(host, plain, isRoot ? targets : [])
      }

      return use(held.map(({heldAt}) => heldAt))
    }),
  )
}

/**
 * Makes the private mounts through which the functions of `MOVE` work, and keeps them while `use` runs. All moves
 * below one folder share a mount.
 *
 * If root cannot make one, fails with `refused` while a running container can write to a moved path. Also fails like
 * `runCommand` and `use`.
 * @param moves yields the moves one by one, because there may be a million
 * @param use gets the runner for the moves. In a view, the kernel would refuse to move a protected folder.
 */
export function withMoveMounts<T>(
  host: Host,
  moves: () => Iterable<Move>,
  use: (chooseMount: ChooseMount, programs: Programs) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const topOf = ([from, to]: Move): ByteString => commonTree([parentOf(from), parentOf(to)])
  const tops = new Set<ByteString>()
  for (const paths of moves()) tops.add(topOf(paths))

  const folders = [...tops].map((path) => ({path, open: `enter ${quote(path)}`}))

  // Ctrl-C does not stop moves, so it must not take their mounts away.
  return withHeldFolders({...host, programs: host.programs.uninterruptible()}, folders, (held) =>
    safeTry(async function* () {
      for (const plain of held.filter(({obstacle}) => obstacle !== undefined)) {
        if (!(yield* isRootOn(shellOf(host)))) break

        const below = [...moves()].filter((paths) => topOf(paths) === plain.folder)
        yield* checkNoWriters(host, plain, below.flat())
      }

      const commands = new Map(held.map(({folder, heldAt}) => [folder, `use_mount ${quote(folder)} ${heldAt}`]))
      return use((paths) => commands.get(topOf(paths))!, host.programs.outsideView())
    }),
  )
}

function withHeldFolders<T>(
  host: Host,
  folders: readonly FolderToOpen[],
  use: (held: readonly HeldFolder[]) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  if (folders.length === 0) return use([])

  const holdFolder = shellLine(['hold', ...userPrefix(host, '.')])
  const commands = [NO_FOLLOW, HOLD, ...folders.flatMap(({open}) => [open, holdFolder])]
  return withRunningShell({...host, programs: host.programs.outsideView()}, commands, ({records}) => {
    const held: HeldFolder[] = []
    for (const [index, {path}] of folders.entries()) {
      const [, pid, obstacle] = /^held (\d+)(?: plain (.*))?$/s.exec(records[index] ?? '') ?? []
      if (pid === undefined) return failAsync('task-failed', `cannot open ${toText(path)} for the restore`)

      held.push({folder: path, heldAt: `/proc/${pid}/cwd`, obstacle: obstacle && toText(obstacle)})
    }

    return use(held)
  })
}

/** Fails with `refused` if a running container can write to a folder, or to anything at or below some other paths. */
function checkNoWriters(
  host: Host,
  {folder, obstacle}: HeldFolder,
  paths: readonly ByteString[],
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const ofFolder = yield* confinedWritersOf(toText(folder), shellOf(host))
    const mounts = paths.length === 0 ? [] : yield* writableFolders(host, 'running')
    const ofPaths = mounts.filter(({realPath}) => {
      const mounted = toBytes(realPath)
      return paths.some((path) => overlaps(path, mounted))
    })
    const names = [...new Set([...ofFolder.map(({name}) => name), ...ofPaths.map(({container}) => container)])]
    if (names.length === 0) return ok()

    const place = ofPaths[0]?.realPath ?? toText(folder)
    const [firstLine] = trimmedLines(obstacle ?? '')
    const reason = firstLine === undefined ? '' : ` (${firstLine})`
    const stop = runOnHost(host.host)`docker stop ${names}`
    return fail('refused', `cannot safely restore files in ${place} while ${names.join(', ')} can write there`, {
      hint: prose`The host cannot make a private mount with the option nosymfollow${reason}, so a container could redirect the files. Run the same command again after: ${stop}`,
    })
  })
}

function shellOf({host, programs}: Host): Shell {
  return new Shell(programs, host, undefined)
}
