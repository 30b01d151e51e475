import {expect} from 'chai'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {ovfDescriptor} from '../../helpers/guests/ova.js'
import {type ApiWorld, openApiWorld} from '../../helpers/proxmox/api-world.js'

const HOST = {storage: 'esx', type: 'esxi', server: '192.0.2.30', username: 'root', 'skip-cert-verification': 1}
const LOGIN = {...HOST, password: 'demo-esxi-password'}
const FOLDER = 'ha-datacenter/datastore1'

describe('the simulated importer', () => {
  let api: ApiWorld

  beforeEach(() => {
    api = openApiWorld('demo')
  })

  afterEach(() => api.close())

  const metadata = (storage: string, volume: string) =>
    api.call('GET', `/nodes/pve1/storage/${storage}/import-metadata`, {volume})

  function addAppliance(format: 'ova' | 'ovf'): void {
    const file = {volid: `local:import/a.${format}`, storage: 'local', node: 'pve1', content: 'import', format}
    const inside = {descriptor: ovfDescriptor()}
    api.world.store.of('volumes').put(volumeKey(file), {...file, size: 4096, used: 4096, ctime: 0, inside})
  }

  it('an ESXi storage needs a working login, and becomes inactive with a wrong password', async () => {
    expect(await api.failure('POST', '/storage', HOST)).to.contain('missing password')
    expect(await api.failure('POST', '/storage', {...HOST, password: 'wrong'})).to.contain('incorrect username')
    await api.call('POST', '/storage', LOGIN)
    await api.call('PUT', '/storage/esx', {port: 443})
    expect(await api.call('GET', '/nodes/pve2/storage/esx/content')).to.have.length(4)
    expect(await api.call('GET', '/storage/esx')).not.to.have.property('password')
    await api.call('PUT', '/storage/esx', {password: 'wrong'})
    expect(await api.call('GET', '/nodes/pve2/storage/esx/status')).to.include({active: 0})
  })

  it('the ESXi importer drops a disk on an unknown datastore without a warning', async () => {
    await api.call('POST', '/storage', LOGIN)
    const {disks, warnings} = await metadata('esx', `${FOLDER}/router/router.vmx`)
    expect(disks).to.deep.equal({scsi0: {volid: `esx:${FOLDER}/router/router.vmdk`, size: 8 * 2 ** 30}})
    expect(warnings).to.deep.equal([
      {type: 'nvme-unsupported', key: 'nvme0:0', value: 'router.vmdk'},
      {type: 'serial-port-socket-only', key: 'serial0'},
    ])
  })

  it('live-restore starts an imported VM, and the disk of a running ESXi VM cannot be read', async () => {
    await api.call('POST', '/storage', LOGIN)
    const create = (vmid: number, name: string) =>
      api.task('POST', '/nodes/pve1/qemu', {
        vmid,
        scsi0: `local-lvm:0,import-from=esx:${FOLDER}/${name}/${name}.vmdk`,
        'live-restore': 1,
      })
    expect(await create(500, 'wiki')).to.equal('OK')
    expect(await api.call('GET', '/nodes/pve1/qemu/500/status/current')).to.include({status: 'running'})
    expect(await create(501, 'mail')).to.contain('Could not open')
    expect(api.world.store.of('guests').has(501)).to.equal(false)
  })

  it('a disk in an OVA file needs a file-based working storage for images', async () => {
    addAppliance('ova')
    const vm = {vmid: 500, scsi0: 'local-lvm:0,import-from=local:import/a.ova/disk-0.vmdk'}
    const through = (storage: string) => ({...vm, 'import-working-storage': storage})
    expect(await api.failure('POST', '/nodes/pve1/qemu', vm)).to.contain("working storage 'local' does not")
    expect(await api.failure('POST', '/nodes/pve1/qemu', through('local-lvm'))).to.contain('not file based')
    expect(await api.task('POST', '/nodes/pve1/qemu', through('nas'))).to.equal('OK')
  })

  it('the disks of an OVF file are next to it, and its NICs lose their MAC addresses', async () => {
    addAppliance('ovf')
    const {disks, net} = await metadata('local', 'import/a.ovf')
    expect(disks).to.deep.equal({scsi0: {volid: 'local:import/disk-0.vmdk', size: 8 * 2 ** 30}, efidisk0: 1})
    expect(net).to.deep.equal({net0: {model: 'vmxnet3'}})
  })
})
