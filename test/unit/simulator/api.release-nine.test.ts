import {expect} from 'chai'
import {type Answer, type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

/** What a stand-alone server with Proxmox VE 9.2.11 answered, where 8.4 answers something else. */
describe('a simulated Proxmox VE 9.2', () => {
  let api: ApiWorld
  beforeEach(async () => {
    api = openApiWorld('empty', {version: '9.2'})
    await api.task('POST', '/nodes/pve1/qemu', {vmid: 100, name: 'web', tags: 'a', scsi0: 'data:1', net0: 'virtio'})
  })
  afterEach(() => api.close())

  const keys = async (path: string, params = {}): Promise<readonly string[]> => {
    const data = (await api.call('GET', path, params)) as Answer
    return Object.keys(Array.isArray(data) ? Object.assign({}, ...data) : data)
  }

  it("deletes only a token's comment, and ends its expiry with 0", async () => {
    const path = '/access/users/root@pam/token/ci'
    await api.call('POST', path, {expire: 4_102_444_800})
    expect(await api.failure('PUT', path, {delete: 'expire'})).to.include("unknown option 'expire'")
    expect(await api.call('PUT', path, {expire: '0'})).to.include({expire: '0'})
  })

  it('shows networks where it showed zones', async () => {
    const all = (await api.call('GET', '/cluster/resources')) as readonly Answer[]
    expect(all.find(({type}) => type === 'network')).to.include({
      id: 'network/pve1/zone/localnetwork',
      network: 'localnetwork',
      'network-type': 'zone',
    })
    expect(await api.call('GET', '/cluster/resources', {type: 'sdn'})).to.deep.equal([])
  })

  it('says more about VMs and their migration', async () => {
    expect(await keys('/nodes/pve1/qemu'))
      .to.include('memhost')
      .and.not.include('diskread')
    await api.task('POST', '/nodes/pve1/qemu/100/status/start')
    const status = (await api.call('GET', '/nodes/pve1/qemu/100/status/current')) as Answer
    expect(status).to.include.keys('ballooninfo', 'diskread', 'pressurecpufull')
    expect(status.blockstat.scsi0).to.include.keys('zone_append_bytes')
    const precondition = (await api.call('GET', '/nodes/pve1/qemu/100/migrate')) as Answer
    expect(precondition).to.include({'has-dbus-vmstate': 1}).and.not.have.property('dependent-ha-resources')
    expect(precondition.local_disks[0]).to.include({is_cloudinit: 0})
  })

  it('has other HA rules and states', async () => {
    expect(await keys('/cluster/ha/status/current')).to.include.members(['armed-state', 'timestamp'])
    await api.call('POST', '/cluster/ha/resources', {sid: 'vm:100', state: 'stopped'})
    const alone = {rule: 'r1', type: 'resource-affinity', resources: 'vm:100', affinity: 'negative'}
    expect(await api.failure('POST', '/cluster/ha/rules', alone)).to.equal(
      "500 create ha rule failed: 400 Rule 'r1' is invalid.\nresources: rule is ineffective as there are less than two resources",
    )
  })

  it('has its own roles, storages, repositories and optional packages', async () => {
    expect(await keys('/access/roles/PVEVMUser')).to.include('VM.GuestAgent.FileRead')
    expect(await keys('/nodes/pve1/apt/repositories')).to.include('standard-repos')
    const {files} = (await api.call('GET', '/nodes/pve1/apt/repositories')) as Answer
    expect(files[0]).to.include({path: '/etc/apt/sources.list.d/pve-enterprise.sources', 'file-type': 'sources'})
    await api.call('POST', '/storage', {storage: 'ch', type: 'dir', path: '/srv/ch', 'snapshot-as-volume-chain': 1})
    expect(await api.failure('PUT', '/storage/ch', {'snapshot-as-volume-chain': 0})).to.equal(
      "500 update storage failed: can't change value of fixed parameter 'snapshot-as-volume-chain'",
    )
    expect(await api.failure('GET', '/nodes/pve1/query-oci-repo-tags', {reference: 'nginx'})).to.equal(
      "500 Install 'skopeo' to list tags from OCI registries.",
    )
  })
})
