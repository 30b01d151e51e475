import {expect} from 'chai'
import {err, ok} from 'neverthrow'
import type {AvailableUpdate} from '../../../../../src/autopilot/core/settings/update.js'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {NodeUpgrades, recordUpgrade, type UpgradingNodes} from '../../../../../src/autopilot/updates/nodes/runs.js'
import type {NodeView} from '../../../../../src/autopilot/updates/nodes/upgrade.js'
import {failure, type Failure} from '../../../../../src/domain/failure.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {plain} from '../../../../helpers/cli/plain.js'
import {expectOk} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'
import {RULES} from '../../../../helpers/updates/upgrade-trials.js'

const MINUTE = 60_000
const members = ['pve1', 'pve2', 'pve3'].map((node) => ({node, online: true}))
const libc: AvailableUpdate = {name: 'libc6', available: '2.0'}

/** A node that does as it is told, unless the test says otherwise. */
class OneNode implements UpgradingNodes {
  readonly did: string[] = []
  readonly startGuests = () => Promise.reject(new Error('only a single node starts guests'))
  updates: readonly AvailableUpdate[] = [libc]
  needsRestart = true
  boots = 1
  tasks: readonly string[] = []
  silent = false
  broken: Partial<Record<'available' | 'drain' | 'install' | 'return', Failure>> = {}

  private act(what: keyof OneNode['broken']) {
    this.did.push(what)
    const failed = this.broken[what]
    return failed === undefined ? ok(undefined) : err(failed)
  }

  available = async () => this.act('available').map(() => this.updates)
  drain = async () => this.act('drain')
  install = async () => this.act('install').map(() => ({warnings: []}))
  return = async () => this.act('return')
  restart = async () => {
    this.did.push('restart')
    this.boots++
    this.needsRestart = false
    return ok(undefined)
  }
  inspect = async (node: string, withBackups: boolean): Promise<NodeView> => {
    this.did.push(withBackups ? 'look at backups' : 'look')
    return {
      node,
      activity: {tasks: this.tasks, guests: [], activeStorages: ['nas']},
      cluster: ok({quorate: true, members, votes: new Map(), hasHa: false}),
      system: this.silent
        ? err(failure('unreachable', 'no route', {hint: 'Look at its cable'}))
        : ok({bootId: `boot ${this.boots}`, needsRestart: this.needsRestart}),
    }
  }
}

describe('node upgrade steps', () => {
  let clock: FakeClock
  let node: OneNode
  let state: AutopilotState
  let reported: string[]
  let phases: string[]
  let signal: AbortSignal

  beforeEach(async () => {
    clock = new FakeClock()
    node = new OneNode()
    state = new AutopilotState(await memoryDatabase(), () => clock.now(), process.pid)
    reported = []
    phases = []
    signal = new AbortController().signal
  })

  const open = () =>
    new StubAutopilot({state, timing: clock}).withNews(({event, text}) => void reported.push(`${event}: ${text}`))

  const resume = async (run: string) => {
    const options = {parallel: 1, signal, nodes: node, onPhase: (text: string) => void phases.push(text)}
    const [first] = expectOk(await open().part(NodeUpgrades).resume(run, options)).results
    return first!.ok ? first!.value : first!.error
  }

  const plan = (rules = RULES): string => {
    clock.advance(1000)
    return recordUpgrade(open(), ['pve1'], rules)
  }

  const upgrade = (rules = RULES) => resume(plan(rules))

  it('a node upgrade migrates the guests, installs, reboots and migrates them back', async () => {
    expect(await upgrade()).to.deep.include({node: 'pve1', updates: [libc], restarted: true})
    expect(node.did.filter((action) => !action.startsWith('look'))).to.deep.equal([
      ...['available', 'drain', 'install', 'restart', 'return'],
    ])
    expect(node.did.filter((action) => action.startsWith('look'))).to.deep.equal([
      ...['look at backups', 'look', 'look', 'look'],
    ])
    expect(phases).to.deep.equal([
      ...[
        'check for updates',
        'migrate guests to other nodes',
        'drained',
        'install updates',
        'installed 1 update',
        'restart',
      ].map((text) => `pve1: ${text}`),
      'pve1: migrate guests back',
    ])
    expect(reported).to.deep.equal(['update_success: 1 update: libc6 2.0; restarted'])
  })

  it('a node upgrade reboots only if needed, and omits nodes that were up to date', async () => {
    node.needsRestart = false
    expect(await upgrade()).to.deep.include({restarted: false})
    expect(reported).to.deep.equal(['update_success: 1 update: libc6 2.0'])
    node.updates = []
    node.did.length = 0
    expect(await upgrade({...RULES, withoutBackups: true})).to.deep.include({updates: [], restarted: false})
    expect(node.did).to.deep.equal(['available', 'look'])
    expect(reported).to.have.length(1)
    node.needsRestart = true
    expect(await upgrade()).to.deep.include({updates: [], restarted: true})
    expect(reported[1]).to.equal('update_success: up to date; restarted')
  })

  it('a node upgrade waits four hours for running tasks, and 20 minutes for an unreachable node', async () => {
    node.tasks = ['vzdump 100']
    const busy = await upgrade()
    expect(busy).to.include({kind: 'refused'})
    expect(busy)
      .to.have.property('message')
      .that.contains('timed out after 4h waiting for these tasks on pve1 to finish: vzdump 100')
    expect(busy)
      .to.have.property('hint')
      .that.matches(/^Nothing was changed on the node. To continue: /)
    node.tasks = []
    node.silent = true
    const begun = clock.now() + 1000
    const silent = await upgrade()
    expect(silent)
      .to.have.property('message')
      .that.matches(/timed out after 20m waiting for pve1 to answer over SSH: no route$/)
    expect(plain(silent)).to.have.property('hint').that.contains('. Look at its cable. ')
    expect(clock.now() - begun).to.equal(20 * MINUTE)
  })

  it('a node upgrade stops at a failure, reports the state of the node, and resumes from there', async () => {
    for (const [what, kind, standing] of [
      ['available', 'permission', 'Nothing was changed'],
      ['drain', 'upgrade-stopped', 'Some guests may have been migrated to other nodes'],
      ['install', 'upgrade-stopped', 'some updates may be missing'],
      ['return', 'upgrade-stopped', 'some of its guests may still be on other nodes'],
    ] as const) {
      node = new OneNode()
      node.broken = {[what]: failure('permission', 'not allowed')}
      const run = plan()
      const stopped = await resume(run)
      expect(stopped, what).to.include({kind})
      expect(plain(stopped)).to.have.property('hint').that.contains(standing)
      expect(reported.at(-1)).to.match(/^update_failed: the upgrade of pve1 stopped: not allowed\n/)
      node.broken = {}
      node.did.length = 0
      expect(await resume(run), what).to.include({node: 'pve1'})
      expect(node.did.find((action) => !action.startsWith('look'))).to.equal(what)
    }
  })

  it('the user can stop a node upgrade', async () => {
    const stop = new AbortController()
    signal = stop.signal
    node.drain = async () => (stop.abort(), ok(undefined))
    expect(await upgrade()).to.include({kind: 'interrupted'})
    expect([node.did, reported]).to.deep.equal([['available', 'look at backups'], []])
  })
})
