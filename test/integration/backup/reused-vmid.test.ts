import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {OTHER_CONTAINER} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const UNREADABLE = {status: 500, reason: 'cannot extract the configuration', contentType: '', body: ''}

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`the newest backup of a guest whose VMID another guest had, on ${pveVersion}`, () => {
    let cluster: TestCluster
    const {config, done, refused} = stepsOn(() => cluster)

    beforeEach(async () => {
      cluster = await startCluster({pveVersion})
    })
    afterEach(() => cluster.stop())

    async function backUp(name: string): Promise<string> {
      await cluster.simulator.advance(60)
      return (await done('backup', 'run', name, '--storage', 'nas')).volume
    }

    async function backUpOtherProxy(): Promise<string> {
      const guests = cluster.simulator.world.store.of('guests')
      const own = config(201)
      guests.update(201, {config: {...own, ...OTHER_CONTAINER}})
      const volume = await backUp('proxy')
      guests.update(201, {config: own})
      return volume
    }

    it("a new VM has no last backup, and the deleted VM's backup is only restored if it is named", async () => {
      const volume = await backUp('scratch')
      await done('vm', 'delete', 'scratch', '--yes')
      await cluster.simulator.advance(60)
      await done('vm', 'create', 'fresh', '--empty', '--vmid', '103')

      const shown = await done('vm', 'show', 'fresh')
      expect(shown).to.include({hasBackups: false}).and.not.have.property('lastBackup')
      for (const name of ['fresh', '103', 'fresh@latest', 'fresh@oldest']) {
        const error = await refused(EXIT_CODES.conflict, 'backup', 'restore', name, '--as', 'copy')
        expect(error.hint).to.contain(`backup restore ${volume} --as`)
      }

      expect((await done('backup', 'list', 'fresh'))[0]).to.include({volume})
      await done('backup', 'restore', 'scratch', '--as', 'copy', '--dry-run')
      await done('backup', 'restore', volume, '--as', 'copy', '--dry-run')
    })

    it("another guest's backup can be restored by its date, with a warning", async () => {
      const restoreLast = async () => {
        const [{createdAt}] = await done('backup', 'list', 'proxy')
        return cluster.run(['proxmox', 'backup', 'restore', `proxy@${createdAt}`, '--as', 'copy', '--dry-run'])
      }

      await backUp('proxy')
      expect((await restoreLast()).stderr).not.to.contain('another guest')
      const other = await backUpOtherProxy()
      const {exitCode, stderr} = await restoreLast()
      expect(exitCode, stderr).to.equal(0)
      expect(stderr).to.contain(`${other} seems to be of another guest`)
    })

    it('a guest with only foreign backups is pointed to an earlier guest with its name', async () => {
      await done('vm', 'create', 'fresh', '--empty', '--vmid', '300')
      const earlier = await backUp('fresh')
      const foreign = await backUp('scratch')
      await done('vm', 'delete', 'scratch', 'fresh', '--yes')
      await cluster.simulator.advance(60)
      await done('vm', 'create', 'fresh', '--empty', '--vmid', '103')

      const {hint} = await refused(EXIT_CODES.conflict, 'backup', 'restore', 'fresh', '--as', 'copy')
      expect(hint).to.contain(`backup restore ${foreign} --as`).and.contain(`VMID 300. Its newest backup: ${earlier}`)
    })

    it("a container's own backup is chosen over a newer one of another container, with a warning", async () => {
      const own = await backUp('proxy')
      const other = await backUpOtherProxy()

      expect((await done('lxc', 'show', 'proxy')).lastBackup)
        .to.include({volume: own})
        .and.not.have.property('unverified')
      const {stderr, stdout} = await cluster.run(['proxmox', 'backup', 'show', 'proxy'])
      expect(stdout).to.contain(own)
      expect(stderr).to.contain(other)
    })

    it('the newest backup of a guest on an offline node is chosen with a warning', async () => {
      await done('vm', 'create', 'far', '--vmid', '300', '--empty', '--disk', 'nas:1GiB', '--node', 'pve2')
      const volume = await backUp('far')
      await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
      await cluster.simulator.advance(120)
      cluster.requests.length = 0

      const {stderr, stdout} = await cluster.run(['proxmox', 'backup', 'show', '300'])
      expect(stdout).to.contain(volume)
      expect(stderr).to.contain('cannot check')
      expect(cluster.requests.filter(({path}) => path.startsWith('/nodes/pve2/'))).to.deep.equal([])
    })

    it('a backup whose configuration cannot be read is not skipped', async () => {
      await backUp('proxy')
      const volume = await backUp('proxy')
      cluster.intercept = (_request, query) =>
        decodeURIComponent(query).includes(volume) ? {answer: UNREADABLE} : undefined

      expect((await done('lxc', 'show', 'proxy')).lastBackup).to.include({volume, unverified: true})
      expect((await cluster.run(['proxmox', 'lxc', 'show', 'proxy'])).stdout).to.contain('may be of another guest')
      expect((await cluster.run(['proxmox', 'backup', 'protect', 'proxy'])).stderr).to.contain(
        `cannot check that ${volume}`,
      )
    })
  })
}
