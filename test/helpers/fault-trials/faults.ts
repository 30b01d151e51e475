import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {repairRepository} from '../autopilot/restic-repair.js'
import type {Dice} from '../placement/random-clusters.js'
import {diskIn, filesOf, type TrialPart, type TrialService} from './services.js'

export interface FaultPlace {
  readonly die: Dice
  readonly service: TrialService
  /** The affected component. */
  readonly part: TrialPart
  readonly backend: string
  /** Folder with all backups. */
  readonly root: string
}

/** Something that goes wrong between the files of a service and their backup. */
export interface TrialFault {
  readonly name: string
  fits(place: FaultPlace): boolean
  /** Set if the service itself loses files. The status may then stay ok, but a held backup must have them. */
  readonly losesFiles?: true
  /** Breaks something before the backup. */
  before?(place: FaultPlace): void
  /** Scripts that replace programs during the backup. `$real` is the original program. */
  programs?(place: FaultPlace): Readonly<Record<string, string>>
  /** Breaks something after the backup. */
  after?(place: FaultPlace): void
  /** Undoes damage that would also affect other services. */
  repair?(place: FaultPlace): void
  /** Runs after the status was checked, for damage that would also affect the next service. */
  cleanUp?(place: FaultPlace): void
  /** An alert about the fault must contain one of these words. */
  names(place: FaultPlace): readonly string[]
}

const share = (die: Dice): number => 512 * die.between(0, 8)

/** A program that truncates its output but reports success. */
const endsEarly = (die: Dice): string => `"$real" "$@" | head -c ${share(die)}; exit 0`

const archives = ({root, service}: FaultPlace): string[] =>
  filesOf(path.join(root, service.name))
    .filter((file) => /\.tar(?:\.\w+)?$/.test(file))
    .sort()

export function changeByte(die: Dice, file: string): void {
  const data = fs.readFileSync(file)
  const at = die.between(0, data.length - 1)
  data[at]! ^= 1 << die.between(0, 7)
  fs.chmodSync(file, 0o600)
  fs.writeFileSync(file, data)
}

const isKind =
  (...kinds: readonly TrialPart['kind'][]) =>
  ({part}: FaultPlace): boolean =>
    kinds.includes(part.kind)
const itsPath = ({part}: FaultPlace): string[] => [part.path]

const isRoot = process.getuid?.() === 0

export const FAULTS: readonly TrialFault[] = [
  {
    name: 'a disk inside of a part is not mounted',
    fits: ({part}) => part.kind === 'folder' && fs.existsSync(diskIn(part)),
    before: ({part}) => void execFileSync('umount', [diskIn(part)]),
    names: ({part}) => [diskIn(part)],
  },
  {
    name: 'the disk for backups is full',
    fits: ({backend}) => isRoot && backend === 'files',
    before({root, service}) {
      const folder = path.join(root, service.name)
      const kept = `${folder}.kept`
      fs.renameSync(folder, kept)
      fs.mkdirSync(folder)
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16k', 'small', folder])
    },
    repair({root, service}) {
      const folder = path.join(root, service.name)
      execFileSync('umount', [folder])
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
      fs.renameSync(`${folder}.kept`, folder)
    },
    names: () => ['full', 'space'],
  },
  {
    name: 'the connection is lost',
    fits: ({service}) => service.settings['host'] !== undefined,
    programs: ({die}) => ({
      ssh: `case "$*" in *--create*) "$real" "$@" | head -c ${share(die)}; echo 'Connection reset' >&2; exit 255;; esac; exec "$real" "$@"`,
    }),
    names: ({service}) => [`cannot connect to root@${service.name}`],
  },
  {
    name: 'the connection ends early, and says that it was complete',
    fits: ({service}) => service.settings['host'] !== undefined,
    programs: ({die}) => ({ssh: `case "$*" in *--create*) ${endsEarly(die)};; esac; exec "$real" "$@"`}),
    names: () => ['archive'],
  },
  {
    name: 'a database is copied only in part',
    fits: isKind('database'),
    programs: () => ({
      // The copy is the last argument.
      cmp: '"$real" "$@" || exit; truncate -s 4096 "${@: -1}"',
    }),
    names: itsPath,
  },
  {
    name: 'the archive is cut',
    fits: ({backend}) => backend === 'files',
    after(place) {
      const file = archives(place).at(-1)!
      fs.truncateSync(file, place.die.between(0, fs.statSync(file).size - 1))
    },
    names: (place) => [path.basename(archives(place).at(-1)!)],
  },
  {
    name: 'all backups are gone',
    fits: ({backend}) => backend === 'files',
    after: ({root, service}) => fs.rmSync(path.join(root, service.name), {recursive: true, maxRetries: 10}),
    names: () => ['deleted'],
  },
  {
    name: 'restic ends early',
    fits: ({backend}) => backend === 'restic',
    programs: () => ({restic: `case "$1" in backup) exit 0;; esac; exec "$real" "$@"`}),
    names: () => ['restic'],
  },
  {
    name: 'a byte of the repository changes',
    fits: ({backend}) => backend === 'restic',
    after({die, root}) {
      const files = filesOf(path.join(root, 'restic/data')).sort(
        (a, b) => fs.statSync(a).mtimeMs - fs.statSync(b).mtimeMs,
      )
      changeByte(die, files.at(-1)!)
    },
    cleanUp: ({root}) => repairRepository(path.join(root, 'restic')),
    names: () => ['damaged'],
  },
  {
    name: 'the disk of a part is not mounted',
    fits: isKind('folder'),
    before({part}) {
      if (fs.existsSync(diskIn(part))) execFileSync('umount', [diskIn(part)])

      fs.rmSync(part.path, {recursive: true, maxRetries: 10})
      fs.mkdirSync(part.path)
    },
    names: itsPath,
  },
  {
    name: 'half of a part is gone',
    losesFiles: true,
    fits: isKind('folder'),
    before({part}) {
      // Without its declared database, a service gets no new backup, and so nothing needs to be held.
      const files = filesOf(part.path).filter((file) => !file.endsWith('.sqlite3'))
      // This order removes half of the old files, and half of the new ones.
      files.sort((a, b) => fs.statSync(a).mtimeMs - fs.statSync(b).mtimeMs)
      for (const file of files.filter((_, index) => index % 2 === 0)) fs.rmSync(file)
    },
    names: itsPath,
  },
  {
    name: 'a file is empty',
    losesFiles: true,
    fits: isKind('file'),
    before: ({part}) => fs.truncateSync(part.path),
    names: itsPath,
  },
  {
    name: 'a dump fails halfway',
    fits: isKind('dump'),
    programs: () => ({'dump-database': 'head -c 300 "$1" >"${2:-/dev/stdout}"; echo connection lost >&2; exit 1'}),
    names: () => ['connection lost'],
  },
  {
    name: 'tar ends early',
    fits: ({backend, service}) => backend === 'files' || service.settings['host'] !== undefined,
    programs: ({die}) => ({tar: `case "$*" in *--create*) ${endsEarly(die)};; esac; exec "$real" "$@"`}),
    names: () => ['archive', 'tar'],
  },
  {
    name: 'the compressor ends early',
    fits: ({backend}) => backend === 'files',
    programs: ({die}) => ({zstd: `case "$*" in *-d*) exec "$real" "$@";; esac; ${endsEarly(die)}`}),
    names: () => ['zstd', 'archive'],
  },
  {
    name: 'a byte of the archive changes',
    fits: ({backend}) => backend === 'files',
    after(place) {
      changeByte(place.die, archives(place).at(-1)!)
    },
    names: (place) => [path.basename(archives(place).at(-1)!).replace(/\.tar.*/, '')],
  },
  {
    name: 'the archive is that of yesterday',
    fits: ({backend}) => backend === 'files',
    after(place) {
      const [yesterday, today] = archives(place).slice(-2)
      fs.copyFileSync(yesterday!, today!)
    },
    names: (place) => [path.basename(archives(place).at(-1)!).replace(/\.tar.*/, '')],
  },
]
