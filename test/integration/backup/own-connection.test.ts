import {expect} from 'chai'
import {Pve} from '../../../src/repositories/pve.js'
import {BackupRestoreService} from '../../../src/services/backup/restore.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a restore in place of the guest that carries the connection', () => {
  let cluster: TestCluster
  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  const {done} = stepsOn(() => cluster)

  /** Plans the restore with a login whose host resolves to the address, and returns the reason of its refusal. */
  async function outcome(guest: string, address: string): Promise<unknown> {
    await done('backup', 'run', guest, '--storage', 'nas')
    const {clock, connection, externalNetwork} = pveFor(cluster)
    const pve = new Pve(connection, clock, {...externalNetwork, resolve: async () => ['198.51.100.1', address]})
    const plan = await pve.service(BackupRestoreService).plan({
      backup: guest,
      places: {},
      inPlace: true,
      stop: true,
      safetyCopy: false,
      live: false,
      settings: {storage: {from: new Map()}, options: {}},
    })
    connection.close()
    return plan.isOk() ? 'planned' : plan.error.details?.['reason']
  }

  for (const [topic, name] of [
    ['lxc', 'proxy'],
    ['vm', 'db'],
  ] as const) {
    it(`is refused for the DHCP address of the ${topic}, but not for another guest`, async () => {
      const {address} = await done(topic, 'show', name)
      expect(await outcome(name, address)).to.equal('own-connection')
      expect(await outcome('dns', address)).to.equal('planned')
    })
  }

  it('is refused for a static address in any spelling, unless the guest is stopped', async () => {
    await done('lxc', 'set', 'proxy', 'net1=name=eth1,bridge=vmbr0,ip6=2001:db8:0::80/64')
    expect(await outcome('proxy', '2001:db8::80')).to.equal('own-connection')
    await done('lxc', 'stop', 'proxy', '--yes')
    expect(await outcome('proxy', '2001:db8::80')).to.equal('planned')
  })
})
