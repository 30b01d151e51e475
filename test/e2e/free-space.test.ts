import {expect} from 'chai'

import {startCluster, type TestCluster} from '../helpers/cluster.js'
import {stepsOn} from '../helpers/guest-steps.js'

/** The demo's thin storage has 800 GiB on each node; its biggest VM there, db, has a disk of 64 GiB. */
describe('free space for new guests', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  const {done, refused, run} = stepsOn(() => cluster)
  const appliance = 'debian-12-standard'

  for (const [what, argv] of [
    ['an empty VM', ['vm', 'create', 'big', '--empty', '--disk', 'local-lvm:900GiB']],
    ['a VM on a certain node', ['vm', 'create', 'big', '--empty', '--disk', 'local-lvm:900GiB', '--node', 'pve1']],
    ['a clone that grows', ['vm', 'create', 'big', 'debian-12', '--disk-size', '900GiB']],
    ['a clone with another disk', ['vm', 'create', 'big', 'debian-12', '--disk', '900GiB']],
    ['a container', ['lxc', 'create', 'big', appliance, '--storage', 'local-lvm', '--disk-size', '900GiB']],
    ['several that fit one by one', ['vm', 'create', 'big', '--empty', '--disk', 'nas:2TiB', '--count', '2']],
  ] as const) {
    it(`free space is checked before anything is created: ${what}`, async () => {
      for (const dryRun of [[], ['--dry-run']]) {
        const error = await refused(8, ...argv, ...dryRun)
        expect(error.code).to.equal('no-capacity')
        expect(error.message).to.match(/storage "(?:local-lvm|nas)" has .* free/)
        expect(error.hint).to.contain('--overcommit')
        expect(error.details.reason).to.equal('storage-full')
      }

      await done(...argv, '--dry-run', '--overcommit')
    })
  }

  it('free space is checked before a guest is cloned', async () => {
    const storages = cluster.simulator.world.store.of('storages')
    const before = storages.get('local-lvm')!
    storages.put('local-lvm', {...before, totalBytes: 60 * 2 ** 30})
    await refused(8, 'vm', 'clone', 'db', 'copy', '--dry-run')
    await refused(8, 'vm', 'clone', 'db', 'copy')
    await done('vm', 'clone', 'db', 'copy', '--dry-run', '--overcommit')
    await done('vm', 'clone', 'db', 'copy', '--storage', 'nas', '--dry-run')
    await done('lxc', 'clone', 'playground', 'copy', '--dry-run')
    // A linked clone takes none.
    expect((await run('vm', 'create', 'thin', 'debian-12', '--linked', '--dry-run')).exitCode).to.equal(0)
    storages.put('local-lvm', before)
  })
})
