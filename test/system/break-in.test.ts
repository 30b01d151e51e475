import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {DAY_MS} from '../../src/domain/time/duration.js'
import {filesIn, Intruder} from '../helpers/autopilot/intruder.js'
import {RestServer} from '../helpers/autopilot/rest-server.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/copy-lab.js'
import {removeFolder} from '../helpers/remove-folder.js'
import {runCommand} from '../helpers/run-command.js'

/** The tests continue one story, so they must run in order. */
describe('a break-in on the machine of the autopilot', function () {
  this.timeout(600_000)
  const today = Date.now()
  const breakIn = new Date(today - DAY_MS / 2).toISOString().replace(/\.\d+Z/, 'Z')
  const PRUNE = ['--keep-within=2d', '--keep-weekly=0', '--keep-monthly=0', '--yes']
  let root: string
  let server: RestServer
  let intruder: Intruder
  let daysAgo = 0
  let promisedTime: string
  let genuine: Map<string, Buffer>

  const at = (...names: string[]): string => path.join(root, ...names)
  const photos = () => new Map(filesIn(at('photos')).map((name) => [name, fs.readFileSync(at('photos', name))]))

  /** Each machine has its own config folder and state. */
  async function run(machine: string, argv: readonly string[], exitCode = 0, env = {}) {
    fs.mkdirSync(at(machine), {recursive: true})
    const outcome = await runCommand(['autopilot', ...argv, '--json'], {
      configDir: at(machine),
      env: {HOME: at(machine), ...env},
      runtime: {now: () => Date.now() - daysAgo * DAY_MS},
    })
    expect(outcome.exitCode, `${argv.join(' ')}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.json()
  }

  const prune = (exitCode = 0, env = {}) =>
    run('friend', ['repository', 'prune', server.folder, ...PRUNE], exitCode, {RESTIC_PASSWORD: QUICK_PASSWORD, ...env})
  const recover = (exitCode: number, ...flags: string[]) =>
    run('new', ['recover', '--kit', at('kit.yaml'), '--yes', ...flags], exitCode)

  function configure(service: object = {}): void {
    const friend = {name: 'friend', repository: server.repository, repository_password_file: at('old/password')}
    const backup = {root: at('nas'), copies: [{...friend, immutable: true, place: 'friend-house'}]}
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')], ...service}]
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify({backup, services}), {mode: 0o600})
  }

  /** The server stores files at the real time, so they are moved to the simulated day. */
  function dateArrivals(): void {
    const time = new Date(today - daysAgo * DAY_MS)
    for (const file of filesIn(server.folder).map((name) => path.join(server.folder, name)))
      if (fs.statSync(file).mtimeMs > time.getTime()) fs.utimesSync(file, time, time)
  }

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-break-in-'))
    for (const name of ['old', 'photos']) fs.mkdirSync(at(name))
    putQuickRepository(at('repository'))
    server = await RestServer.start(at('repository'))
    fs.writeFileSync(at('old/password'), QUICK_PASSWORD, {mode: 0o600})
    configure()
    for (daysAgo = 7; daysAgo >= 1; daysAgo--) {
      fs.writeFileSync(at('photos', `day-${daysAgo}.jpg`), randomBytes(50_000))
      fs.writeFileSync(at('photos/album.db'), randomBytes(50_000))
      await run('old', ['backup', 'run'])
      dateArrivals()
    }

    daysAgo = 1
    genuine = photos()
    await run('old', ['recovery-kit', '--to', at('kit.yaml'), '--yes'])
  })

  after(async () => {
    await server.stop()
    removeFolder(root)
  })

  it('a prune puts everything back if a forged index arrives while it runs', async () => {
    const restic = execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()
    const garbage = path.join(server.folder, 'index', '0'.repeat(64))
    const script = `#!/bin/sh\n'${restic}' "$@" || exit\n[ "$1" != prune ] || head -c 99 /dev/zero >'${garbage}'\n`
    fs.mkdirSync(at('bin'))
    fs.writeFileSync(at('bin/restic'), script, {mode: 0o755})
    const files = filesIn(server.folder)
    await prune(10, {PATH: `${at('bin')}:${process.env['PATH']}`})
    expect(filesIn(server.folder)).to.include.members(files)
    fs.rmSync(garbage)
  })

  it('the autopilot raises no alarm when the server prunes old backups', async () => {
    expect((await prune()).removed).to.equal(3)
    await run('old', ['backup', 'verify', 'photos', '--from', 'friend'])
    await run('old', ['status'])
    const [survivor] = await run('old', ['status', '--lost', 'compromised'])
    expect(survivor).to.include({service: 'photos', state: 'ok', place: 'friend'})
    promisedTime = survivor.time
  })

  it('a prune also verifies the data and frees unused space if no backup has expired', async () => {
    const orphan = path.join(server.folder, 'data/00', '0'.repeat(64))
    fs.mkdirSync(path.dirname(orphan), {recursive: true})
    fs.writeFileSync(orphan, randomBytes(100_000))
    expect(await prune()).to.include({removed: 0, changed: true})
    expect(fs.existsSync(orphan)).to.equal(false)
  })

  it('200 signed snapshots with chosen dates do not expire the real backups', async () => {
    daysAgo = 0
    intruder = new Intruder(server.repository, at('old/secrets/backup-key'))
    const real = intruder.snapshots().map(({id}) => id)
    for (const name of genuine.keys()) fs.writeFileSync(at('photos', name), randomBytes(50_000))
    configure({pre: `touch ${at('hostile')}`})
    await runCommand(['autopilot', 'backup', 'run'], {configDir: at('old'), env: {HOME: at('old')}})
    fs.rmSync(at('hostile'))
    await intruder.destroy(filesIn(server.folder))
    const forged = intruder.snapshots().filter(({id}) => !real.includes(id))
    expect(forged).to.have.length(2)
    for (let index = 0; index < 200; index++)
      await intruder.forge(forged[index % 2]!, today + (index - 100) * DAY_MS * 0.6)

    const {removed, snapshots, warnings} = await prune()
    expect(warnings).to.have.length(3)
    // One more day has passed, so exactly one more backup expires.
    expect(removed).to.equal(1)
    expect(real).to.include(snapshots.find(({mark}: {mark: string}) => mark === 'remove').id)
  })

  it('a prune refuses a repository in which forged data has the IDs of real data', async () => {
    await intruder.poison()
    const files = filesIn(server.folder)
    const stricter = ['repository', 'prune', server.folder, ...PRUNE.slice(1), '--keep-within=1d']
    const {error} = await run('friend', stricter, 10, {RESTIC_PASSWORD: QUICK_PASSWORD})
    expect(error.hint).to.contain('repository quarantine')
    expect(filesIn(server.folder)).to.deep.equal(files)
  })

  it('recover refuses a remote repository with forged backups until it is quarantined', async () => {
    removeFolder(at('photos'))
    expect((await recover(8)).error.message).to.contain('may contain forged backups')
    expect((await recover(8, '--before', breakIn)).error.hint).to.contain(`quarantine FOLDER --after ${breakIn}`)
  })

  it('recover --before ignores later arrivals in the folder of a repository, whatever their dates', async () => {
    const flags = ['--from', server.folder, '--before', breakIn, '--dry-run']
    const {services} = await run('usb', ['recover', ...flags], 0, {RESTIC_PASSWORD: QUICK_PASSWORD})
    expect(fs.statSync(path.join(server.folder, 'snapshots', services[0].backup)).mtimeMs).to.be.below(
      today - DAY_MS / 2,
    )
  })

  it('after a quarantine, recover restores every byte with the genuine config', async () => {
    const [last] = intruder.snapshots().slice(-1)
    await intruder.obstruct()
    const quarantine = () => run('friend', ['repository', 'quarantine', server.folder, '--after', breakIn, '--yes'])
    const {fingerprint, lateSnapshots} = await quarantine()
    expect(lateSnapshots).to.equal(203)
    const flags = ['--before', breakIn, '--fingerprint', fingerprint]

    await intruder.forge(last!, Date.parse(breakIn) - 60_000)
    expect((await recover(8, ...flags)).error.message).to.contain('do not match the given --fingerprint')
    await quarantine()
    const {services} = await recover(0, ...flags)
    expect(services[0].backupTime).to.equal(promisedTime)
    expect(photos()).to.deep.equal(genuine)
    expect(fs.readFileSync(at('new/homelab-autopilot.yaml'), 'utf8')).not.to.contain('hostile')
    expect(fs.existsSync(at('hostile'))).to.equal(false)
  })

  it('the recovered installation does not trust the forged backups that remain at the primary destination', async () => {
    removeFolder(at('old'))
    const {results} = await run('new', ['backup', 'run'])
    const backups: {id: string; state: string}[] = await run('new', ['backup', 'list', 'photos'])
    const trusted = backups.filter(({state}) => state === 'ok')
    expect(backups.length).to.be.above(2)
    expect(trusted.map(({id}) => id)).to.include(results[0].backup)
    expect(trusted.length).to.be.at.most(2)
    await run('new', ['status'])
  })
})
