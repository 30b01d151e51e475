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
})
