import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {DAY_MS} from '../../src/domain/time/duration.js'
import {RestServer} from '../helpers/autopilot/rest-server.js'
import {putQuickRepository, QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {runCommand} from '../helpers/cli/run-command.js'
import {removeFolder} from '../helpers/files/remove-folder.js'

/** The tests continue one story, so they must run in order. */
describe('pruning an append-only repository on its server', function () {
  this.timeout(600_000)
  let root: string
  let server: RestServer
  let daysAgo = 0

  const at = (...names: string[]): string => path.join(root, ...names)

  async function run(argv: readonly string[]) {
    const outcome = await runCommand(['autopilot', ...argv, '--json'], {
      configDir: at('home'),
      env: {HOME: at('home')},
      runtime: {now: () => Date.now() - daysAgo * DAY_MS},
    })
    expect(outcome.exitCode, `${argv.join(' ')}\n${outcome.stdout}${outcome.stderr}`).to.equal(0)
  }

  function restic(...args: string[]): string {
    const env = {...process.env, RESTIC_PASSWORD: QUICK_PASSWORD}
    return execFileSync('restic', ['--repo', server.folder, '--no-cache', ...args], {encoding: 'utf8', env})
  }

  const snapshotsOf = (service: string) => JSON.parse(restic('snapshots', '--json', '--tag', `service=${service}`))

  function configure(): void {
    const friend = {name: 'friend', repository: server.repository, repository_password_file: at('home/password')}
    const backup = {root: at('nas'), copies: [{...friend, immutable: true, place: 'friend-house'}]}
    const services = [{name: 'photos', type: 'generic', backup_paths: [at('photos')]}]
    fs.writeFileSync(at('home/homelab-autopilot.yaml'), JSON.stringify({backup, services}), {mode: 0o600})
  }

  before(async () => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-server-prune-'))
    for (const name of ['home', 'photos']) fs.mkdirSync(at(name))

    putQuickRepository(at('repository'))
    server = await RestServer.start(at('repository'))
    fs.writeFileSync(at('home/password'), QUICK_PASSWORD, {mode: 0o600})
    configure()
    for (daysAgo = 4; daysAgo >= 1; daysAgo--) {
      fs.writeFileSync(at('photos', `day-${daysAgo}.jpg`), randomBytes(50_000))
      fs.writeFileSync(at('photos/album.db'), randomBytes(50_000))
      await run(['backup', 'run'])
    }

    daysAgo = 1
  })

  after(async () => {
    await server.stop()
    removeFolder(root)
  })

  it('the documented restic command removes old backups, keeps the bundle and raises no alarm', async () => {
    restic('forget', '--tag', 'homelab', '--group-by', 'host,paths', '--keep-within', '2d12h', '--prune')
    expect(snapshotsOf('photos')).to.have.length(3)
    expect(snapshotsOf('_cluster')).not.to.have.length(0)
    await run(['backup', 'verify', 'photos', '--from', 'friend'])
    await run(['status'])
  })
})
