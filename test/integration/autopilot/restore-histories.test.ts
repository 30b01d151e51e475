import {expect} from 'chai'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import fc from 'fast-check'
import {runCommand} from '../../helpers/cli/run-command.js'
import {scaled} from '../../helpers/rounds/scale.js'

const DAY_MS = 86_400_000
const NAMES = Array.from({length: 12}, (_, index) => `${index}.txt`)
const EVENTS = ['damage', 'delete', 'edit', 'encrypt', 'mount', 'unmount', 'wipe'] as const

/** One day: something happens, and then the nightly backup runs. Damage hits that backup. */
type Day = readonly [event: (typeof EVENTS)[number], file: string]
type Files = Record<string, string>

function filesIn(folder: string): Files {
  const names = fs.existsSync(folder) ? fs.readdirSync(folder).filter((name) => NAMES.includes(name)) : []
  return Object.fromEntries(names.map((name) => [name, fs.readFileSync(path.join(folder, name), 'utf8')]))
}

/** A service with real folders, and a record of what each of its backups contains. */
class Home {
  readonly root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-histories-')))
  readonly source = this.at('data')
  readonly backups = new Map<string, {readonly files: Files; readonly hasProblem: boolean}>()
  #day = 0

  constructor() {
    fs.mkdirSync(this.source)
    for (const name of NAMES) fs.writeFileSync(path.join(this.source, name), name)
    const services = [{name: 'data', type: 'generic', backup_paths: [this.source]}]
    fs.writeFileSync(this.at('homelab-autopilot.yaml'), JSON.stringify({backup: {root: this.at('backups')}, services}))
  }

  at(name: string): string {
    return path.join(this.root, name)
  }

  run(...argv: string[]) {
    const now = () => Date.now() + this.#day * DAY_MS
    return runCommand(['autopilot', ...argv], {configDir: this.root, runtime: {now}})
  }

  /** Returns the ID of the new backup. Undefined if it failed, as it may for an empty folder. */
  async backUp(): Promise<string | undefined> {
    this.#day++
    const [{backup, findings = []}] = (await this.run('backup', 'run', '--json')).json().results
    const isReported = findings.some(({severity}: {severity: string}) => severity === 'problem')
    const lacksDisk = Object.keys(filesIn(this.at('disk'))).length > 0
    this.backups.set(backup, {files: filesIn(this.source), hasProblem: isReported || lacksDisk})
    return backup
  }

  async live([event, name]: Day): Promise<void> {
    const isMounted = !fs.existsSync(this.at('disk'))
    const present = Object.keys(filesIn(this.source)).map((file) => path.join(this.source, file))
    if (event === 'edit' && isMounted) fs.writeFileSync(path.join(this.source, name), `edited on day ${this.#day}`)
    if (event === 'delete') fs.rmSync(path.join(this.source, name), {force: true})
    if (event === 'encrypt') for (const file of present) fs.writeFileSync(file, `encrypted on day ${this.#day}`)
    if (event === 'wipe') for (const file of present) fs.rmSync(file)
    if (event === 'unmount' && isMounted) {
      fs.renameSync(this.source, this.at('disk'))
      fs.mkdirSync(this.source)
    }

    if (event === 'mount' && !isMounted) fs.renameSync(this.at('disk'), this.source)
    const id = await this.backUp()
    if (event === 'damage' && id !== undefined) this.#damage(id)
  }

  /** Changes one bit, so that only reading the archive reveals the damage. */
  #damage(id: string): void {
    // The compression depends on the programs that are installed.
    const archive = ['zst', 'gz'].map((type) => this.at(`backups/data/${id}.tar.${type}`)).find(fs.existsSync)!
    const bytes = fs.readFileSync(archive)
    bytes[bytes.length >> 1]! ^= 1
    fs.chmodSync(archive, 0o600)
    fs.writeFileSync(archive, bytes)
  }

  /** Returns the files of the backup that a successful restore used, which must have no problem. */
  filesOf(id: string): Files {
    const {files, hasProblem} = this.backups.get(id)!
    expect(hasProblem, `${id} has a problem`).to.equal(false)
    return files
  }
}

async function withHistory(days: readonly Day[], check: (home: Home) => Promise<void>): Promise<void> {
  const home = new Home()
  try {
    await home.backUp()
    for (const day of days) await home.live(day)
    await check(home)
  } finally {
    fs.rmSync(home.root, {recursive: true, force: true, maxRetries: 10})
  }
}

describe('restores after a history of edits, wipes, unmounted disks and damaged backups', () => {
  it('exit with 0 only with the data of a backup without a problem, and by default change no existing file', async () => {
    const day = fc.tuple(fc.constantFrom(...EVENTS), fc.constantFrom(...NAMES))
    const history = fc.array(day, {minLength: 1, maxLength: 6})
    const property = fc.asyncProperty(history, fc.subarray(NAMES), (days, deleted) =>
      withHistory(days, async (home) => {
        const whole = await home.run('restore', 'data', '--to', home.at('copy'), '--json')
        const asks = whole.exitCode === 2 && whole.stderr.includes('choose the backup')
        if (!asks && !days.some(([event]) => event === 'damage')) expect(whole.exitCode, whole.stdout).to.equal(0)
        if (whole.exitCode === 0)
          expect(filesIn(path.join(home.at('copy'), home.source))).to.deep.equal(home.filesOf(whole.json().backup))

        for (const name of deleted) fs.rmSync(path.join(home.source, name), {force: true})
        const before = filesIn(home.source)
        const missing = await home.run('restore', 'data', '--json')
        const after = filesIn(home.source)
        expect(after).to.deep.equal({...after, ...before})
        if (missing.exitCode === 0) expect(after).to.deep.equal({...home.filesOf(missing.json().backup), ...before})

        const exact = await home.run('restore', 'data', '--in-place', '--yes', '--json')
        if (exact.exitCode === 0) expect(filesIn(home.source)).to.deep.equal(home.filesOf(exact.json().backup))
      }),
    )
    await fc.assert(
      property,
      scaled<{numRuns: number; seed?: number}>({small: {numRuns: 6, seed: 1}, full: {numRuns: 60}}),
    )
  })

  it('print a command that restores the previous backup if the newest cannot be read', () =>
    withHistory([['damage', '']], async (home) => {
      const {stderr} = await home.run('restore', 'data', '--to', home.at('copy'))
      const words = /previous backup instead: homelab autopilot (.*)/.exec(stderr)![1]!.split(' ')
      expect((await home.run(...words)).exitCode).to.equal(0)
      expect(filesIn(path.join(words.at(-1)!, home.source))).to.deep.equal(filesIn(home.source))
    }))

  it('recover falls back past several unreadable backups, and names each', () =>
    withHistory(
      [
        ['damage', ''],
        ['damage', ''],
      ],
      async (home) => {
        const files = filesIn(home.source)
        fs.rmSync(home.source, {recursive: true})
        const {exitCode, stdout} = await home.run('recover', '--from', home.at('backups'), '--yes')
        expect([exitCode, filesIn(home.source)], stdout).to.deep.equal([0, files])
        expect(stdout.match(/Used the older backup/g)).to.have.length(2)
      },
    ))
})
