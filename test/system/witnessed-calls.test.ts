import {expect} from 'chai'
import {allCommands} from '../helpers/cli/run-command.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {HostileSite, SLEEP, type Setup} from './hostile-site.js'
import {Witness, type Call} from './witness.js'

/** The unconfined calls that are accepted, by their reason. Each must be harmless wherever a link leads. */
const EXCUSES: Readonly<Record<string, (call: Call, next: Call | undefined) => boolean>> = {
  'It asks the kernel next what it has reached, as `enter` and `with_open` do.': ({kind}, next) =>
    (kind === 'enter' || kind === 'read') && next?.verdict === 'check',
  'It reads links in order to find them.': ({kind, name, program}) =>
    name.startsWith('readlink') || (kind === 'inspect' && ['readlink', 'realpath'].includes(program)),
  "A shell's test, or a test of permissions, learns only yes or no.": ({kind, name, program}) =>
    kind === 'inspect' && (['sh', 'dash', 'bash'].includes(program) || name.includes('access')),
  "The autopilot's own process cannot enter a view, and may ask whether a name exists.": ({kind, pid}) =>
    kind === 'inspect' && pid === process.pid,
}

/** A restore stages its files beside the first, but inside the second, which is a disk of its own. */
const MOUNTS = ['app/data', 'media']
const CONFIG = 'config/homelab-autopilot.yaml'

interface Round extends Pick<Setup, 'backend' | 'isRemote'> {
  /** Runs only the steps that match. */
  readonly only?: RegExp
}

const ROUNDS: Readonly<Record<string, Round>> = {
  'local archives': {backend: 'files'},
  'restic over SSH': {backend: 'restic', isRemote: true},
  // Only a local restic reads the mounts itself. The other steps would repeat those of the rounds above.
  'local restic': {backend: 'restic', only: /^(validate|backup run)/},
}

/** The commands without a step. One that works on the files of a Docker service belongs in `stepsOf` instead. */
const UNWITNESSED = [
  // These use only the config, the state, the stored backups, or other types of service.
  'ack, add alert, add check, add copy, add folder, add updates, backup adopt, backup copy, backup files, backup list',
  'add snapshots, backup delete, backup forget, backup rm, push-url',
  'backup ls, backup protect, backup verify, deploy, diff, drill, edit, ignore, install, logs, mute, notify',
  'recover-settings, recovery-kit, remove, rename, runs, schedule, schema, token create, token list, token revoke',
  'uninstall, unmute, upgrade-nodes',
  // These run the same operations as the steps.
  'backup restore, dashboard, resume, serve, worker',
].flatMap((names) => names.split(', '))

interface Step {
  /** The words after `autopilot`. */
  readonly line: string
  /** Runs first, and is not witnessed. */
  readonly prepare?: () => void
  /** Proves that the command took the intended route. */
  readonly verify?: () => void
}

function fill(site: HostileSite): void {
  for (const mount of MOUNTS) {
    site.write(`${mount}/album/trip/1.jpg`, 'a photo')
    site.shell(`mkdir -p ${mount}/state`, `sqlite3 ${mount}/state/app.db 'create table if not exists t (a)'`)
  }

  site.shell("sqlite3 app/data/state/app.db 'pragma journal_mode=wal'", `chown -R 1000:1000 ${MOUNTS.join(' ')}`)
}

/** Returns the life of a service, from its setup to its recovery. Each step needs those before it. */
function stepsOf(site: HostileSite, setup: Round): Step[] {
  const host = setup.isRemote ? 'root@127.0.0.1' : undefined
  const target = `${host ? `${host}:` : ''}${site.at('media/album/back')}`
  const install = (settings: object = {}): void =>
    site.install({...setup, mounts: MOUNTS, settings: {update: {strategy: 'compose', watch: '0s'}, ...settings}})
  const losePhotos = (): void => void site.shell('rm -r app/data/album/trip media/album/trip')

  return [
    {
      prepare() {
        install()
        site.shell(`rm ${CONFIG}`)
      },
      line: `init --yes --host ${host ?? 'localhost'} --root ${site.at('main')} --backend ${setup.backend}`,
    },
    {
      prepare: () => site.write(CONFIG, `backup: {root: ${site.at('main')}}\nservices: []\n`),
      line: `add compose ${site.at('app')}${host ? ` --host ${host}` : ''}`,
    },
    {prepare: () => install(), line: 'validate --online'},
    {line: 'estimate'},
    {line: 'backup run'},
    {line: 'backup find 1.jpg app'},
    {line: 'backup test app'},
    {line: 'check'},
    {line: 'status'},
    {line: 'stop app --yes'},
    // A stopped container can start at any time.
    {line: `restore app --path ${site.at('media/album/trip')} --to ${target}-stopped --yes`},
    // With that copy in place, a lost photo would count as moved.
    {prepare: () => site.shell('rm -r media/album/back-stopped'), line: 'start app'},
    {prepare: losePhotos, line: 'restore app --yes'},
    {prepare: losePhotos, line: `restore app --path ${site.at('app/data/album/trip')} --in-place --yes`},
    {line: `restore app --path ${site.at('media/album/trip')} --to ${target} --yes`},
    {line: 'restore app --in-place --yes'},
    {line: 'restore app --undo --yes'},
    {prepare: () => site.docker.publish('box', {version: '2', runs: SLEEP}), line: 'update app --yes --ignore-min-age'},
    {line: 'backup diff app'},
    {line: 'rollback app --yes'},
    {prepare: () => site.shell('find app/data -mindepth 1 -delete'), line: `recover --from ${site.at('main')} --yes`},
    {
      prepare() {
        // No server answers for this PostgreSQL folder, so its files are copied during a pause.
        site.write('media/pg/PG_VERSION', '15\n')
        site.write('media/pg/global/pg_control', 'control data')
        install({consistency: 'pause'})
      },
      line: 'backup run app',
      verify() {
        const pauses = site.shell('docker events --since 1 --until "$(date +%s.%N)" --filter event=pause')
        expect(pauses, 'the pauses of the container').not.to.equal('')
      },
    },
  ]
}

/** Describes each call that is neither confined nor excused. */
function accusations(processes: readonly Call[][]): string[] {
  const accused = processes.flatMap((calls) => calls.filter((call, index) => !isHarmless(call, calls[index + 1])))
  return [...new Set(accused.map(({name, path, program, verdict}) => `${program}: ${name} ${path} (${verdict})`))]
}

function isHarmless(call: Call, next: Call | undefined): boolean {
  if (call.verdict === 'confined' || call.verdict === 'check') return true

  return call.verdict !== 'unknown' && Object.values(EXCUSES).some((applies) => applies(call, next))
}

describeAsRoot("The system calls in a container's writable mounts", function () {
  // A round is some twenty commands, which a busy machine slows down several times.
  this.timeout(30 * 60_000)

  let site: HostileSite
  let witness: Witness

  beforeEach(async () => {
    site = new HostileSite()
    witness = new Witness(site.at('calls.jsonl'))
    // The host's mount namespace gets only the mounts that exist at its start.
    witness.mount(site.at('exports/app'), site.at('app'), 'data')
    witness.mount(site.at('exports/media'), site.at('media'), '.')
    await site.start('tmpfs')
    fill(site)
  })

  afterEach(async () => {
    try {
      witness.unmount()
    } finally {
      await site.stop()
    }
  })

  it('the witness accuses a plain cat, unless its mount has both nosymfollow and nodev', async () => {
    for (const mount of MOUNTS) {
      const photo = `${mount}/album/trip/1.jpg`
      const catWith = (options: string): Promise<Call[][]> =>
        witness.watch(() =>
          site.shell(`unshare --mount sh -c 'mount --bind -o ${options} ${mount} ${mount} && cat ${photo}'`),
        )

      const plain = await witness.watch(() => site.shell(`cat ${photo}`))
      expect(accusations(plain)).to.deep.equal([`cat: openat ${photo} (link)`])
      expect(accusations(await catWith('nosymfollow'))).to.deep.equal([`cat: openat ${photo} (device)`])

      const confined = await catWith('nosymfollow,nodev')
      expect(accusations(confined)).to.deep.equal([])
      expect(confined.flat().map(({program, verdict}) => `${program}: ${verdict}`)).to.include('cat: confined')
    }
  })

  for (const [name, setup] of Object.entries(ROUNDS)) {
    it(`no step from setup to recovery would follow a container's link or open its device, with ${name}`, async () => {
      const found: string[] = []
      const verdicts = new Set<string>()
      const steps = stepsOf(site, setup).filter(({line}) => setup.only?.test(line) ?? true)
      for (const {line, prepare, verify} of steps) {
        prepare?.()
        // A step that fails has not shown all of its calls.
        const calls = await witness.watch(() => site.succeed(line))
        found.push(...accusations(calls).map((call) => `${line}: ${call}`))
        for (const {verdict} of calls.flat()) verdicts.add(verdict)

        verify?.()
      }

      // Not a diff, because mocha shows nothing of a long one.
      if (found.length > 0) expect.fail(['Run these programs in the view of their service:', ...found].join('\n'))

      expect([...verdicts], 'the verdicts of the witness').to.include('confined')
    })
  }

  it('each autopilot command has a witnessed step, or is listed as needing none', async () => {
    const lines = stepsOf(site, {backend: 'files'}).map(({line}) => `${line} `)
    const ids = (await allCommands()).map(({id}) => id).filter((id) => id.startsWith('autopilot:'))
    const commands = ids.map((id) => id.split(':').slice(1).join(' '))
    const missing = commands.filter((command) => !lines.some((line) => line.startsWith(`${command} `)))
    expect(missing).to.have.members(UNWITNESSED)
  })
})
