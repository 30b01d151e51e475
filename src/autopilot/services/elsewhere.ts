import fs from 'node:fs'
import path from 'node:path'
import {isSystemPath, isWithin, outermost} from '../programs/compose-project.js'
import type {Programs} from '../programs/program.js'
import type {BackupPart} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import {trimmedLines} from '../../domain/text/lines.js'

/** Prints where the links in folders lead to that are not broken. */
const LINKS = 'find "$@" -type l ! -xtype l -exec readlink -f -- {} + | sort -u'
/** Prints which of these files were written since the time $0, except for empty files and programs. */
const WRITTEN = `for file; do
case $file in '~/'*) file=$HOME/\${file#'~/'} ;; /*) ;; *) file=./$file ;; esac
find "$file" -maxdepth 0 -type f -newermt "@$0" -size +0 ! -perm /111 -exec readlink -f -- {} + 2>/dev/null
done; true`
/** Prints those of some places that still have data. */
const FILLED = 'for place; do find "$place" -maxdepth 0 ! -empty 2>/dev/null; done; true'
/** Links to programs and their files are no data of a service. */
const PROGRAM_FOLDERS = '/bin /etc/alternatives /etc/ssl /gnu /lib /lib64 /nix /sbin /snap /usr'.split(' ')
/** What the autopilot, Proxmox VE and file systems put into a folder for backups, and the description of an archive. */
const OWN_NAME = /^(?:\..*|.*\.password|dump|lost\+found|restic)$/
const MANIFEST = /^\d{4}-\d\d-\d\dT.*\.json$/
/** If links lead to more places than this, the folders above them are named. */
const MOST_PLACES = 5
const DEPTHS = [99, 9, 8, 7, 6, 5, 4, 3, 2]

/**
 * Returns what belongs to a service, but is in none of its folders: what links in them lead to, and files that `pre` has written
 * elsewhere.
 * @param known the paths without symbolic links
 * @param former the places that the last backup had
 * @param others services that back up places of their own
 * @param pre the words of the command, and the time of the host in seconds when it began
 */
export async function partsElsewhere(
  {exclude, host, paths: listed}: ServiceSettings,
  paths: readonly string[],
  known: readonly string[],
  programs: Programs,
  {
    former,
    others,
    ...pre
  }: {
    readonly former: readonly string[]
    readonly others: readonly ServiceSettings[]
    readonly words: readonly string[]
    readonly begun: number | undefined
  },
): Promise<readonly BackupPart[]> {
  const print = async (command: string, args: readonly string[]): Promise<string[]> =>
    (await programs.run({command, args, host})).map(trimmedLines).unwrapOr([])
  const backedUp = others.filter((one) => one.backup && one.host?.destination === host?.destination)
  const elsewhere = backedUp.flatMap((one) => [...one.paths, ...(one.compose === undefined ? [] : [one.compose])])
  const ignored = [...known, ...elsewhere, ...PROGRAM_FOLDERS, ...exclude.filter((pattern) => pattern.startsWith('/'))]
  const isOutside = (file: string): boolean => !isSystemPath(file) && !ignored.some((one) => isWithin(file, one))
  // Where the autopilot finds the folders itself, links inside of them may be for containers.
  const linked = listed.length === 0 ? [] : await print('sh', ['-c', LINKS, 'sh', ...paths])
  const files = pre.words.filter((word) => /\w$/.test(word) && !/^-|\.log$/.test(word))
  const written = pre.begun === undefined ? [] : await print('sh', ['-c', WRITTEN, String(pre.begun - 1), ...files])
  // Docker gives a project that was removed and started again new volumes, without the data of the old ones.
  const unused = listed.length > 0 ? [] : former.filter((place) => isOutside(place))
  const kept = unused.length === 0 ? [] : await print('sh', ['-c', FILLED, 'sh', ...unused])
  return [
    ...kept.map((name) => ({name, leftOut: 'the last backup had it, but nothing uses it any more'})),
    ...gathered(linked.filter((file) => isOutside(file))).map((name) => ({
      ...{name, leftOut: 'there is only a symbolic link to it', remedy: 'add it to backup_paths'},
    })),
    ...[...new Set(written)]
      .filter((file) => isOutside(file))
      .map((name) => ({name, leftOut: 'pre writes it to another folder', remedy: 'change its path in pre'})),
  ]
}

/**
 * Returns what else is in the folders with backups, if they are among the files of a service: they are left out as a whole.
 * @param paths without symbolic links
 */
export function partsBesideBackups(
  paths: readonly string[],
  folders: readonly string[],
  services: readonly ServiceSettings[],
): BackupPart[] {
  const namesIn = (folder: string): string[] => {
    try {
      return fs.readdirSync(folder)
    } catch {
      return []
    }
  }
  const isRepository = (folder: string): boolean => namesIn(folder).includes('snapshots')
  const isOwn = (file: string): boolean =>
    OWN_NAME.test(path.basename(file)) ||
    services.some(({name}) => name === path.basename(file)) ||
    isRepository(file) ||
    namesIn(file).some((name) => MANIFEST.test(name))
  const inside = [
    ...new Set(folders.filter((one) => namesIn(one).length > 0).map((one) => fs.realpathSync(one))),
  ].filter((folder) => paths.some((one) => isWithin(folder, one)) && !paths.some((one) => isWithin(one, folder)))
  const others = inside.flatMap((folder) =>
    isRepository(folder) ? [] : namesIn(folder).map((name) => path.join(folder, name)),
  )
  return gathered(others.filter((file) => !isOwn(file) && !inside.some((one) => isWithin(one, file)))).map((name) => ({
    ...{name, leftOut: 'it is in a folder for backups', remedy: 'move it, or choose another folder for backups'},
  }))
}

/** Returns a few places that include all given ones. */
function gathered(files: readonly string[]): string[] {
  const upTo = (depth: number): string[] => [...new Set(files.map((file) => file.split('/', depth + 1).join('/')))]
  return outermost(upTo(DEPTHS.find((depth) => upTo(depth).length <= MOST_PLACES) ?? 1))
}
