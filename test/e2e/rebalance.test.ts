import {expect} from 'chai'

import {startCluster, type TestCluster} from '../helpers/cluster.js'
import {RELEASES} from '../helpers/releases.js'

interface Move {
  readonly vmid: number
  readonly from: string
  readonly to: string
  readonly manner: string
}

for (const pveVersion of RELEASES) {
  describe(`rebalance on ${pveVersion}`, () => {
    let cluster: TestCluster

    before(async () => {
      cluster = await startCluster({pveVersion})
    })
    beforeEach(async () => {
      // Overload pve1 with guests that could have stayed on pve2.
      const moved = await cluster.run(['proxmox', 'vm', 'migrate', 'git', '--to', 'pve1'])
      expect(moved.exitCode, moved.stderr).to.equal(0)
      cluster.simulator.sendUpdates()
    })
    afterEach(async () => {
      await cluster.simulator.faults.clear()
      await cluster.simulator.reset()
    })
    after(() => cluster.stop())

    const rebalance = (...argv: string[]) => {
      // Otherwise the nodes may not have reported their memory since the last move.
      cluster.simulator.sendUpdates()
      return cluster.run(['proxmox', 'rebalance', ...argv, '--json'])
    }
    const nodeOf = async (noun: 'lxc' | 'vm', vmid: number): Promise<string> =>
      (await cluster.run(['proxmox', noun, 'show', String(vmid), '--json'])).json().node
    const moved = (moves: readonly Move[]) => moves.map(({from, to, vmid}) => ({vmid, from, to}))
    const writes = () => cluster.requests.filter(({method}) => method !== 'GET').length

    /** So full that one move is not enough, where disks may be copied. */
    const crowd = async () => {
      const argv = ['proxmox', 'vm', 'migrate', 'ci', '--to', 'pve1', '--with-local-disks']
      expect((await cluster.run(argv)).exitCode).to.equal(0)
    }

    it('rebalance has a dry run, applies its plan, and is then balanced', async () => {
      const sent = writes()
      const plan = await rebalance('--dry-run')
      expect(plan.exitCode, plan.stdout).to.equal(0)
      const {balanced, dryRun, imbalanceAfter, imbalanceBefore, moves, nodes} = plan.json()
      expect({balanced, dryRun}).to.deep.equal({balanced: false, dryRun: true})
      expect(moved(moves)).to.deep.equal([{vmid: 101, from: 'pve1', to: 'pve2'}])
      expect(moves[0].manner).to.equal('online')
      expect(imbalanceAfter).to.be.lessThan(imbalanceBefore)
      const [{afterBytes, beforeBytes, node}] = nodes
      // The guest uses 40% of its 4 GiB.
      expect([node, beforeBytes - afterBytes]).to.deep.equal(['pve1', Math.round(0.4 * 4 * 1024 ** 3)])
      expect(writes()).to.equal(sent)

      const done = await rebalance('--yes')
      expect(done.exitCode, done.stdout).to.equal(0)
      expect(done.json()).to.deep.include({changed: true, moves})
      expect(await nodeOf('vm', 101)).to.equal('pve2')

      const again = await rebalance('--yes')
      expect(again.exitCode).to.equal(0)
      expect(again.json()).to.deep.include({balanced: true, changed: false, moves: []})
      expect((await cluster.run(['proxmox', 'rebalance'])).stdout).to.contain('balanced: ')
    })

    it('rebalance shows the plan before it asks, and names --yes without a terminal', async () => {
      const sent = writes()
      const requested = await cluster.run(['proxmox', 'rebalance', '--no-input'])
      expect(requested.exitCode).to.equal(2)
      expect(requested.stderr).to.match(/101 +git .*pve1 +pve2 +online/)
      expect(requested.stderr).to.contain('AFTER').and.to.contain('--yes')
      expect(writes()).to.equal(sent)
    })

    it('rebalance respects the limit on migrations', async () => {
      await crowd()
      const all: {moves: Move[]} = (await rebalance('--dry-run', '--with-local-disks')).json()
      expect(all.moves.length).to.be.greaterThan(1)
      const singleMove = (await rebalance('--dry-run', '--with-local-disks', '--max-moves', '1')).json()
      expect(singleMove.moves).to.have.lengthOf(1)
    })

    it('stops at the first failure: with its own code, or as partial once something has moved', async () => {
      await cluster.simulator.faults.add({kind: 'task-fail', type: 'qmigrate', text: 'migration aborted'})
      const first = await rebalance('--yes')
      expect(first.exitCode, first.stdout).to.equal(8)
      expect(first.json().error.message).to.contain('0 of 1 guests moved')
      expect(first.json().error.details.left).to.deep.equal([{vmid: 101, from: 'pve1', to: 'pve2'}])
      expect(await nodeOf('vm', 101)).to.equal('pve1')

      await cluster.simulator.faults.clear()
      await crowd()
      const argv = ['--with-local-disks', '--parallel', '1']
      const [done, ...left]: Move[] = (await rebalance('--dry-run', ...argv)).json().moves
      const [next] = left
      let seen = 0
      cluster.meddle = ({method, path}) => {
        if (method !== 'POST' || !path.endsWith('/migrate') || ++seen < 2) return
        cluster.meddle = undefined
        return cluster.simulator.faults
          .add({kind: 'task-fail', type: 'qmigrate', text: 'migration aborted'})
          .then(() => undefined) as never
      }
      const second = await rebalance('--yes', ...argv)
      cluster.meddle = undefined
      expect(second.exitCode, second.stdout).to.equal(9)
      const {details} = second.json().error
      expect(details.moved).to.deep.equal(moved(done === undefined ? [] : [done]))
      expect(details.left[0].vmid).to.equal(next?.vmid)
    })
  })
}

describe('rebalance on a standalone node', () => {
  it('rebalance reports that there is no other node', async () => {
    const cluster = await startCluster({fixture: 'empty'})
    const refused = await cluster.run(['proxmox', 'rebalance', '--json'])
    expect(refused.exitCode).to.equal(8)
    expect(refused.json().error.message).to.contain('is the only node')
    await cluster.stop()
  })
})
