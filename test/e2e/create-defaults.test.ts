import {expect} from 'chai'

import {ContainerSourceService} from '../../src/services/create/container-source.js'
import {Inventory} from '../../src/services/lookup/inventory.js'
import {pveFor, startCluster, type TestCluster} from '../helpers/cluster.js'

const IMAGE = '--image ceph:base-9000-disk-0'

describe('usable new guests', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const run = async (line: string) => {
    const outcome = await cluster.run(['proxmox', ...line.split(' '), '--json'])
    expect(outcome.exitCode, outcome.stderr + outcome.stdout).to.equal(0)
    return outcome
  }
  const guests = () => cluster.simulator.world.store.of('guests')
  const configOf = (vmid: number) => guests().get(String(vmid))!.config

  for (const flag of ['--vlan ', '--net vmbr0,vlan=']) {
    it(`${flag}20 changes net0 of a cloned VM, and --if-not-exists compares it`, async () => {
      const line = `vm create cam ubuntu-22.04 --vmid 700 --if-not-exists ${flag}`
      await run(`${line}20`)
      expect(configOf(700)['net0']).to.contain('tag=20')
      expect(configOf(700)).not.to.have.property('net1')
      expect((await run(`${line}20`)).json()).not.to.have.property('differences')
      expect((await run(`${line}21`)).json().differences).to.have.length(1)
    })
  }

  it('the first --net changes net0 of a cloned container, and the second adds net1', async () => {
    await run('lxc create base debian-12 --vmid 700')
    await run('lxc template 700 --yes')
    await run('lxc create cam base --vmid 701 --net name=eth0,vlan=20 --net vlan=30')
    expect(configOf(701)['net0']).to.contain('tag=20').and.contain('ip=dhcp')
    expect(configOf(701)['net1']).to.contain('tag=30').and.contain('name=eth1')
    expect(configOf(701)).not.to.have.property('net2')
  })

  for (const [size, expected] of [
    ['2GiB', '32G'],
    ['40GiB', '40G'],
  ]) {
    it(`an image of ${size} gets a disk of ${expected}, without a warning about it`, async () => {
      await run(`vm create source --empty --vmid 700 --storage ceph --disk-size ${size}`)
      const {stderr} = await run('vm create web --vmid 701 --image ceph:vm-700-disk-0')
      expect(configOf(701)['scsi0']).to.contain(`size=${expected}`)
      expect(stderr).not.to.contain('cannot shrink')
    })
  }

  it('--image with --no-wait prints a command that grows the disk', async () => {
    const {upid, warnings} = (await run(`vm create web --vmid 700 ${IMAGE} --no-wait`)).json()
    await run(`task wait ${upid}`)
    await run(/vm disk resize .*/.exec(warnings.join('\n'))![0])
    expect(configOf(700)['scsi0']).to.contain('size=32G')
  })

  for (const [flag, enrolled] of [
    ['--os-type l26', 0],
    ['--os-type win10', 1],
    ['--secure-boot', 1],
  ]) {
    it(`UEFI with ${flag} sets pre-enrolled-keys=${enrolled}`, async () => {
      const {json} = await run(`vm create web --empty --firmware uefi ${flag} --dry-run`)
      expect(json().parameters.efidisk0).to.contain(`pre-enrolled-keys=${enrolled}`)
    })
  }

  it('lxc create downloads a missing template and says so, unless --no-download is given', async () => {
    const refused = await cluster.run('proxmox lxc create cache alpine-3.20 --no-download'.split(' '))
    expect(refused.exitCode).to.equal(5)
    const {json, stderr} = await run('lxc create cache alpine-3.20')
    expect(json().steps[0].step).to.equal('fetch')
    expect(stderr).to.contain('will be downloaded')
  })

  it('only --download fetches a template while a nameless container might be that template', async () => {
    const pve = pveFor(cluster)
    const resources = (await pve.repository(Inventory).resources())._unsafeUnwrap()
    const nameless = {vmid: 700, type: 'lxc', node: 'pve3', status: 'unknown', template: false, tags: []} as const
    const find = (download: 'auto' | true) =>
      pve
        .service(ContainerSourceService)
        .find({kind: 'appliance', name: 'alpine-3.20'}, {...resources, guests: [nameless]}, undefined, {download})
    expect((await find('auto'))._unsafeUnwrapErr().hint).to.contain('700 on pve3')
    expect((await find(true)).isOk()).to.equal(true)
  })
})
