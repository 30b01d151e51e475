import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {BackupRepository} from '../../../src/repositories/storage/backups.js'
import type {GuestConfig} from '../../../src/simulator/kernel/state.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a backup with settings that reach into the node', () => {
  let cluster: TestCluster
  beforeEach(async () => (cluster = await startCluster()))
  afterEach(() => {
    sinon.restore()
    return cluster.stop()
  })

  async function run(exitCode: number, line: string, ...words: string[]): Promise<string> {
    const {stderr, stdout, ...outcome} = await cluster.run([...line.split(' '), ...words])
    expect(outcome.exitCode, stdout + stderr).to.equal(exitCode)
    return stdout + stderr
  }

  async function backUp(vmid: number, config: GuestConfig): Promise<string> {
    const guests = cluster.simulator.world.store.of('guests')
    guests.update(vmid, {config: {...guests.get(vmid)!.config, ...config}})
    return (await cluster.run(`backup run ${vmid} --storage nas --json`.split(' '))).json().volume
  }

  async function upload(vmid: number, config: GuestConfig): Promise<string> {
    const volume = await backUp(vmid, config)
    await run(0, `api put /nodes/pve1/storage/nas/content/${volume} -d`, `notes=${withUploadMark('')}`)
    return volume
  }

  it('the plan names the settings of an own backup, and the restore does not ask', async () => {
    const line = `backup restore ${await backUp(100, {args: '-S'})} --as copy`
    expect(await run(0, line, '--dry-run')).to.contain('args: -S')
    await run(0, line)
  })

  it('the settings of an upload need --yes', async () => {
    const line = `backup restore ${await upload(100, {args: '-S'})} --as copy --keep-mounts`
    expect(await run(2, line)).to.contain('args')
    await run(5, 'vm show copy')
    expect(await run(0, line, '--yes')).to.contain('args')
  })

  it('an upload cannot hide settings in lines that the plan does not read', async () => {
    await run(0, 'snapshot create db before')
    const line = `backup restore ${await upload(100, {})} --as copy --dry-run`
    await run(0, line)
    const config = sinon.stub(BackupRepository.prototype, 'config')
    for (const hidden of ['[PENDING]\nargs: -S', '[ ]\nargs: -S', 'lxc.hook.start = /bin/evil']) {
      config.returns(okAsync(`name: db\n${hidden}\n`))
      expect(await run(8, line)).to.contain('cannot be checked')
    }
  })

  it('an upload without risky settings needs --yes too', async () => {
    const line = `backup restore ${await upload(100, {})} --as copy`
    expect(await run(2, line)).to.contain('take over the node. Trust it')
    await run(0, line, '--yes')
  })

  it('the question and the preview name a disk of the node and the volume of another guest', async () => {
    const line = `backup restore ${await upload(100, {})} --as copy`
    const text = 'scsi6: local-lvm:vm-101-disk-0\nscsi7: cache=none,file=/dev/sda\n'
    sinon.stub(BackupRepository.prototype, 'config').returns(okAsync(text))
    const {error} = (await cluster.run(`${line} --json`.split(' '))).json()
    for (const output of [error.message, await run(0, line, '--dry-run')]) {
      expect(output).to.match(/access to pve\d: scsi7/)
      expect(output).to.contain('lacks scsi6 (local-lvm:vm-101-disk-0), scsi7 (/dev/sda)')
    }
  })

  it('--keep-mounts does not accept the raw options of an uploaded container', async () => {
    const volume = await upload(200, {features: 'nesting=1', lxc: [['lxc.hook.pre-start', '/bin/evil']] as never})
    await run(0, 'lxc delete 200 --force --yes')
    const line = `backup restore ${volume} --keep-mounts`
    expect(await run(2, line)).to.match(/access to pve\d: lxc.hook.pre-start/)
    await run(0, line, '--yes')
  })
})
