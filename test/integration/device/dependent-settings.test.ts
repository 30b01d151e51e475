import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder} from '../../helpers/resources/resources.js'

describe('settings of a VM that depend on others', () => {
  let cluster: TestCluster
  let folder: ResourceFolder
  const {config, refused} = stepsOn(() => cluster)

  beforeEach(async () => {
    cluster = await startCluster()
    folder = new ResourceFolder(cluster)
  })
  afterEach(async () => {
    folder.remove()
    await cluster.stop()
  })

  /** Returns the output of a command that must succeed. */
  async function outputOf(running: ReturnType<ResourceFolder['run']>): Promise<string> {
    const {exitCode, stderr, stdout} = await running
    expect(exitCode, stdout + stderr).to.equal(0)
    return stdout + stderr
  }

  const vm = (command: string) => outputOf(folder.run(['proxmox', 'vm', ...command.split(' ')]))
  const apply = (document: object) =>
    outputOf(folder.write('vm.yaml', JSON.stringify({kind: 'vm', ...document})).apply())

  describe('balloon and vcpus', () => {
    beforeEach(() => vm('create base debian-12 --vmid 300 --memory 2GiB --balloon 2GiB --cores 2 --set vcpus=1'))

    function expectFollowed(vmid: number, output: string): void {
      expect([config(vmid)['balloon'], config(vmid)['vcpus']].map(Number)).to.deep.equal([1024, 4])
      expect(output).to.contain('balloon').and.contain('vcpus')
    }

    it('follow in vm set', async () => {
      expectFollowed(300, await vm('set base --memory 1GiB --cores 4'))
    })

    it('follow in a clone, which refuses too large a balloon before the copy', async () => {
      await vm('template base --yes')
      expectFollowed(301, await vm('create small base --vmid 301 --memory 1GiB --cores 4'))
      expectFollowed(302, await apply({name: 'filed', vmid: 302, template: 'base', memory: '1GiB', cores: 4}))
      await refused(2, 'vm', 'create', 'large', 'base', '--balloon', '4GiB')
    })

    it('follow in apply, but only a change', async () => {
      await apply({name: 'base', memory: '2GiB', cores: 2})
      expect(Number(config(300)['vcpus'])).to.equal(1)
      expectFollowed(300, await apply({name: 'base', memory: '1GiB', cores: 4}))
    })
  })

  describe('the boot order', () => {
    const EMPTY = '--empty --node pve1 --storage local-lvm'
    const VOLUME = 'local-lvm:vm-300-disk-0'
    beforeEach(async () => {
      await vm(`create pc ${EMPTY} --vmid 300`)
      await vm('disk detach pc scsi0')
    })

    function expectFirst(vmid: number, output: string): void {
      expect(config(vmid)['boot']).to.equal('order=sata0;net0')
      expect(output).to.contain('boot')
    }

    it('gets an attached disk', async () => expectFirst(300, await vm('disk attach pc unused0 --bus sata')))

    it('gets an attached disk if the detached one was its only entry', async () => {
      await vm('create cloud debian-12 --vmid 301')
      await vm('disk detach cloud scsi0')
      await vm('disk attach cloud unused0 --bus sata')
      expect(config(301)['boot']).to.equal('order=sata0')
    })

    it('gets a disk from vm set', async () => expectFirst(300, await vm(`set pc sata0=${VOLUME}`)))

    it('gets a disk from apply', async () => {
      expectFirst(300, await apply({name: 'pc', disks: {sata0: {storage: 'local-lvm', size: '4GiB'}}}))
    })

    it('gets an imported disk', async () => {
      await vm(`create other ${EMPTY} --vmid 301 --disk none`)
      expectFirst(301, await vm(`disk import other ${VOLUME} --storage local-lvm --slot sata0`))
    })

    it('gets a reassigned disk', async () => {
      await vm(`create other ${EMPTY} --vmid 301 --disk none`)
      expectFirst(301, await vm('disk reassign pc unused0 other --slot sata0 --yes'))
    })

    it('is left to the user by reassign --no-wait', async () => {
      await vm(`create other ${EMPTY} --vmid 301 --disk none`)
      const output = await vm('disk reassign pc unused0 other --slot sata0 --yes --no-wait')
      expect(output).to.contain("vm set 301 'boot=order=sata0;net0'")
    })

    it('of a new VM has a disk from --set, unless --set gives the order too', async () => {
      await vm(`create raw ${EMPTY} --vmid 301 --disk none --set sata0=local-lvm:4`)
      expect(config(301)['boot']).to.equal('order=sata0;net0')
      await vm(`create given ${EMPTY} --vmid 302 --set boot=order=net0`)
      expect(config(302)['boot']).to.equal('order=net0')
    })
  })
})
