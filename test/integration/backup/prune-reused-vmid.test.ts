import {expect} from 'chai'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {OTHER_CONTAINER, OTHER_VM} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('pruning the backups of guests that share a VMID', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const {done} = stepsOn(() => cluster)
  const backUp = async (name: string): Promise<string> => {
    await cluster.simulator.advance(3600)
    return (await done('backup', 'run', name, '--storage', 'nas')).volume
  }

  it('keeps the last backups of a deleted VM and of the VM that got its VMID', async () => {
    await backUp('scratch')
    const photos = await backUp('scratch')
    await done('vm', 'delete', 'scratch', '--yes')
    await cluster.simulator.advance(3600)
    await done('vm', 'create', 'later', '--empty', '--disk', 'nas:1GiB', '--vmid', '103')
    await backUp('later')
    const newest = await backUp('later')
    const argv = ['backup', 'prune', '--all', '--storage', 'nas', '--keep-last', '1']
    const [plan] = (await done(...argv, '--dry-run')).results
    expect(plan.backups.map(({mark}: {mark: string}) => mark)).to.deep.equal(['keep', 'remove', 'keep', 'remove'])
    await done(...argv, '--yes')
    const left = await done('backup', 'list', '--storage', 'nas')
    expect(left.map(({volume}: {volume: string}) => volume)).to.deep.equal([newest, photos])
  })

  for (const [name, vmid, identity] of [
    ['db', 100, OTHER_VM],
    ['proxy', 201, OTHER_CONTAINER],
  ] as const) {
    it(`neither deletes nor counts the backups that another server made of its own ${name}`, async () => {
      const guests = cluster.simulator.world.store.of('guests')
      const {config} = guests.get(vmid)!
      const backUpOnOtherServer = async (): Promise<string> => {
        guests.update(vmid, {config: {...config, ...identity}})
        const volume = await backUp(name)
        guests.update(vmid, {config})
        return volume
      }

      const olderForeign = await backUpOnOtherServer()
      await backUp(name)
      const own = await backUp(name)
      const newerForeign = await backUpOnOtherServer()
      await done('backup', 'prune', name, '--storage', 'nas', '--keep-last', '1', '--yes')
      const left = await done('backup', 'list', name, '--storage', 'nas')
      expect(left.map(({volume}: {volume: string}) => volume)).to.deep.equal([newerForeign, own, olderForeign])
    })
  }
})
