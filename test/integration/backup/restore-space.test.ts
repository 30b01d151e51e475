import {expect} from 'chai'

import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'

const GIB = 1024 ** 3

describe('a restore to a thin storage that is almost full', () => {
  let cluster: TestCluster

  beforeEach(async () => {
    cluster = await startCluster()
  })

  afterEach(() => cluster.stop())

  const {done, refused} = stepsOn(() => cluster)
  const leave = (free: number) => {
    const storages = cluster.simulator.world.store.of('storages')
    const thin = storages.get('local-lvm')!
    storages.put('local-lvm', {...thin, usedBytes: thin.totalBytes! - free * GIB})
  }

  it('a restore may overprovision a thin storage, unless the archive alone is too large', async () => {
    const {sizeBytes} = await done('backup', 'run', 'git', '--storage', 'nas')
    const copy = ['backup', 'restore', 'git@latest', '--as', 'copy', '--node', 'pve2', '--storage', 'local-lvm']
    leave(sizeBytes / GIB + 1)
    await done(...copy, '--dry-run')
    leave(sizeBytes / GIB - 1)
    expect((await refused(8, ...copy)).message).to.contain('free')
  })

  it('a container is not restored in place without space, because its old volumes are deleted last', async () => {
    await done('backup', 'run', 'proxy', '--storage', 'nas')
    leave(1)
    const restore = ['backup', 'restore', 'proxy@latest', '--in-place', '--stop', '--yes', '--storage', 'local-lvm']
    expect((await refused(8, ...restore)).message).to.contain('free')
  })
})
