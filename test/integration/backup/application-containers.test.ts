import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {AccessRepository} from '../../../src/repositories/access/access.js'
import {BackupRepository} from '../../../src/repositories/storage/backups.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ROOT_LOGIN} from '../../helpers/resources/whole-cluster.js'

const PASSWORD = 'correct-horse'
const ENV = `PATH=/bin\0DB_PASSWORD=${PASSWORD}`
const HALT = ['lxc.signal.halt', 'SIGTERM']
const INIT = [
  ['lxc.init.uid', '1001'],
  ['lxc.init.gid', '1001'],
  ['lxc.init.groups', '4,5'],
  ['lxc.init.cwd', '/my app'],
  HALT,
]
const RISKY = [
  ['lxc.hook.pre-start', '/bin/evil'],
  ['lxc.init.cmd', '/bin/evil'],
  ['lxc.environment', 'LD_PRELOAD=/evil'],
]
const IN_PLACE = 'backup restore 200 --in-place --stop --no-safety-copy --yes'
const TEST = 'backup test 200 --boot-timeout 1s --keep --yes'

describe('backups of a container from an OCI image', function () {
  this.timeout(60_000)
  let cluster: TestCluster
  let home: ConfigFolder
  let brokenSsh: FakeSsh
  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.2'})
    home = new ConfigFolder()
    brokenSsh = fakeSsh()
    brokenSsh.fail('Permission denied (publickey).')
    // Otherwise a backup test would depend on the time of day.
    const jobs = cluster.simulator.world.store.of('backupJobs')
    for (const id of jobs.keys()) jobs.delete(id)
  })
  afterEach(async () => {
    sinon.restore()
    await cluster.stop()
    home.remove()
    brokenSsh.remove()
  })

  const guests = () => cluster.simulator.world.store.of('guests')
  const config = (vmid: number) => guests().get(vmid)!.config

  /** Runs a command, and checks that it does not print the password. */
  async function run(line: string, env: Readonly<Record<string, string>> = {}, exitCode = 0) {
    const outcome = await cluster.run(['proxmox', ...line.split(' ')], {configDir: home.path, cwd: home.path, env})
    const output = outcome.stdout + outcome.stderr
    expect(outcome.exitCode, `${line}\n${output}`).to.equal(exitCode)
    expect(output, line).not.to.contain(PASSWORD)
    return {...outcome, output}
  }

  async function backUp(lxc: string[][], env = ENV): Promise<string> {
    guests().update(200, {config: {...config(200), entrypoint: '/entrypoint.sh', env, lxc: lxc as never}})
    return (await run('backup run 200 --storage nas --json')).json().volume
  }

  for (const [route, line, vmid] of [
    ['a restore in place', IN_PLACE, 200],
    ['a restore as a new guest', 'backup restore 200 --as copy --vmid 555', 555],
    ['a backup test', TEST, 900_000],
  ] as const) {
    it(`${route} keeps the variables, the user and the working directory`, async () => {
      await backUp(INIT)
      await run(`${line} --dry-run --json`)
      const {output} = await run(`${line} --json`)
      expect(output).not.to.match(/differences|lxc\.|skipping/)
      expect(config(vmid)).to.deep.include({env: ENV, lxc: INIT})
    })

    it(`${route} without SSH keeps the variables, and names the missing options`, async () => {
      await backUp(INIT)
      const {output} = await run(`${line} --json`, brokenSsh.env)
      expect(output).to.contain('lacks lxc.init.uid, lxc.init.gid')
      expect(config(vmid)).to.include({env: ENV}).and.not.have.property('lxc')
    })
  }

  it('an upload keeps the harmless options, and brings no others along', async () => {
    const volume = await backUp([...RISKY, ...INIT])
    await cluster.run(['api', 'put', `/nodes/pve1/storage/nas/content/${volume}`, '-d', `notes=${withUploadMark('')}`])
    await run(`backup restore ${volume} --as copy --vmid 555 --yes`)
    expect(config(555)).to.deep.include({env: ENV, lxc: INIT})
    const {output} = await run(`backup restore ${volume} --as other`, ROOT_LOGIN, 2)
    expect(output).to.contain(': lxc.environment, lxc.hook.pre-start, lxc.init.cmd. Trust it')
  })

  it('a backup test as root@pam removes only the risky options', async () => {
    await backUp([...RISKY, ...INIT])
    await run(TEST, ROOT_LOGIN)
    expect(config(900_000)).to.deep.include({env: ENV, lxc: INIT})
  })

  it('a harmless option cannot hide another one behind a carriage return', async () => {
    await backUp([['lxc.init.cwd', '/\rlxc.hook.pre-start = /bin/evil']])
    expect((await run(IN_PLACE, ROOT_LOGIN, 8)).output).to.contain('carriage return')
  })

  for (const [lxc, result] of [
    [INIT, 'unconfirmed'],
    [[HALT], 'failed'],
  ] as const) {
    it(`a test guest that lacks ${lxc[0]![0]} and does not boot is ${result}`, async () => {
      await cluster.simulator.faults.add({kind: 'boot-hang', vmid: 200})
      await backUp([...lxc])
      const tested = await cluster.run(`${TEST} --json`.split(' '), {configDir: home.path, env: brokenSsh.env})
      expect(tested.json().results[0].result).to.equal(result)
    })
  }

  it('variables that the server has dropped are named, unless the login could not see them', async () => {
    await run('backup run 200 --storage nas')
    const saved = (await run('backup config 200 -o table')).stdout
    sinon
      .stub(BackupRepository.prototype, 'config')
      .returns(okAsync(`${saved}\nlxc.environment.runtime: A=${PASSWORD}\n`))
    expect((await run(`${IN_PLACE} --json`)).json().differences).to.deep.equal([{key: 'env', saved: 'A'}])

    const permissions = sinon.stub(AccessRepository.prototype, 'permissions').callThrough()
    permissions.withArgs('/vms/555').returns(okAsync({}))
    expect((await run('backup restore 200 --as copy --vmid 555 --json')).json()).not.to.have.property('differences')
  })

  it('a restore refuses to replace the variables', async () => {
    await backUp(INIT)
    await run(`${IN_PLACE} --set env=A=${PASSWORD} --dry-run --json`, {}, 2)
  })

  it('a password survives export, apply, backup, test and restore, and is never shown', async () => {
    guests().update(100, {config: {...config(100), name: 'old-db'}})
    await cluster.simulator.advance(60)
    const create = 'lxc create db --oci postgres:17 --env POSTGRES_PASSWORD --storage local-lvm --json'
    const {vmid} = (await run(create, {POSTGRES_PASSWORD: PASSWORD})).json()
    const {entrypoint, env, lxc} = config(vmid)
    expect(env).to.contain(`POSTGRES_PASSWORD=${PASSWORD}`).and.to.contain('PATH=')

    await run('export --to cluster')
    const entries = fs.readdirSync(path.join(home.path, 'cluster'), {recursive: true, withFileTypes: true})
    const files = entries.filter((entry) => entry.isFile()).map(({name, parentPath}) => path.join(parentPath, name))
    const exported = files.map((file) => fs.readFileSync(file, 'utf8')).join('\n')
    expect(exported).to.contain(entrypoint).and.not.to.contain(PASSWORD)

    await run('lxc set db memory=768')
    await run('apply -f cluster --yes')
    await run('diff -f cluster')

    await run('backup run db --storage nas')
    const tested = await run('backup test db --boot-timeout 1s --yes --json')
    expect(tested.json().results[0]).to.deep.include({result: 'booted', warnings: []})

    await run('lxc delete db --force --yes')
    expect((await run(`backup restore ${vmid} --vmid ${vmid} -o table`)).output).not.to.contain('not restored')
    expect(config(vmid)).to.deep.include({entrypoint, env, lxc})
  })
})
