import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {gunzipSync} from 'node:zlib'
import {METADATA_FOLDER} from '../../../src/autopilot/core/drivers/metadata.js'
import type {Dice} from '../placement/random-clusters.js'

const OLD_FILES = 20

/** A component of a service, with its own data. */
export interface TrialPart {
  readonly kind: 'database' | 'dump' | 'file' | 'folder'
  readonly path: string
}

/** A random service with its files and its entry in the config file. */
export interface TrialService {
  readonly name: string
  readonly parts: readonly TrialPart[]
  readonly settings: Readonly<Record<string, unknown>>
}

/** The contents of all files, by their paths. */
export type Contents = ReadonlyMap<string, string>

/** Creates a service below a folder. A dump is written by `pre`, from a text beside the folder that stands for a database. */
export function makeService(die: Dice, name: string, folder: string): TrialService {
  const parts: TrialPart[] = Array.from({length: die.between(1, 4)}, (_, index) => ({
    kind: index > 0 && die.chance(0.25) ? 'file' : 'folder',
    path: path.join(folder, `part-${index}`),
  }))
  const [first] = parts
  const isProject = die.chance(0.25)
  const extra = die.pick([isProject ? 'none' : 'database', 'dump', 'none', 'none'])
  if (extra === 'database') parts.push({kind: 'database', path: path.join(first!.path, 'app.sqlite3')})
  if (extra === 'dump') {
    const file = die.pick(['dump.sql', 'dump.sql.gz'])
    parts.push({kind: 'dump', path: path.join(first!.path, file)})
  }

  for (const part of parts) fill(die, part)

  const dump = parts.find(({kind}) => kind === 'dump')
  const isRemote = die.chance(0.25)
  const paths = parts.flatMap((part) => (isWithinOther(part) ? [] : part.path))
  if (isProject) fs.writeFileSync(path.join(first!.path, 'compose.yml'), projectOf(name, paths.slice(1)))
  return {
    name,
    parts,
    settings: {
      ...(isProject
        ? {name, type: 'docker', compose: first!.path}
        : {name, type: isRemote ? 'host' : 'generic', backup_paths: paths}),
      ...(isRemote && {host: `root@${name}`}),
      ...(extra === 'database' && {sqlite: 'app.sqlite3'}),
      ...(dump !== undefined && {pre: dumpLine(dump)}),
    },
  }
}

/** A Compose file with the folders as volumes `SERVICE_FOLDER`, and the files as bind mounts. */
function projectOf(name: string, paths: readonly string[]): string {
  const isFolder = (file: string): boolean => fs.statSync(file).isDirectory()
  const volumes = paths.filter((dataPath) => isFolder(dataPath)).map((dataPath) => path.basename(dataPath))
  const mounts = paths.map((target) =>
    isFolder(target) ? {type: 'volume', source: path.basename(target), target} : {type: 'bind', source: target, target},
  )
  const named = Object.fromEntries(volumes.map((volume) => [volume, {name: `${name}_${volume}`}]))
  return JSON.stringify({name, services: {app: {image: 'app', volumes: mounts}}, volumes: named})
}

/** A fake `docker` for these projects. $data is the folder of all services. */
export const DOCKER = `case "$*" in
  'compose version' | ps* | 'network ls'*) ;;
  compose*config) for word; do case $word in --project-directory=*) cat "\${word#*=}/compose.yml" ;; esac; done ;;
  'volume ls --quiet') cd "$data" && for part in */part-[1-9]*; do [ ! -d "$part" ] || echo "\${part%/*}_\${part#*/}"; done ;;
  'volume inspect '*) shift 2; all=
    for one; do all="$all,{\\"Name\\": \\"$one\\", \\"Mountpoint\\": \\"$data/\${one%_*}/\${one#*_}\\", \\"Options\\": null}"; done
    echo "[\${all#,}]" ;;
  *) echo "unexpected: $*" >&2; exit 1 ;;
esac`

const isWithinOther = ({kind}: TrialPart): boolean => kind === 'database' || kind === 'dump'

const sourceOf = ({path: file}: TrialPart): string => `${path.dirname(file)}.source`

function dumpLine(part: TrialPart): string {
  return `dump-database ${sourceOf(part)} ${part.path.endsWith('.gz') ? '| gzip >' : ''}${part.path}`
}

const noise = (die: Dice, least: number, most: number): string =>
  Array.from({length: die.between(least, most)}, () => Math.floor(die.next() * 36 ** 8).toString(36)).join('\n')

function fill(die: Dice, part: TrialPart): void {
  if (part.kind === 'file') fs.writeFileSync(part.path, noise(die, 50, 500))
  if (part.kind === 'dump') {
    fs.writeFileSync(sourceOf(part), noise(die, 200, 900))
    backdate(sourceOf(part))
  }

  if (part.kind === 'database') addRows(die, part, 40)
  if (part.kind !== 'folder') return
  if (process.getuid?.() === 0 && die.chance(0.25)) {
    fs.mkdirSync(diskIn(part), {recursive: true})
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'server:/disk', diskIn(part)])
    for (let index = 0; index < 8; index++) {
      fs.writeFileSync(path.join(diskIn(part), `${index}.txt`), noise(die, 100, 600))
    }
  }

  for (let index = die.between(14, 20); index > 0; index--) addFile(die, part)

  // Only old files count as lost, and a notice needs ten of them. `liveOn` leaves these alone.
  for (let index = 0; index < OLD_FILES; index++) {
    const file = path.join(part.path, `${index}.jpg`)
    fs.writeFileSync(file, `contents of ${file}`)
    backdate(file, 365)
  }
}

/** Days pass within moments, so the files of the previous day have to be made older. */
function backdate(file: string, days = 1): void {
  const time = Date.now() / 1000 - days * 86_400
  fs.utimesSync(file, time, time)
}

/** The mount point of a second disk inside some components. */
export const diskIn = ({path: folder}: TrialPart): string => path.join(folder, 'disk')

function addFile(die: Dice, {path: folder}: TrialPart): void {
  const file = path.join(folder, die.pick(['', 'a', 'a/b', 'c d']), `${Math.floor(die.next() * 1e9)}.txt`)
  fs.mkdirSync(path.dirname(file), {recursive: true})
  fs.writeFileSync(file, noise(die, 100, 600))
}

function addRows(die: Dice, {path: file}: TrialPart, count: number): void {
  const rows = Array.from({length: count}, () => `insert into notes values ('${noise(die, 5, 10)}');`)
  const sql = `create table if not exists notes (text);begin;${rows.join('')}commit;`
  execFileSync('sqlite3', [file], {input: sql})
}

/** Simulates a normal day: a log grows, files are added and changed, and the user deletes one. */
export function liveOn(die: Dice, {parts}: TrialService): void {
  for (const part of parts) {
    if (part.kind === 'file') fs.appendFileSync(part.path, noise(die, 0, 20))
    if (part.kind === 'dump') {
      fs.appendFileSync(sourceOf(part), noise(die, 1, 20))
      backdate(sourceOf(part))
      backdate(part.path)
    }

    if (part.kind === 'database') addRows(die, part, 2)
    if (part.kind !== 'folder') continue

    const files = filesOf(part.path).filter((file) => file.endsWith('.txt'))
    fs.appendFileSync(path.join(part.path, 'some.log'), noise(die, 1, 50))
    fs.appendFileSync(die.pick(files), 'changed')
    if (die.chance(0.5) || files.length < 6) addFile(die, part)
    else fs.rmSync(die.pick(files))
  }
}

export function filesOf(folder: string): string[] {
  if (!fs.existsSync(folder)) return []
  if (!fs.statSync(folder).isDirectory()) return [folder]
  return fs
    .readdirSync(folder, {recursive: true, withFileTypes: true})
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
}

/** Reads the files of a service. Databases and dumps are read by their logical contents. */
export function contentsOf({parts}: TrialService): Contents {
  const dumps = new Map(parts.flatMap((part) => (part.kind === 'dump' ? [[part.path, sourceOf(part)]] : [])))
  const files = [...new Set([...parts.flatMap((part) => filesOf(part.path)), ...dumps.keys()])]
  return new Map(files.filter((file) => !isJournal(file)).map((file) => [file, digestOf(dumps.get(file) ?? file)]))
}

/** Reads the restored files of a service from a folder, without the files that the autopilot has added. */
export function restoredIn(folder: string): Contents {
  const files = filesOf(folder).filter((file) => !isJournal(file) && !file.startsWith(`${folder}${METADATA_FOLDER}/`))
  return new Map(files.map((file) => [file.slice(folder.length), digestOf(file)]))
}

const isJournal = (file: string): boolean => /-(?:journal|wal|shm)$/.test(file)

function digestOf(file: string): string {
  try {
    const data = file.endsWith('.sqlite3')
      ? execFileSync('sqlite3', [file, '.dump'], {stdio: ['ignore', 'pipe', 'ignore']})
      : file.endsWith('.gz')
        ? gunzipSync(fs.readFileSync(file))
        : fs.readFileSync(file)
    return createHash('sha1').update(data).digest('hex')
  } catch (error) {
    return (error as Error).message
  }
}

/** Returns what is different, file by file. */
export function differences(expected: Contents, found: Contents): string[] {
  const missing = [...expected].flatMap(([file, digest]) =>
    found.get(file) === digest ? [] : `${file} is ${found.has(file) ? 'different' : 'missing'}`,
  )
  return [...missing, ...[...found.keys()].filter((file) => !expected.has(file)).map((file) => `${file} is new`)]
}
