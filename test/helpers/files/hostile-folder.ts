import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {BackupRuns} from '../../../src/autopilot/backup/backup.js'
import {chooseBackup, listBackups} from '../../../src/autopilot/backup/lookup.js'
import {previewRestore} from '../../../src/autopilot/backup/restore-preview.js'
import {runRestore} from '../../../src/autopilot/backup/restore.js'
import {Programs, type Program, type Running} from '../../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTarget} from '../../../src/autopilot/core/settings/target.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {testRestore} from '../../../src/autopilot/restore/restore-tests/test-restore.js'
import {DEFAULTS} from '../autopilot/autopilot-settings.js'
import {memoryDatabase} from '../autopilot/memory-database.js'
import {StubAutopilot} from '../autopilot/stub-autopilot.js'
import {dice, type Dice} from '../placement/random-clusters.js'
import {FakeClock} from '../time/fake-clock.js'

/** A trial that takes longer than this is hung, even on a busy machine. */
const FOREVER_MS = 300_000
const TIB = 2 ** 40

/** The attacks available to someone with write access to the backup folder. */
const DEEDS: readonly ((lab: Lab, file: string) => void)[] = [
  function change({die}, file) {
    const content = fs.readFileSync(file)
    const at = die.between(0, Math.max(0, content.length - 1))
    content[at] = (content[at] ?? 0) ^ 0xff
    fs.writeFileSync(file, content)
  },
  function cut({die}, file) {
    fs.truncateSync(file, die.between(0, fs.statSync(file).size))
  },
  function enlarge(_, file) {
    fs.truncateSync(file, TIB)
  },
  function replace({die, files}, file) {
    const other = die.pick(files)
    if (fs.lstatSync(other).isFile()) fs.writeFileSync(file, fs.readFileSync(other))
  },
  function pipe(_, file) {
    fs.rmSync(file)
    execFileSync('mkfifo', [file])
  },
  function link({die, outside}, file) {
    fs.rmSync(file)
    fs.symlinkSync(die.pick([path.join(outside, 'etc/passwd'), '/dev/zero', outside, '.']), file)
  },
  function linkFolder({outside, root}) {
    fs.rmSync(path.join(root, 'photos'), {recursive: true, maxRetries: 10})
    fs.symlinkSync(path.join(outside, 'etc'), path.join(root, 'photos'))
  },
  function mark({root}) {
    fs.rmSync(path.join(root, '.homelab-backups'), {force: true})
    execFileSync('mkfifo', [path.join(root, '.homelab-backups')])
  },
  /** Forges another archive with a matching manifest, or reuses the archive under another name and date. */
  function invent({die, evil, files, root}, file) {
    const [archive = '', id = ''] = /^(.*)\.(?:tar\.zst|json|files\.gz)$/.exec(path.basename(file)) ?? []
    const manifest = path.join(root, 'photos', `${id}.json`)
    if (archive === '' || !files.includes(manifest)) return

    const text = readJson(manifest)
    if (text === undefined) return

    const content = fs.readFileSync(die.pick(evil))
    const name = die.pick([id, '2030-01-01T00-00-00Z-20300101-000000-evil'])
    const {signature, ...known} = JSON.parse(text.replaceAll(id, name)) as Record<string, unknown>
    const forged = {
      ...known,
      storedBytes: content.length,
      sha256: createHash('sha256').update(content).digest('hex'),
      ...(die.between(0, 1) === 0 && {signature}),
    }
    for (const [end, forgery] of [
      ['tar.zst', content],
      ['json', JSON.stringify(forged)],
    ] as const) {
      const target = path.join(root, 'photos', `${name}.${end}`)
      // It may be a pipe or a link by now.
      fs.rmSync(target, {force: true})
      fs.writeFileSync(target, forgery)
    }
  },
]

/** Returns the text of a file, unless an earlier attack has replaced its JSON. */
function readJson(file: string): string | undefined {
  try {
    const text = fs.readFileSync(file, 'utf8')
    return JSON.parse(text) === null ? undefined : text
  } catch {
    return undefined
  }
}

/** Tampers with the backup folder before each program starts. */
class WatchedPrograms extends Programs {
  onStart = (): void => {}

  override start(program: Program): Promise<Running> {
    this.onStart()
    return super.start(program)
  }

  override uninterruptible(): Programs {
    return this
  }
}

interface Lab {
  readonly die: Dice
  readonly root: string
  readonly outside: string
  /** Archives that write outside the target, or are endless. */
  readonly evil: readonly string[]
  /** All files of the service in the backup folder. */
  readonly files: readonly string[]
}

/** Archives with `..`, absolute paths, links that lead out, and a file that is larger than any disk. */
function evilArchives(folder: string, outside: string, source: string): string[] {
  const made = path.join(folder, 'made')
  fs.mkdirSync(made)
  fs.writeFileSync(path.join(made, 'evil'), 'evil')
  fs.symlinkSync(path.join(outside, 'etc'), path.join(made, 'link'))
  fs.writeFileSync(path.join(made, 'giant'), '')
  fs.truncateSync(path.join(made, 'giant'), TIB)
  const archives: Readonly<Record<string, readonly string[]>> = {
    above: ['--transform=s,evil,../../../../../../../../..' + `${outside}/etc/evil,`, 'evil'],
    absolute: [`--transform=s,evil,${outside}/etc/evil,`, 'evil'],
    through: [`--transform=s,link,.${source}/link,`, `--transform=s,evil,.${source}/link/evil,`, 'link', 'evil'],
    inside: [`--transform=s,evil,.${source}/a,`, 'evil'],
    giant: ['--sparse', '--format=posix', `--transform=s,giant,.${source}/a,`, 'giant'],
  }
  return Object.entries(archives).map(([name, words]) => {
    const file = path.join(folder, `${name}.tar.zst`)
    execFileSync('tar', ['-P', '-C', made, '-I', 'zstd -q', '-cf', file, ...words])
    return file
  })
}

/** Describes everything in a folder: names, types, modes and contents. */
function describe(folder: string): string {
  const words = [
    '-c',
    'cd "$0" && find . -printf "%p %y %m %l %T@\\n" | sort && find . -type f | sort | xargs -d "\\n" sha256sum',
    folder,
  ]
  return execFileSync('sh', words, {encoding: 'utf8'})
}

/**
 * Runs in-place restores and restore tests while an attacker changes the backup folder. Returns the violations and the
 * number of successes.
 */
export async function hostileTrials({
  seed,
  trials,
}: {
  readonly seed: number
  readonly trials: number
}): Promise<{readonly problems: readonly string[]; readonly good: number}> {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-hostile-'))
  const at = (name: string): string => path.join(home, name)
  const [root, source, outside, pristine] = ['backups', 'photos', 'outside', 'pristine'].map(at) as [
    string,
    string,
    string,
    string,
  ]
  const problems: string[] = []
  let good = 0
  try {
    for (const directory of [source, path.join(outside, 'etc'), at('evil')]) fs.mkdirSync(directory, {recursive: true})

    fs.writeFileSync(path.join(outside, 'etc/passwd'), 'root')
    const evil = evilArchives(at('evil'), outside, source)
    const service: ServiceSettings = {name: 'photos', type: 'generic', backup: true, paths: [source], exclude: []}
    const programs = new WatchedPrograms(process.env)
    const clock = new FakeClock()
    const open = (folderUse: string, database: Database) =>
      new StubAutopilot({
        database,
        drivers: BuiltInDrivers,
        folderUse,
        keyFile: at('key'),
        programs,
        timing: clock,
        settings: {...DEFAULTS, services: [service], backup: {...DEFAULTS.backup, root}},
      })
    const contents = new Map<string, string>()
    const write = (text: string): void => fs.writeFileSync(path.join(source, 'a'), text)
    const signal = new AbortController().signal
    const first = await memoryDatabase()
    for (const text of ['one', 'two', 'three']) {
      write(text)
      clock.advance(86_400_000)
      const {results} = await new BackupRuns(open('create', first)).start([service], {
        parallel: 1,
        signal,
      })
      const [made] = results
      if (made?.ok !== true) throw new Error(`no backup: ${JSON.stringify(made)}`)

      contents.set(made.value.backup, text)
    }

    first.close()
    fs.cpSync(root, pristine, {recursive: true, preserveTimestamps: true})
    const before = describe(outside)
    for (let trial = 0; trial < trials; trial++) {
      const die = dice(seed + trial)
      const [rate, deeds]: [number, string[]] = [die.between(1, 4), []]
      const doHarm = (): void => {
        const folder = path.join(root, 'photos')
        const names = fs.lstatSync(folder).isDirectory() ? fs.readdirSync(folder) : []
        const files = names.map((name) => path.join(folder, name)).filter((file) => fs.lstatSync(file).isFile())
        const small = files.filter((file) => fs.statSync(file).size < 1e8)
        if (small.length === 0 || die.between(0, rate) > 0) return

        const deed = die.pick(DEEDS)
        deeds.push(deed.name)
        deed({die, root, outside, evil, files: small}, die.pick(small))
      }

      fs.rmSync(root, {recursive: true, force: true, maxRetries: 10})
      fs.cpSync(pristine, root, {recursive: true, preserveTimestamps: true})
      write('now')
      const database = await memoryDatabase()
      const autopilot = open('read', database)
      await listBackups(autopilot, primaryTarget(autopilot.settings, service))
      const isTest = die.between(0, 1) === 0
      doHarm()
      programs.onStart = doHarm
      const work = async (): Promise<string | undefined> => {
        if (isTest) {
          const run = `20260101-000000-${String(trial).padStart(4, '0')}`
          const tested = await testRestore(autopilot, run, service, {signal})
          return tested.isOk() ? tested.value.backup : undefined
        }

        const chosen = await chooseBackup(autopilot, service)
        if (chosen.isErr()) return undefined

        const order = {from: chosen.value, inPlace: true}
        const plan = await previewRestore(autopilot, service, order, false)
        if (plan.isErr()) return undefined

        const restored = await runRestore(autopilot, service, order)
        return restored.isOk() ? chosen.value.id : undefined
      }

      let timer: NodeJS.Timeout | undefined
      const late = new Promise<string>((resolve) => (timer = setTimeout(resolve, FOREVER_MS, 'no end')))
      const restored = await Promise.race([work(), late])
      clearTimeout(timer)
      programs.onStart = () => {}
      database.close()
      if (restored !== undefined) good++

      const now = fs.readFileSync(path.join(source, 'a'), 'utf8')
      const expected =
        restored === undefined ? [...contents.values(), 'now'] : isTest ? ['now'] : [contents.get(restored)]
      const what = `trial ${trial} (${isTest ? 'test' : 'in place'}; ${deeds.join(', ')})`
      if (restored !== undefined && !contents.has(restored)) problems.push(`${what}: ${restored} is called ok`)
      if (!expected.includes(now)) problems.push(`${what}: the file is ${JSON.stringify(now.slice(0, 20))}`)
      if (describe(outside) !== before) problems.push(`${what}: files outside have changed`)
      if (problems.length > 5) break
    }

    return {problems, good}
  } finally {
    fs.rmSync(home, {recursive: true, force: true, maxRetries: 10})
  }
}
