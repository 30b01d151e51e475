import {expect} from 'chai'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const lockOf = (vmid: number) => `can't lock file '/var/lock/pve-manager/pve-migrate-${vmid}' - got timeout`
/** A deletion replaces the message of the lock. */
const ON_DELETION = 'Failed to obtain guest migration lock - replication running?'

describe('the migration lock that replication holds', () => {
  const homelab: Fixture = useHomelab({
    cluster: {speed: 'stepped'},
    defaults: () => ({
      env: {HOMELAB_YES: '1'},
      runtime: {
        now: () => homelab.cluster.simulator.world.clock.nowMs(),
        sleep: (milliseconds) => homelab.cluster.simulator.advance(milliseconds / 1000),
      },
    }),
  })

  for (const [prepare, command, type, text] of [
    ['snapshot create git one', 'snapshot rollback git one', 'qmrollback', lockOf(101)],
    ['snapshot create dns one', 'snapshot rollback dns one', 'vzrollback', lockOf(200)],
    ['snapshot create git one', 'snapshot delete git one', 'qmdelsnapshot', ON_DELETION],
    ['snapshot create dns one', 'snapshot delete dns one', 'vzdelsnapshot', ON_DELETION],
    ['vm start git', 'vm migrate git --to pve1', 'qmigrate', lockOf(101)],
    ['ha add git', 'vm migrate git --to pve1', 'qmigrate', lockOf(101)],
    ['lxc stop dns', 'lxc migrate dns --to pve2', 'vzmigrate', lockOf(200)],
  ] as const) {
    it(`is waited for by "${command}" after "${prepare}"`, async () => {
      const {simulator} = homelab.cluster
      await homelab.run(prepare)
      await simulator.advance(40)
      await simulator.faults.add({kind: 'task-fail', type, text})

      await homelab.run(command)

      const tasks: {state: string}[] = await homelab.json(`task list --type ${type}`)
      expect(tasks.map(({state}) => state)).to.have.members(['failed', 'ok'])
    })
  }

  it('is not confused with a locked command that has run out of time', async () => {
    const text = "'storage-nas'-locked command timed out - aborting"
    await homelab.cluster.simulator.faults.add({kind: 'task-fail', type: 'qmstart', text})
    await homelab.run('vm start scratch', {exitCode: 7})
  })

  it('is not bypassed by the hint of a deletion that never gets it', async () => {
    await homelab.run('snapshot create git one')
    await homelab.cluster.simulator.faults.add({
      kind: 'task-fail',
      type: 'qmdelsnapshot',
      text: ON_DELETION,
      times: 'always',
    })

    const {error} = await homelab.json('snapshot delete git one', {exitCode: 6})

    expect(error.hint).not.to.contain('--force')
  })
})
