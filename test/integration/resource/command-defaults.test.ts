import {expect} from 'chai'
import type {ResourceReport} from '../../../src/services/resource/report.js'
import {useLab} from '../../helpers/resources/lab.js'

const JOB = {kind: 'backup-job', name: 'lab', all: true, storage: 'nas', schedule: '02:00'}
const CONTAINER = {kind: 'lxc', name: 'app', template: 'debian-12', node: 'pve1', storage: 'local-lvm'}

describe('the defaults and warnings of commands in resource files', () => {
  const {apply, describeAs, guest, homelab} = useLab()

  const job = (id: string) => homelab.json(`api get /cluster/backup/${id}`)
  async function warnings(): Promise<Record<string, string>> {
    const resources: ResourceReport[] = (await homelab.json('diff -f cluster', {exitCode: 1})).resources
    return Object.fromEntries(resources.map((report) => [report.id, (report.warnings ?? []).join()]))
  }

  it('a new backup job gets the defaults of job create, unless its file names the key', async () => {
    describeAs(JOB, {...JOB, name: 'own', compress: null, mode: 'stop', storage: undefined})
    await apply()
    expect(await job('lab')).to.include({compress: 'zstd', mode: 'snapshot', 'notes-template': '{{guestname}}'})
    expect(await job('own'))
      .to.include({mode: 'stop'})
      .and.not.to.have.any.keys('compress', 'notes-template')
  })

  it('an existing backup job gets no defaults, and neither does one that undo brings back', async () => {
    await homelab.run('api post /cluster/backup -d id=lab -d all=1 -d schedule=03:00')
    describeAs(JOB)
    await apply()
    await homelab.run('job delete lab --yes')
    await homelab.run('undo --yes')
    expect(await job('lab'))
      .to.include({schedule: '02:00'})
      .and.not.to.have.property('compress')
  })

  it('a backup job gets the warnings of job create, but counts the guests of the same plan', async () => {
    const ofPool = [
      {kind: 'pool', name: 'new'},
      {...JOB, name: 'pooled', all: undefined, pool: 'new'},
    ]
    describeAs({...JOB, storage: 'local-lvm'}, ...ofPool)
    expect((await warnings())['lab']).to.contain('does not hold backups')
    expect((await warnings())['pooled']).to.contain('includes no existing guest')
    describeAs({...CONTAINER, pool: 'new'}, ...ofPool)
    expect((await warnings())['pooled']).to.equal('')
  })

  it('a guest without a login is reported even if the plan creates its pool, bridge or template', async () => {
    const vm = {kind: 'vm', template: 'ubuntu-22.04', node: 'pve1'}
    const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl laptop'
    describeAs(
      {kind: 'pool', name: 'new'},
      {kind: 'interface', name: 'vmbr7', node: 'pve1', type: 'bridge', autostart: true},
      {...vm, name: 'pooled', pool: 'new'},
      {...vm, name: 'bridged', bridge: 'vmbr7'},
      {...vm, name: 'built', template: 'debian-13'},
      {...vm, name: 'keyed', bridge: 'vmbr7', cloudInit: {sshKeys: [key]}},
      {...CONTAINER, name: 'pooled-ct', pool: 'new'},
      {...CONTAINER, name: 'bridged-ct', bridge: 'vmbr7'},
      {...CONTAINER, name: 'keyed-ct', bridge: 'vmbr7', sshKeys: [key]},
      {kind: 'storage', name: 'local', content: ['backup', 'import', 'iso', 'vztmpl']},
    )
    const reported = Object.entries(await warnings()).filter(([, text]) => text.includes('no login is set'))
    expect(reported.map(([name]) => name)).to.have.members(['pooled', 'bridged', 'built', 'pooled-ct', 'bridged-ct'])
  })

  it('a new mount point is in backups as with --mount, or the plan says that it is not', async () => {
    const mounts = {
      mp0: {storage: 'local-lvm', size: 1, mp: '/a'},
      mp1: {storage: 'local-lvm', size: 1, mp: '/b', backup: false},
    }
    const exported = {...CONTAINER, name: 'exact', vmid: 700, mounts, options: {arch: 'amd64'}}
    describeAs({...CONTAINER, mounts: 'local-lvm:1,mp=/a'}, exported)
    expect((await warnings())['700'])
      .to.contain('backups will not include mp0')
      .and.not.contain('mp1')
    await apply()
    expect(guest('app')?.config['mp0']).to.contain('backup=1')
  })
})
