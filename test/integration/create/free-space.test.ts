import {expect} from 'chai'
import type {StorageRecord} from '../../../src/simulator/kernel/state.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** The demo's thin storage has 800 GiB on each node; its biggest VM there, db, has a disk of 64 GiB. */
describe('free space for new guests', () => {
  let cluster: TestCluster
  let thin: StorageRecord

  const storages = () => cluster.simulator.world.store.of('storages')

  before(async () => {
    cluster = await startCluster()
    thin = storages().get('local-lvm')!
  })

  afterEach(() => {
    storages().put('local-lvm', thin)
  })

  after(() => cluster.stop())

  const {done, refused, run} = stepsOn(() => cluster)
  /** The warnings of a dry run for its last guest. */
  const lastWarnings = async (...argv: string[]): Promise<string> => {
    const plan = await done(...argv, '--dry-run')
    const {warnings = []} = plan.results?.at(-1) ?? plan
    return warnings.join('\n')
  }

  const appliance = 'debian-12-standard'

  for (const [what, argv] of [
    ['an empty VM', ['vm', 'create', 'big', '--empty', '--disk', 'local-lvm:900GiB']],
    ['a VM on a certain node', ['vm', 'create', 'big', '--empty', '--disk', 'local-lvm:900GiB', '--node', 'pve1']],
    ['a clone that grows', ['vm', 'create', 'big', 'debian-12', '--storage', 'local-lvm', '--disk-size', '900GiB']],
    ['a clone with another disk', ['vm', 'create', 'big', 'debian-12', '--disk', 'local-lvm:900GiB']],
    ['a container', ['lxc', 'create', 'big', appliance, '--storage', 'local-lvm', '--disk-size', '900GiB']],
    [
      'several that fit one by one',
      ['vm', 'create', 'big', '--empty', '--disk', 'local-lvm:500GiB', '--node', 'pve1', '--count', '2'],
    ],
  ] as const) {
    it(`a thick storage is checked before anything is created: ${what}`, async () => {
      storages().put('local-lvm', {...thin, type: 'lvm'})
      for (const flags of [[], ['--dry-run'], ['--overcommit']]) {
        const error = await refused(8, ...argv, ...flags)
        expect(error.code).to.equal('no-capacity')
        expect(error.message).to.match(/storage "local-lvm" has .* free/)
        expect(error.details.reason).to.equal('storage-full')
      }
    })

    it(`a thin storage that may fill up is a warning: ${what}`, async () => {
      const warning = /storage "local-lvm" has .* free .* can grow by/
      expect(await lastWarnings(...argv)).to.match(warning)
      expect(await lastWarnings(...argv, '--overcommit')).not.to.match(warning)
    })
  }

  it('free space is checked before a guest is cloned', async () => {
    storages().put('local-lvm', {...thin, totalBytes: 60 * 2 ** 30})
    await refused(8, 'vm', 'clone', 'db', 'copy', '--dry-run')
    await refused(8, 'vm', 'clone', 'db', 'copy')
    await done('vm', 'clone', 'db', 'copy', '--dry-run', '--overcommit')
    await done('vm', 'clone', 'db', 'copy', '--storage', 'nas', '--dry-run')
    await done('lxc', 'clone', 'playground', 'copy', '--dry-run')
    // A linked clone takes none.
    expect((await run('vm', 'create', 'thin', 'debian-12', '--linked', '--dry-run')).exitCode).to.equal(0)
  })
})
