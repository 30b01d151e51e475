import {expect} from 'chai'
import * as fc from 'fast-check'
import {Hono} from 'hono'
import {ok, okAsync, type Result} from 'neverthrow'
import {backupToRestore, type RestoreCommand} from '../../../../src/autopilot/cli/chosen-backup.js'
import {isComplete} from '../../../../src/autopilot/cli/output/recovery.js'
import {planRestoreAction, type RestoreEngine} from '../../../../src/autopilot/cli/restore-action.js'
import {datesToOffer} from '../../../../src/autopilot/cli/restore-questions.js'
import type {RestoreRequest} from '../../../../src/autopilot/core/drivers/restorer.js'
import {PRIMARY} from '../../../../src/autopilot/core/settings/target.js'
import type {FileEntry} from '../../../../src/autopilot/core/state/catalog-records.js'
import {planRecovery} from '../../../../src/autopilot/restore/recover/plan.js'
import {addFiles} from '../../../../src/autopilot/server/dashboard/files.js'
import {homelab} from '../../../../src/domain/text/advice.js'
import {HOUR_MS, JobLab, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {expectOk} from '../../../helpers/result.js'
import {scaled} from '../../../helpers/rounds/scale.js'

const EVENTS = ['ack', 'add', 'break', 'damage', 'delete', 'encrypt', 'fix', 'purge', 'repair', 'wipe'] as const
/** The pauses between backups, in hours. */
const PAUSES = [24, 24, 48, 240]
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
  readonly isBroken: boolean
  readonly paths: readonly string[]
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
    this.configure({services: [SERVICE], backup: {...this.settings.backup, root: '/mnt/nas', retention: {last: 10}}})
    Object.assign(this.source('app'), {
      capabilities: {toFolder: true, asNewGuest: false, hasFiles: true, partInPlace: true},
      planRestore: (request: RestoreRequest) => okAsync(this.#plan(request)),
    })
    await this.live([0, 'fix'])
    // A lasting problem would make every recovery incomplete, which would exempt it from the property.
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
    this.made.push({
      id,
      time,
      isReadable: event !== 'damage',
      isTainted: this.#intact !== undefined,
      isBroken: this.#isBroken,
      paths: this.#files.map(({path}) => path),
    })
  }

  #happen(event: Step[1]): void {
    const now = this.clock.now()
    const before = this.#files
    const hasMostFiles = before.some(({path}) => path.startsWith('/srv/new/'))
    if (event === 'add') this.#files = [...before, ...this.#photos(`/srv/${now}`, 1)]
    if (event === 'delete') this.#files = before.filter(({path}) => !path.startsWith('/srv/old/'))
    if (event === 'wipe') this.#files = before.filter(({path}) => !/^\/srv\/(?:old|new)\//.test(path))
    if (event === 'encrypt') {
      this.#files = before.map((file) => ({...file, modifiedAt: now / 1000, sha256: `${file.path} ${now}`}))
    }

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

/** Returns a command without a terminal, which calls `endWith` if its exit code is not 0. */
function unattended(endWith = () => {}): RestoreCommand['command'] {
  const command = {
    prompt: {possible: false},
    format: 'json',
    runtime: {cwd: '/nowhere'},
    unwrap: async (result: PromiseLike<Result<unknown, unknown>>) => expectOk(await result),
    withFile: String,
    warning: async () => {},
    endWith,
    fail(kind: string) {
      throw kind === 'usage' ? new ChoiceNeeded() : new Error(kind)
    },
  }
  return command as never
}

/** The `restore` command takes this step once, before it branches into its routes. */
async function restore({autopilot}: Home, flags: object): Promise<Outcome> {
  let isIncomplete = false
  const command = unattended(() => {
    isIncomplete = true
  })
  const context = {
    command,
    autopilot,
    service: SERVICE,
    flags: {yes: true, 'dry-run': false, ...flags},
    commandFor: () => homelab`autopilot restore`,
  }
  try {
    const {backup} = await backupToRestore(context)
    return {backup: backup.id, isIncomplete}
  } catch (error) {
    if (error instanceof ChoiceNeeded) return {}

    throw error
  }
}

async function dashboard(home: Home, form: Record<string, string>, inPlace: boolean): Promise<Outcome> {
  const engine: RestoreEngine = {home: '/nowhere', restore: (_, {from}) => ok(from.id)}
  const plan = expectOk(await planRestoreAction(home.autopilot, engine, SERVICE, form, inPlace))
  return {backup: (await plan.begin()).unwrapOr(undefined)}
}

async function recover({autopilot}: Home): Promise<Outcome> {
  const bundle = {time: 0, destination: PRIMARY, exportFiles: new Map(), guests: [], storages: [], lacks: []}
  const request = {source: {from: PRIMARY}, map: [], only: []}
  // A rehearsal chooses as a recovery does, but does not look at this machine's folders.
  const plan = expectOk(await planRecovery({autopilot, bundle, request, isRehearsal: true}))
  return {backup: plan.services[0]!.backup!.id, isIncomplete: !isComplete(plan)}
}

/** Returns the date that Enter selects in the wizard. */
async function wizard({autopilot, made}: Home, what: string): Promise<Outcome> {
  const dates = made.filter(({isReadable}) => isReadable).map(({id}) => ({value: id, text: id}))
  const [first] = await datesToOffer(unattended(), autopilot, SERVICE, {what, file: undefined}, dates.toReversed())
  return {backup: made.find(({id}) => id === first!.value)?.id}
}

async function filePage({autopilot}: Home): Promise<Outcome> {
  const app = new Hono()
  const show = (_: unknown, {props}: {props: {choice?: {backup: {id: string}}}}) =>
    Response.json({backup: props.choice?.backup.id})
  addFiles(app, autopilot, {clock: () => undefined, show} as never)
  return (await (await app.request('/services/app/files')).json()) as Outcome
}

interface Route {
  readonly run: (home: Home, before: number) => Promise<Outcome>
  readonly path?: string | undefined
  readonly isMissingOnly?: boolean
  readonly usesBefore?: boolean
}

const ROUTES = new Map<string, Route>()
for (const [mode, flags] of Object.entries({
  'missing files': {},
  '--to': {to: '/copy'},
  '--in-place': {'in-place': true},
})) {
  const isMissingOnly = mode === 'missing files'
  const inPlace = mode === '--in-place'
  for (const path of [undefined, '/srv/old', '/srv/new/1.jpg']) {
    const name = `restore ${mode} of ${path ?? 'everything'}`
    ROUTES.set(name, {path, isMissingOnly, run: (home) => restore(home, {...flags, path})})
    const run: Route['run'] = (home, before) => restore(home, {...flags, path, before: {at: new Date(before)}})
    ROUTES.set(`${name} --before`, {path, isMissingOnly, usesBefore: true, run})
  }

  ROUTES.set(`dashboard ${mode}`, {
    isMissingOnly,
    run: (home) => dashboard(home, mode === '--to' ? {to: '/copy'} : {}, inPlace),
  })
  ROUTES.set(`wizard ${mode}`, {isMissingOnly, run: (home) => wizard(home, isMissingOnly ? '/' : mode.slice(2))})
}

ROUTES.set('dashboard selection', {
  path: '/srv/old',
  isMissingOnly: true,
  run: (home) => dashboard(home, {path0: '/srv/old'}, false),
})
ROUTES.set('file page', {run: filePage})
ROUTES.set('recover', {run: recover})
ROUTES.set('recover on a new machine', {
  async run(home) {
    await home.loseState()
    return recover(home)
  },
})

/** Names a doubt about a backup, from the test's own record and the open notices. */
function doubtAbout(home: Home, used: Made, {isMissingOnly, path}: Route): string | undefined {
  if (used.isBroken && path === undefined) return 'a folder was not mounted'
  if (used.isTainted && path !== '/srv/old') return 'it follows a critical loss'
  return home.findings().find(({code, holds = [], subject}) => {
    if (holds[0] === undefined || used.time <= holds[0].time) return false
    if (code === 'rows-lost') return path === undefined
    return code === 'files-lost' && (path === undefined ? isMissingOnly : path.startsWith(subject.split(' ')[0]!))
  })?.message
}

describe('restores without a choice by the user, after random losses, problems and repairs', () => {
  it('succeed only with the newest backup that fits, and only if it is not in doubt', async () => {
    const seen = new Set<string>()
    const step = fc.tuple(fc.constantFrom(...PAUSES), fc.constantFrom(...EVENTS))
    const property = fc.asyncProperty(
      fc.array(step, {minLength: 1, maxLength: 8, size: 'max'}),
      fc.nat(7),
      async (steps, index) => {
        const home = new Home(await memoryDatabase())
        await home.begin()
        for (const next of steps) await home.live(next)

        const before = home.made[index % home.made.length]!.time + HOUR_MS
        for (const [name, route] of ROUTES) {
          const {path = '/', run, usesBefore} = route
          const inTime = home.made.filter(({isReadable, time}) => isReadable && (!usesBefore || time <= before))
          const newest = inTime.findLast(({paths}) => paths.some((file) => file.startsWith(path)))!
          const {backup, isIncomplete} = await run(home, before)
          const succeeds = backup !== undefined && !isIncomplete
          seen.add(`${name}: ${succeeds}`)
          if (!succeeds) continue

          expect(backup, `the backup of "${name}"`).to.equal(newest.id)
          expect(doubtAbout(home, newest, route), `"${name}" succeeds despite a doubt`).to.equal(undefined)
        }
      },
    )
    const size = scaled<{numRuns: number; seed?: number}>({small: {numRuns: 50, seed: 1}, full: {numRuns: 600}})
    const examples = OVERLAPPING_LOSSES.map((events): [[number, Step[1]][], number] => [
      events.map((event) => [24, event]),
      1,
    ])
    await fc.assert(property, {...size, examples})
    expect([...seen]).to.have.members([...ROUTES.keys()].flatMap((name) => [`${name}: true`, `${name}: false`]))
  }).timeout(600_000)

  it('if a folder was unmounted before an attack, restore asks, and recover is incomplete', async () => {
    const home = new Home(await memoryDatabase())
    await home.begin()
    for (const event of ['break', 'add', 'add', 'encrypt', 'fix'] as const) await home.live([24, event])

    expect(await restore(home, {'in-place': true})).to.eql({})
    expect(await recover(home)).to.eql({backup: home.made[5]!.id, isIncomplete: true})
  })

  it('recover is incomplete if no backup from before an attack is readable', async () => {
    const home = new Home(await memoryDatabase())
    await home.begin()
    await home.live([24, 'encrypt'])
    home.primary.of('app')[0]!.damage = {message: 'it is truncated'}
    await home.loseState()
    expect(await recover(home)).to.eql({backup: home.made[1]!.id, isIncomplete: true})
  })

  for (const [event, to] of [
    ['encrypt', ''],
    ['wipe', undefined],
  ] as const) {
    it(`the dashboard's first offer goes to a folder only for overwritten files: ${event}`, async () => {
      const home = new Home(await memoryDatabase())
      await home.begin()
      await home.live([24, event])
      const engine: RestoreEngine = {home: '/nowhere', restore: () => ok('')}
      const {alternatives} = expectOk(await planRestoreAction(home.autopilot, engine, SERVICE, {}, false))
      expect(alternatives!.map(({query}) => query?.['to'])).to.eql([to, undefined])
    })
  }

  it('the wizard and the dashboard label every backup that is in doubt', async () => {
    const home = new Home(await memoryDatabase())
    await home.begin()
    for (const event of ['add', 'encrypt', 'add'] as const) await home.live([24, event])

    const ids = home.made.map(({id}) => id)
    const dates = ids.map((value) => ({value, text: 'date'}))
    const listed = await datesToOffer(unattended(), home.autopilot, SERVICE, {what: 'to', file: undefined}, dates)
    expect(listed.slice(-2)).to.eql([dates[0], {value: ids[2], text: 'date  (in doubt)'}])
    const engine: RestoreEngine = {home: '/nowhere', restore: () => ok('')}
    const {fields} = expectOk(await planRestoreAction(home.autopilot, engine, SERVICE, {backup: ids[1]!}, true))
    expect(fields![0]!.options!.map(([, text]) => text.includes('in doubt'))).to.eql([true, true, false, false])
  })
})
