import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {shellWord} from '../../../src/domain/text/shell-words.js'
import {AccessRepository} from '../../../src/repositories/access/access.js'
import {BackupRepository} from '../../../src/repositories/storage/backups.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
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
  const homelab = useHomelab({cluster: {pveVersion: '9.2'}})
  let brokenSsh: FakeSsh
  beforeEach(() => {
    brokenSsh = fakeSsh()
    brokenSsh.fail('Permission denied (publickey).')
    // Otherwise a backup test would depend on the time of day.
    const jobs = homelab.cluster.simulator.world.store.of('backupJobs')
    for (const id of jobs.keys()) jobs.delete(id)
  })
  afterEach(() => {
    sinon.restore()
    brokenSsh.remove()
  })

  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const config = (vmid: number) => guests().get(vmid)!.config

  /** Runs a command, and checks that it does not print the password. */
  async function runWithoutLeak(line: string, options?: CommandOptions) {
    const outcome = await homelab.run(line, options)
    expect(outcome.output, line).not.to.contain(PASSWORD)
    return outcome
  }

  async function backUp(lxc: string[][], env = ENV): Promise<string> {
    guests().update(200, {config: {...config(200), entrypoint: '/entrypoint.sh', env, lxc: lxc as never}})
    return (await runWithoutLeak('backup run 200 --storage nas --json')).json().volume
  }

  for (const [route, line, vmid] of [
    ['a restore in place', IN_PLACE, 200],
    ['a restore as a new guest', 'backup restore 200 --as copy --vmid 555', 555],
    ['a backup test', TEST, 900_000],
  ] as const) {
    it(`${route} keeps the variables, the user and the working directory`, async () => {
      await backUp(INIT)
      await runWithoutLeak(`${line} --dry-run --json`)
      const {output} = await runWithoutLeak(`${line} --json`)
      expect(output).not.to.match(/differences|lxc\.|skipping/)
      expect(config(vmid)).to.deep.include({env: ENV, lxc: INIT})
    })
  }

  for (const line of [IN_PLACE, 'backup restore 200 --as copy --vmid 555']) {
    it(`${line} without SSH is refused, because the program would run as root`, async () => {
      await backUp(INIT)
      expect((await runWithoutLeak(line, {env: brokenSsh.env, exitCode: 4})).output).to.contain('lxc.init.uid')
      expect(config(200)).to.deep.include({lxc: INIT})
      expect(guests().get(555)).to.equal(undefined)
    })
  }

  it('a backup test without SSH keeps the variables, and names the missing options', async () => {
    await backUp(INIT)
    const {output} = await runWithoutLeak(`${TEST} --json`, {env: brokenSsh.env})
    expect(output).to.contain('lacks lxc.init.uid, lxc.init.gid')
    expect(config(900_000)).to.include({env: ENV}).and.not.have.property('lxc')
  })

  it('a recovery without SSH leaves the container to its next run, which restores it whole', async () => {
    await backUp(INIT)
    await homelab.run('lxc delete 200 --force --yes')
    const recover = 'autopilot recover --storage nas --yes'
    const {output} = await runWithoutLeak(recover, {env: brokenSsh.env, exitCode: 8})
    expect(output).to.contain('lxc.init.cwd')
    expect(guests().get(200)).to.equal(undefined)

    await runWithoutLeak(recover)
    expect(config(200)).to.deep.include({lxc: INIT})
  })

  it('an upload keeps the harmless options, and brings no others along', async () => {
    const volume = await backUp([...RISKY, ...INIT])
    await homelab.run(`api put /nodes/pve1/storage/nas/content/${volume} -d notes=${shellWord(withUploadMark(''))}`)
    await runWithoutLeak(`backup restore ${volume} --as copy --vmid 555 --yes`)
    expect(config(555)).to.deep.include({env: ENV, lxc: INIT})
    const {output} = await runWithoutLeak(`backup restore ${volume} --as other`, {env: ROOT_LOGIN, exitCode: 2})
    expect(output).to.contain(': lxc.environment, lxc.hook.pre-start, lxc.init.cmd. Trust it')
  })

  it('a backup test as root@pam removes only the risky options', async () => {
    await backUp([...RISKY, ...INIT])
    await runWithoutLeak(TEST, {env: ROOT_LOGIN})
    expect(config(900_000)).to.deep.include({env: ENV, lxc: INIT})
  })

  it('a harmless option cannot hide another one behind a carriage return', async () => {
    await backUp([['lxc.init.cwd', '/\rlxc.hook.pre-start = /bin/evil']])
    expect((await runWithoutLeak(IN_PLACE, {env: ROOT_LOGIN, exitCode: 8})).output).to.contain('carriage return')
  })

  for (const [lxc, result, exitCode] of [
    [INIT, 'unconfirmed', 9],
    [[HALT], 'failed', 10],
  ] as const) {
    it(`a test guest that lacks ${lxc[0]![0]} and does not boot is ${result}`, async () => {
      await homelab.cluster.simulator.faults.add({kind: 'boot-hang', vmid: 200})
      await backUp([...lxc])
      const tested = await homelab.json(TEST, {env: brokenSsh.env, exitCode})
      expect(tested.results[0].result).to.equal(result)
    })
  }

  it('variables that the server has dropped are named, unless the login could not see them', async () => {
    await runWithoutLeak('backup run 200 --storage nas')
    const saved = (await runWithoutLeak('backup config 200 -o table')).stdout
    sinon
      .stub(BackupRepository.prototype, 'config')
      .returns(okAsync(`${saved}\nlxc.environment.runtime: A=${PASSWORD}\n`))
    expect((await runWithoutLeak(`${IN_PLACE} --json`)).json().differences).to.deep.equal([{key: 'env', saved: 'A'}])

    const permissions = sinon.stub(AccessRepository.prototype, 'permissions').callThrough()
    permissions.withArgs('/vms/555').returns(okAsync({}))
    expect((await runWithoutLeak('backup restore 200 --as copy --vmid 555 --json')).json()).not.to.have.property(
      'differences',
    )
  })

  it('a restore refuses to replace the variables', async () => {
    await backUp(INIT)
    await runWithoutLeak(`${IN_PLACE} --set env=A=${PASSWORD} --dry-run --json`, {exitCode: 2})
  })

  it('a password survives export, apply, backup, test and restore, and is never shown', async () => {
    guests().update(100, {config: {...config(100), name: 'old-db'}})
    await homelab.cluster.simulator.advance(60)
    const create = 'lxc create db --oci postgres:17 --env POSTGRES_PASSWORD --storage local-lvm --json'
    const {vmid} = (await runWithoutLeak(create, {env: {POSTGRES_PASSWORD: PASSWORD}})).json()
    const {entrypoint, env, lxc} = config(vmid)
    expect(env).to.contain(`POSTGRES_PASSWORD=${PASSWORD}`).and.to.contain('PATH=')

    await runWithoutLeak('export --to cluster')
    const entries = fs.readdirSync(path.join(homelab.folder.path, 'cluster'), {recursive: true, withFileTypes: true})
    const files = entries.filter((entry) => entry.isFile()).map(({name, parentPath}) => path.join(parentPath, name))
    const exported = files.map((file) => fs.readFileSync(file, 'utf8')).join('\n')
    expect(exported).to.contain(entrypoint).and.not.to.contain(PASSWORD)

    await runWithoutLeak('lxc set db memory=768')
    await runWithoutLeak('apply -f cluster --yes')
    await runWithoutLeak('diff -f cluster')

    await runWithoutLeak('backup run db --storage nas')
    const tested = await runWithoutLeak('backup test db --boot-timeout 1s --yes --json')
    expect(tested.json().results[0]).to.deep.include({result: 'booted', warnings: []})

    await runWithoutLeak('lxc delete db --force --yes')
    expect((await runWithoutLeak(`backup restore ${vmid} --vmid ${vmid} -o table`)).output).not.to.contain(
      'not restored',
    )
    expect(config(vmid)).to.deep.include({entrypoint, env, lxc})
  })
})
