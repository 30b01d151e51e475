import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {err} from 'neverthrow'
import sinon from 'sinon'
import type {ServiceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import {RestoreRuns} from '../../../src/autopilot/backup/restore.js'
import {unreadable} from '../../../src/autopilot/core/drivers/payload.js'
import {failure} from '../../../src/domain/failure.js'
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

  constructor(retention?: object) {
    fs.mkdirSync(this.source)
    for (const name of NAMES) fs.writeFileSync(path.join(this.source, name), name)

    const services = [{name: 'data', type: 'generic', backup_paths: [this.source]}]
    const backup = {root: this.at('backups'), retention}
    fs.writeFileSync(this.at('homelab-autopilot.yaml'), JSON.stringify({backup, services}))
  }

  at(name: string): string {
    return path.join(this.root, name)
  }

  run(...argv: string[]) {
    const now = () => Date.now() + this.#day * DAY_MS
    return runCommand(['autopilot', ...argv], {configDir: this.root, runtime: {now}})
  }

  /** Returns the ID of the new backup. Undefined if it failed, as it may for an empty folder. */
  async backUp(afterDays = 1): Promise<string | undefined> {
    this.#day += afterDays
    const [{backup, findings = []}] = (await this.run('backup', 'run', '--json')).json().results
    const isReported = findings.some(({severity}: {severity: string}) => severity === 'problem')
    const lacksDisk = Object.keys(filesIn(this.at('disk'))).length > 0
    this.backups.set(backup, {files: filesIn(this.source), hasProblem: isReported || lacksDisk})
    return backup
  }

  /** Time passes, because without the state database, runs of the same second have no order. */
  lose(...names: string[]): void {
    this.#day += 0.25
    for (const name of names) fs.rmSync(this.at(name), {recursive: true})
  }

  hasArchive(id: string): boolean {
    return fs.readdirSync(this.at('backups/data')).some((name) => name.startsWith(`${id}.tar`))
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

async function withHistory(
  days: readonly Day[],
  check: (home: Home) => Promise<void>,
  retention?: object,
): Promise<void> {
  const home = new Home(retention)
  try {
    await home.backUp()
    for (const day of days) await home.live(day)

    await check(home)
  } finally {
    fs.rmSync(home.root, {recursive: true, force: true, maxRetries: 10})
  }
}

/** Recovers from a disaster, and makes backups for more than a year. The state is lost again before one of them. */
async function checkAftermath(home: Home, losesConfig: boolean, stateLossAt: number): Promise<'newest' | 'older'> {
  const [{id: newest}] = (await home.run('backup', 'list', 'data', '--json')).json()
  const files = filesIn(home.source)
  home.lose('data', 'state')
  if (losesConfig) home.lose('homelab-autopilot.yaml')

  const {stdout} = await home.run('recover', '--from', home.at('backups'), '--yes')
  const wentBack = stdout.includes('restored from an older backup')
  if (!wentBack) {
    expect(filesIn(home.source), stdout).to.deep.equal(files)
    expect(await recoveryNotices(home)).to.deep.equal([])
    return 'newest'
  }

  for (const [index, days] of [1, 100, 300, 1].entries()) {
    if (index === stateLossAt) home.lose('state')

    await home.backUp(days)
    expect(home.hasArchive(newest), `the newest backup after ${index + 1} more`).to.equal(true)
  }

  const restored = await home.run('restore', 'data', '--to', home.at('copy'))
  expect(restored.exitCode, restored.stderr).to.equal(0)

  const notices = await recoveryNotices(home)
  expect(notices).to.have.length(1)
  await home.run('ack', ...notices)
  await home.backUp()
  home.lose('state')
  expect([home.hasArchive(newest), await recoveryNotices(home)]).to.deep.equal([false, []])
  return 'older'
}

async function recoveryNotices(home: Home): Promise<string[]> {
  const {findings = []} = (await home.run('status', 'data', '--json')).json<ServiceStatus>()
  return findings.filter(({kind}) => kind === 'backup-bypassed').map(({id}) => id)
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
        if (whole.exitCode === 0) {
          expect(filesIn(path.join(home.at('copy'), home.source))).to.deep.equal(home.filesOf(whole.json().backup))
        }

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

  it('a recovery that goes back keeps the newest backup until ack, despite retention and a lost state', async () => {
    const seen = new Set<string>()
    const day = fc.tuple(fc.constantFrom(...EVENTS.filter((event) => event !== 'damage')), fc.constantFrom(...NAMES))
    const history = fc.array<Day>(day, {maxLength: 4})
    const property = fc.asyncProperty(history, fc.boolean(), fc.nat(4), (days, losesConfig, stateLossAt) => {
      const check = async (home: Home) => void seen.add(await checkAftermath(home, losesConfig, stateLossAt))
      return withHistory(days, check, {keep_last: 2})
    })
    const attack: Day = ['encrypt', '']
    const edit: Day = ['edit', '1.txt']
    const examples: [Day[], boolean, number][] = [
      [[attack, edit], true, 0],
      [[attack, edit], false, 2],
      [[edit], true, 0],
    ]
    const size = scaled<{numRuns: number; seed?: number}>({small: {numRuns: 6, seed: 1}, full: {numRuns: 40}})
    await fc.assert(property, {...size, examples})
    expect([...seen]).to.have.members(['newest', 'older'])
  }).timeout(600_000)

  it('print a command that restores the previous backup if the newest cannot be read', () =>
    withHistory([['damage', '']], async (home) => {
      const {stderr} = await home.run('restore', 'data', '--to', home.at('copy'))
      const words = /previous backup instead: homelab autopilot (.*)/.exec(stderr)![1]!.split(' ')
      expect((await home.run(...words)).exitCode).to.equal(0)
      expect(filesIn(path.join(words.at(-1)!, home.source))).to.deep.equal(filesIn(home.source))
    }))

  it('recover takes no older backup after a lost connection, and its next run restores the newest', () =>
    withHistory([['edit', '1.txt']], async (home) => {
      const files = filesIn(home.source)
      const recover = () => home.run('recover', '--from', home.at('backups'), '--yes')
      fs.rmSync(home.source, {recursive: true})
      const resume = sinon.stub(RestoreRuns.prototype, 'resume').callThrough()
      resume.onFirstCall().resolves(err(unreadable(failure('unreachable', 'connection reset'))))
      try {
        expect((await recover()).exitCode).to.equal(9)
      } finally {
        resume.restore()
      }

      expect(fs.existsSync(home.source)).to.equal(false)
      expect([(await recover()).exitCode, filesIn(home.source)]).to.deep.equal([0, files])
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
        expect(await recoveryNotices(home)).to.have.length(1)
      },
    ))
})
