import {mkdtempSync, readdirSync, rmSync} from 'node:fs'
import {tmpdir} from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {systemClock, type Clock} from '../../../src/domain/time/clock.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

type Row = {vmid: number; node: string; status: string; template?: boolean}

/** Sleeps of this length are timers that run beside a request, not pauses. */
const SLOW_ANSWER_MS = 10_000

/** The real clock, but it skips the pauses between requests while `isHopeless` says that waiting changes nothing. */
function skippingClock(isHopeless: () => boolean): Clock {
  let skippedMs = 0
  return {
    now: () => Date.now() + skippedMs,
    sleep(milliseconds, signal) {
      if (milliseconds >= SLOW_ANSWER_MS || !isHopeless()) return systemClock.sleep(milliseconds, signal)

      skippedMs += milliseconds
      return systemClock.sleep(0, signal)
    },
  }
}

for (const pveVersion of RELEASES) {
  describe(`draining nodes of Proxmox VE ${pveVersion}`, () => {
    let cluster: TestCluster
    let folder: string

    before(async () => {
      cluster = await startCluster({pveVersion})
    })
    beforeEach(() => {
      folder = mkdtempSync(path.join(tmpdir(), 'homelab-drain-'))
    })
    afterEach(async () => {
      cluster.intercept = undefined
      await cluster.simulator.faults.clear()
      await cluster.simulator.reset()
      rmSync(folder, {recursive: true, force: true, maxRetries: 10})
    })
    after(() => cluster.stop())

    const node = (...argv: string[]) =>
      cluster.run(['proxmox', 'node', ...argv, '--json'], {env: {HOMELAB_STATE_DIR: folder}})
    const where = async (): Promise<Record<number, string>> => {
      // Lists may be some seconds old.
      cluster.simulator.sendUpdates()
      const rows: Row[] = [
        ...(await cluster.run(['proxmox', 'vm', 'list', '--json'])).json(),
        ...(await cluster.run(['proxmox', 'lxc', 'list', '--json'])).json(),
      ]
      return Object.fromEntries(rows.map((row) => [row.vmid, `${row.node} ${row.status}`]))
    }

    const journals = (): string[] => readdirSync(path.join(folder, 'drains'))

    const migrations = () =>
      cluster.requests.filter(({method, path: to}) => method === 'POST' && to.endsWith('/migrate')).length

    it('a drain has a dry run, migrates VMs and containers, and returns them', async () => {
      const before = await where()
      const plan = await node('drain', 'pve2', '--dry-run')
      expect(plan.exitCode).to.equal(0)
      const {moves, possible} = plan.json()
      expect(possible).to.equal(true)
      expect(moves.map(({manner: mode, vmid}: {manner: string; vmid: number}) => [vmid, mode])).to.deep.equal([
        [101, 'online'],
        [201, 'restart'],
      ])
      expect(await where()).to.deep.equal(before)

      const drained = await node('drain', 'pve2')
      expect(drained.json()).to.include({node: 'pve2', changed: true, empty: true})
      expect(drained.stderr).to.contain('To move:')
      const after = await where()
      for (const {to, vmid} of moves as {vmid: number; to: string}[]) expect(after[vmid]).to.equal(`${to} running`)

      expect(journals()).to.have.lengthOf(1)
      expect((await node('drain', 'pve2', '--yes')).json()).to.include({changed: false, empty: true})

      const home = await node('return', 'pve2')
      expect(home.json()).to.include({changed: true, complete: true})
      expect(await where()).to.deep.equal(before)
      expect(journals()).to.deep.equal([])
      expect((await node('return', 'pve2')).json()).to.include({changed: false, complete: true})
    })

    it('all guests return to a node that was above its load limit', async () => {
      const nodes = cluster.simulator.world.store.of('nodes')
      // The running guests use 1.7 GiB, and the node itself 3 GiB.
      nodes.update('pve2', {memoryBytes: 5 * 1024 ** 3, baseMemoryBytes: 3 * 1024 ** 3})
      const before = await where()
      expect((await node('drain', 'pve2')).exitCode).to.equal(0)
      const kept = await node('return', 'pve2', '--memory-ceiling', '90')
      expect(kept.exitCode, kept.stdout).to.equal(9)
      expect(kept.json().blocked[0].reason).to.contain('of memory left below 90%')
      const home = await node('return', 'pve2')
      expect(home.json(), home.stdout).to.include({complete: true})
      expect(await where()).to.deep.equal(before)
    })

    it('a drain migrates stopped guests on request, lists those that cannot move, and continues', async () => {
      await cluster.run(['proxmox', 'vm', 'stop', '101', '--yes'])
      const before = await where()
      expect((await node('drain', 'pve2', '--dry-run')).json().moves.map(({vmid}: Row) => vmid)).to.deep.equal([201])
      const plan = (await node('drain', 'pve2', '--dry-run', '--with-stopped')).json()
      expect(plan).to.include({possible: true, withStopped: true})
      expect(plan.moves.map(({manner: mode, vmid}: {manner: string; vmid: number}) => [vmid, mode])).to.deep.include([
        101,
        'offline',
      ])
      // The first move is refused, so the drain stops with a journal; the next one needs not be told again.
      cluster.intercept = ({method, path: to}) =>
        method === 'POST' && to.endsWith('/201/migrate')
          ? {answer: {status: 500, reason: 'not now', contentType: 'application/json', body: '{"data":null}'}}
          : undefined
      expect((await node('drain', 'pve2', '--with-stopped', '--parallel', '1', '--yes')).exitCode).to.equal(8)
      cluster.intercept = undefined
      const drained = await node('drain', 'pve2', '--yes')
      expect(drained.json()).to.include({node: 'pve2', changed: true, empty: true})
      const after = await where()
      expect(after[101]).to.match(/^pve[13] stopped$/)
      expect(after[201]).to.match(/^pve[13] running$/)
      expect((await node('return', 'pve2')).json()).to.include({complete: true})
      expect(await where()).to.deep.equal(before)
    })

    it('leaves nothing behind where the login may not move guests', async () => {
      const login = (...argv: string[]) => cluster.run(['proxmox', 'api', ...argv, '--json'])
      await login('post', '/access/users', '-d', 'userid=viewer@pve')
      const token = await login('post', '/access/users/viewer@pve/token/look', '-d', 'privsep=0')
      await login('put', '/access/acl', '-d', 'path=/', '-d', 'roles=PVEAuditor', '-d', 'users=viewer@pve')
      const env = {
        HOMELAB_STATE_DIR: folder,
        HOMELAB_TOKEN_ID: 'viewer@pve!look',
        HOMELAB_TOKEN_SECRET: token.json().value,
      }
      const drained = await cluster.run(['proxmox', 'node', 'drain', 'pve2', '--parallel', '1', '--json'], {env})
      expect([drained.exitCode, drained.json().error.code]).to.deep.equal([4, 'permission'])
      expect(drained.json().error.message).to.contain('0 guests moved, 2 not started')
      expect((await node('return', 'pve2')).json()).to.include({changed: false, complete: true})
    })

    it('a drain lists the guests that cannot move before it starts, and shuts them down only on request', async () => {
      const before = await where()
      const refused = await node('drain', 'pve1', '--yes')
      expect(refused.exitCode).to.equal(8)
      const {details, message} = refused.json().error
      expect(details.blocked.map(({vmid}: Row) => vmid)).to.include(100)
      expect(message).to.contain('db (VM 100): scsi0 is on local storage local-lvm (use --with-local-disks to copy it)')
      expect(await where()).to.deep.equal(before)

      const drained = await node('drain', 'pve1', '--blocked', 'shutdown', '--yes')
      expect(drained.json().shutDown.map(({vmid}: Row) => vmid)).to.include(100)
      expect((await where())[100]).to.equal('pve1 stopped')
      const home = await node('return', 'pve1')
      expect(home.json()).to.include({complete: true})
      expect(await where()).to.deep.equal(before)
    })

    it('a saved drain plan is applied exactly or not at all', async () => {
      const file = path.join(folder, 'plan.json')
      expect((await node('drain', 'pve2', '--dry-run', '--plan', file)).exitCode).to.equal(0)
      expect((await node('drain', 'pve3', '--plan', file, '--yes')).exitCode).to.equal(8)
      const moved = await cluster.run(['proxmox', 'vm', 'stop', '101', '--yes'])
      expect(moved.exitCode).to.equal(0)
      await cluster.run(['proxmox', 'vm', 'start', '103'])
      const stale = await node('drain', 'pve2', '--plan', file, '--yes')
      expect(stale.exitCode).to.equal(8)
      expect(stale.json().error.message).to.contain('103')
      await cluster.run(['proxmox', 'vm', 'stop', '103', '--yes'])
      expect((await node('drain', 'pve2', '--plan', file, '--yes')).exitCode).to.equal(0)
      expect((await node('drain', 'pve2', '--plan', path.join(folder, 'none'), '--yes')).exitCode).to.equal(5)
      expect((await node('drain', 'pve2', '--plan', folder, '--yes')).exitCode).to.equal(2)
    })

    it('a drain exits with 8 if the quorum is lost, and can be resumed', async () => {
      cluster.intercept = ({method, path: to}) => {
        if (method !== 'POST' || !to.endsWith('/migrate')) return

        cluster.intercept = undefined
        return cluster.simulator.faults.add({kind: 'no-quorum'}).then(() => undefined) as never
      }

      const stopped = await node('drain', 'pve2', '--parallel', '1', '--yes')
      expect([stopped.exitCode, stopped.json().error.code]).to.deep.equal([8, 'no-quorum'])
      expect(stopped.json().error.hint).to.contain('homelab proxmox node drain pve2')
      expect((await node('drain', 'pve2', '--yes')).exitCode).to.equal(8)
      await cluster.simulator.faults.clear()
      const resumed = await node('drain', 'pve2', '--yes')
      expect(resumed.exitCode, resumed.stdout).to.equal(0)
      expect(resumed.json().empty).to.equal(true)
    })

    // One release is enough: it takes as long as a ring of nodes that closes again.
    if (pveVersion !== '8.4') {
      it('a drain stops with exit code 8 or 12 if a target node dies, and prints the next step', async () => {
        const [{to}] = (await node('drain', 'pve2', '--dry-run')).json().moves
        cluster.intercept = ({method, path: requested}) => {
          if (method !== 'POST' || !requested.endsWith('/migrate')) return

          cluster.intercept = undefined
          return cluster.simulator.faults.add({kind: 'node-offline', node: to}).then(() => undefined) as never
        }

        const stopped = await cluster.run(['proxmox', 'node', 'drain', 'pve2', '--parallel', '1', '--yes', '--json'], {
          env: {HOMELAB_STATE_DIR: folder},
          runtime: skippingClock(() => cluster.intercept === undefined),
        })
        expect([8, 12], stopped.stdout).to.include(stopped.exitCode)
        expect(stopped.json().error.hint).to.contain('node return pve2')
      })
    }

    it('a drain stops if someone else migrates a guest meanwhile', async () => {
      const [, second] = (await node('drain', 'pve2', '--dry-run')).json().moves
      const other = second.to === 'pve1' ? 'pve3' : 'pve1'
      const sent = migrations()
      cluster.intercept = ({method, path: to}) => {
        if (method !== 'POST' || !to.endsWith('/migrate')) return

        cluster.intercept = undefined
        cluster.simulator.world.store.of('guests').update(String(second.vmid), {node: other})
        return
      }

      const stopped = await node('drain', 'pve2', '--parallel', '1', '--yes')
      expect(stopped.exitCode, stopped.stdout).to.equal(8)
      expect(stopped.json().error.details).to.include({reason: 'moved-by-others', vmid: second.vmid, node: other})
      expect(migrations() - sent).to.equal(1)
    })
  })
}

describe('draining a standalone node', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster({fixture: 'empty'})
  })
  after(() => cluster.stop())

  it('reports that there is no other node, and no guest to return', async () => {
    const refused = await cluster.run(['proxmox', 'node', 'drain', '--json'])
    expect(refused.exitCode).to.equal(8)
    expect(refused.json().error.message).to.contain('pve1 is the only node')
    const home = await cluster.run(['proxmox', 'node', 'return'])
    expect([home.exitCode, home.stdout.trim()]).to.deep.equal([
      0,
      'Nothing to move back: no drain of pve1 was run on this machine',
    ])
  })
})
