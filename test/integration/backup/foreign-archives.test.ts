import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import sinon from 'sinon'
import {withUploadMark} from '../../../src/domain/backup/upload-mark.js'
import {shellWord} from '../../../src/domain/text/shell-words.js'
import {BackupRepository} from '../../../src/repositories/storage/backups.js'
import type {GuestConfig} from '../../../src/simulator/kernel/state.js'
import {useHomelab} from '../../helpers/fixture.js'

describe('a backup with settings that reach into the node', () => {
  const homelab = useHomelab()
  afterEach(() => sinon.restore())

  async function backUp(vmid: number, config: GuestConfig): Promise<string> {
    const guests = homelab.cluster.simulator.world.store.of('guests')
    guests.update(vmid, {config: {...guests.get(vmid)!.config, ...config}})
    return (await homelab.json(`backup run ${vmid} --storage nas`)).volume
  }

  async function upload(vmid: number, config: GuestConfig): Promise<string> {
    const volume = await backUp(vmid, config)
    await homelab.run(`api put /nodes/pve1/storage/nas/content/${volume} -d notes=${shellWord(withUploadMark(''))}`)
    return volume
  }

  it('the plan names the settings of an own backup, and the restore does not ask', async () => {
    const line = `backup restore ${await backUp(100, {args: '-S'})} --as copy`
    expect((await homelab.run(`${line} --dry-run`)).output).to.contain('args: -S')
    await homelab.run(line)
  })

  it('the settings of an upload need --yes', async () => {
    const line = `backup restore ${await upload(100, {args: '-S'})} --as copy --keep-mounts`
    expect((await homelab.run(line, {exitCode: 2})).output).to.contain('args')
    await homelab.run('vm show copy', {exitCode: 5})
    expect((await homelab.run(`${line} --yes`)).output).to.contain('args')
  })

  it('an upload cannot hide settings in lines that the plan does not read', async () => {
    await homelab.run('snapshot create db before')
    const line = `backup restore ${await upload(100, {})} --as copy --dry-run`
    await homelab.run(line)
    const config = sinon.stub(BackupRepository.prototype, 'config')
    for (const hidden of ['[PENDING]\nargs: -S', '[ ]\nargs: -S', 'lxc.hook.start = /bin/evil']) {
      config.returns(okAsync(`name: db\n${hidden}\n`))
      expect((await homelab.run(line, {exitCode: 8})).output).to.contain('cannot be checked')
    }
  })

  it('an upload without risky settings needs --yes too', async () => {
    const line = `backup restore ${await upload(100, {})} --as copy`
    expect((await homelab.run(line, {exitCode: 2})).output).to.contain('take over the node. Trust it')
    await homelab.run(`${line} --yes`)
  })

  it('the question and the preview name a disk of the node and the volume of another guest', async () => {
    const line = `backup restore ${await upload(100, {})} --as copy`
    const text = 'scsi6: local-lvm:vm-101-disk-0\nscsi7: cache=none,file=/dev/sda\n'
    sinon.stub(BackupRepository.prototype, 'config').returns(okAsync(text))
    const {error} = await homelab.json(line, {exitCode: 2})
    const preview = await homelab.run(`${line} --dry-run`)
    for (const output of [error.message, preview.output]) {
      expect(output).to.match(/access to pve\d: scsi7/)
      expect(output).to.contain('lacks scsi6 (local-lvm:vm-101-disk-0), scsi7 (/dev/sda)')
    }
  })

  it('--keep-mounts does not accept the raw options of an uploaded container', async () => {
    const volume = await upload(200, {features: 'nesting=1', lxc: [['lxc.hook.pre-start', '/bin/evil']] as never})
    await homelab.run('lxc delete 200 --force --yes')
    const line = `backup restore ${volume} --keep-mounts`
    expect((await homelab.run(line, {exitCode: 2})).output).to.match(/access to pve\d: lxc.hook.pre-start/)
    await homelab.run(`${line} --yes`)
  })
})
