import {expect} from 'chai'
import fc from 'fast-check'
import {ok, okAsync, type Result} from 'neverthrow'
import {backupToRestore, type RestoreCommand} from '../../../../src/autopilot/cli/chosen-backup.js'
import {putBackMissing} from '../../../../src/autopilot/cli/missing-files.js'
import {isComplete} from '../../../../src/autopilot/cli/output/recovery.js'
import {planRestore, type RestoreEngine} from '../../../../src/autopilot/cli/restore-action.js'
import type {RestoreRequest} from '../../../../src/autopilot/core/drivers/restorer.js'
import {PRIMARY} from '../../../../src/autopilot/core/settings/target.js'
import type {FileEntry} from '../../../../src/autopilot/core/state/catalog-records.js'
import {planRecovery} from '../../../../src/autopilot/restore/recover/plan.js'
import {DAY_MS, HOUR_MS, JobLab, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {scaled} from '../../../helpers/rounds/scale.js'

const EVENTS = ['ack', 'add', 'break', 'damage', 'delete', 'encrypt', 'fix', 'purge', 'repair', 'wipe'] as const
/** The pauses between backups, in hours. Those around three days test the limit. */
const PAUSES = [24, 24, 24, 48, 72, 73, 240]
const SERVICE = serviceNamed('app', {type: 'generic', paths: ['/srv', '/music']})
const DUMP: FileEntry = {path: '/history/dump.sql', type: 'file', sizeBytes: 4000, modifiedAt: 0, sha256: 'dump'}

/** Time passes, something happens, and then a backup is made. Damage hits that backup. */
type Step = readonly [hours: number, event: (typeof EVENTS)[number]]

/** What the test itself knows about a backup. */
interface Made {
  readonly id: string
  readonly time: number
  readonly isReadable: boolean
  /** True between a critical loss and its repair or acknowledgement. */
  readonly isTainted: boolean
}

/** What a restore did without a choice by the user. It has no `backup` if it asked for one. */
interface Outcome {
  readonly backup?: string | undefined
  readonly isIncomplete?: boolean
}

/** Histories in which one loss holds a backup that was made during another. Random rounds rarely find them. */
const OVERLAPPING_LOSSES: Step[1][][] = [
  ['wipe', 'break', 'repair'],
  ['wipe', 'purge', 'repair', 'wipe'],
]

class ChoiceNeeded extends Error {}

/** A service with two folders and a database in memory, which the real job backs up. */
class Home extends JobLab {
  readonly made: Made[] = []
  #files: FileEntry[] = [
    ...this.#photos('/srv/old', 12),
    ...this.#photos('/srv/new', 30),
    ...this.#photos('/music', 2),
    DUMP,
  ]
  /** The files from before a critical loss that is neither repaired nor acknowledged. */
  #intact: FileEntry[] | undefined
  #rows = 1_000_000
  #isBroken = false

  async begin(): Promise<void> {
    this.configure({services: [SERVICE], backup: {...this.settings.backup, root: '/mnt/nas', retention: {last: 3}}})
    Object.assign(this.source('app'), {
      capabilities: {toFolder: true, asNewGuest: false, hasFiles: true, partInPlace: true},
      planRestore: (request: RestoreRequest) => okAsync(this.#plan(request)),
    })
    await this.live([0, 'fix'])
    // A lasting problem would make every recovery incomplete, which exempts it from the limit of three days.
    expect(this.findings()).to.eql([])
  }

  async live([hours, event]: Step): Promise<void> {
    this.clock.advance(hours * HOUR_MS)
    this.#happen(event)
    const database = {engine: 'postgresql', method: 'dump', rows: this.#rows, tables: 1}
    Object.assign(this.source('app'), {
      contents: {sizeBytes: 1000, files: this.#files},
      components: [
        {name: '/srv'},
        {name: '/music', ...(this.#isBroken && {problem: 'no disk is mounted'})},
        {name: 'history', paths: ['/history'], database},
      ],
    })
    expect((await this.backUp()).outcomes).to.eql(['ok'])
    const replica = this.primary.of('app').at(-1)!
    if (event === 'damage') replica.damage = {message: 'it is truncated'}
    const {id, time} = replica.receipt
    this.made.push({id, time, isReadable: event !== 'damage', isTainted: this.#intact !== undefined})
  }

  #happen(event: Step[1]): void {
    const now = this.clock.now()
    const before = this.#files
    const hasMostFiles = before.some(({path}) => path.startsWith('/srv/new/'))
    if (event === 'add') this.#files = [...before, ...this.#photos(`/srv/${now}`, 1)]
    if (event === 'delete') this.#files = before.filter(({path}) => !path.startsWith('/srv/old/'))
    if (event === 'wipe') this.#files = before.filter(({path}) => !/^\/srv\/(?:old|new)\//.test(path))
    if (event === 'encrypt')
      this.#files = before.map((file) => ({...file, modifiedAt: now / 1000, sha256: `${file.path} ${now}`}))
    if ((event === 'wipe' || event === 'encrypt') && hasMostFiles) this.#intact ??= before
    if (event === 'repair') this.#files = this.#intact ?? before
    if (event === 'repair' || event === 'ack') this.#intact = undefined
    if (event === 'ack') for (const {id} of this.findings()) this.acknowledge(id).unwrapOr(undefined)
    if (event === 'purge') this.#rows = Math.ceil(this.#rows / 10)
    if (event === 'break' || event === 'fix') this.#isBroken = event === 'break'
  }

  #photos(folder: string, count: number): FileEntry[] {
    return Array.from({length: count}, (_, index) => {
      const path = `${folder}/${index}.jpg`
      return {path, type: 'file', sizeBytes: 4000, modifiedAt: index, sha256: path}
    })
  }

  #plan({backup, missing: wanted}: RestoreRequest) {
    const {files = []} = this.primary.replicas.find(({receipt}) => receipt.id === backup.id)!.contents
    const gone = files.filter(({path}) => !this.#files.some((file) => file.path === path))
    const folders = gone.filter(({path}) => wanted?.some((top) => path.startsWith(top))).map(({path}) => ({path}))
    const missing = wanted && {files: folders.length, folders, differing: 0, problems: []}
    return {preview: {backup: backup.id}, text: '', warnings: [], missing}
  }
}

/** Runs a part of the `restore` command with `--yes`. */
async function restore(home: Home, flags: object, run: (context: RestoreCommand) => Promise<string>): Promise<Outcome> {
  const command = {
    prompt: {possible: false},
    format: 'json',
    unwrap: async (result: PromiseLike<Result<unknown, unknown>>) => (await result)._unsafeUnwrap(),
    present: (value: object) => value,
    hints: {inFields: (value: object) => value, inText: String},
    withFile: String,
    warning: async () => {},
    endWith: () => {},
    fail(kind: string) {
      throw kind === 'usage' ? new ChoiceNeeded() : new Error(kind)
    },
  }
  const {autopilot} = home
  const context = {command, autopilot, service: SERVICE, flags: {yes: true, ...flags}, commandFor: () => ''}
  try {
    return {backup: await run(context as unknown as RestoreCommand)}
  } catch (error) {
    if (error instanceof ChoiceNeeded) return {}
    throw error
  }
}

async function dashboard(home: Home, form: Record<string, string>, inPlace: boolean): Promise<Outcome> {
  const engine: RestoreEngine = {home: '/nowhere', command: () => '', restore: (_, {from}) => ok(from.id)}
  const plan = (await planRestore(home.autopilot, engine, SERVICE, form, inPlace))._unsafeUnwrap()
  return {backup: (await plan.begin()).unwrapOr(undefined)}
}

async function recover({autopilot}: Home): Promise<Outcome> {
  const bundle = {time: 0, destination: PRIMARY, exportFiles: new Map(), guests: [], storages: [], lacks: []}
  const request = {source: {from: PRIMARY}, map: [], only: []}
  // A rehearsal chooses as a recovery does, but does not look at this machine's folders.
  const plan = (await planRecovery({autopilot, bundle, request, isRehearsal: true}))._unsafeUnwrap()
  return {backup: plan.services[0]!.backup!.id, isIncomplete: !isComplete(plan)}
}

const wholeBackup = async (context: RestoreCommand) => (await backupToRestore(context, true)).backup.id
const missingFiles = async (context: RestoreCommand) => ((await putBackMissing(context)) as {backup: string}).backup

const WAYS: Record<string, (home: Home) => Promise<Outcome>> = {
  'restore --in-place': (home) => restore(home, {'in-place': true}, wholeBackup),
  'restore --to': (home) => restore(home, {to: '/copy'}, wholeBackup),
  restore: (home) => restore(home, {'dry-run': true}, missingFiles),
  'the dashboard, in place': (home) => dashboard(home, {}, true),
  'the dashboard, to a folder': (home) => dashboard(home, {to: '/copy'}, false),
  'the dashboard, missing files': (home) => dashboard(home, {}, false),
  recover,
  async 'recover on a new machine'(home) {
    await home.loseState()
    return recover(home)
  },
}

describe('restores without a choice by the user, after random losses, problems and repairs', () => {
  it('succeed with no backup that is over three days older than the newest, and never go back into an attack', async () => {
    const seen = new Set<string>()
    const step = fc.tuple(fc.constantFrom(...PAUSES), fc.constantFrom(...EVENTS))
    const property = fc.asyncProperty(fc.array(step, {minLength: 1, maxLength: 8, size: 'max'}), async (steps) => {
      const home = new Home(await memoryDatabase())
      await home.begin()
      for (const next of steps) await home.live(next)
      const newest = home.made.findLast(({isReadable}) => isReadable)!
      for (const [way, run] of Object.entries(WAYS)) {
        const {backup, isIncomplete = false} = await run(home)
        const used = home.made.find(({id}) => id === backup)
        const rewind = used === undefined ? 0 : newest.time - used.time
        if (used === undefined || rewind > 3 * DAY_MS) seen.add(`${way}: dilemma`)
        else if (rewind > 0) seen.add(`${way}: step back`)

        if (!isIncomplete) expect(rewind / DAY_MS, `${way}: days back`).to.be.at.most(3)
        if (rewind > 0) expect(used!.isTainted, `${way} goes back to a backup after a critical loss`).to.equal(false)
      }
    })
    const size = scaled<{numRuns: number; seed?: number}>({small: {numRuns: 80, seed: 1}, full: {numRuns: 1000}})
    const examples = OVERLAPPING_LOSSES.map((events): [[number, Step[1]][]] => [events.map((event) => [24, event])])
    await fc.assert(property, {...size, examples})
    expect([...seen]).to.have.members(Object.keys(WAYS).flatMap((way) => [`${way}: dilemma`, `${way}: step back`]))
  }).timeout(600_000)

  it('if a folder was unmounted before an attack, restore asks, and recover avoids the encrypted files', async () => {
    const home = new Home(await memoryDatabase())
    await home.begin()
    for (const event of ['break', 'add', 'add', 'encrypt', 'fix'] as const) await home.live([24, event])
    expect(await WAYS['restore --in-place']!(home)).to.eql({})
    expect(await recover(home)).to.eql({backup: home.made[3]!.id, isIncomplete: true})
  })

  it('recover is incomplete if no backup from before an attack is readable', async () => {
    const home = new Home(await memoryDatabase())
    await home.begin()
    await home.live([24, 'encrypt'])
    home.primary.of('app')[0]!.damage = {message: 'it is truncated'}
    await home.loseState()
    expect(await recover(home)).to.eql({backup: home.made[1]!.id, isIncomplete: true})
  })
})
