import {expect} from 'chai'
import {errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../../../src/domain/cluster/resources.js'
import type {QuorumDevice} from '../../../../src/domain/cluster/votes.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import type {DrainJournal} from '../../../../src/domain/migration/journal.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {NodeRepository, NodePowerRepository} from '../../../../src/repositories/node/nodes.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {isNewBoot, NodePowerService} from '../../../../src/services/node/power.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

interface AppEnvironment {
  readonly device?: QuorumDevice
  readonly guests?: readonly Guest[]
  readonly journal?: DrainJournal
  /** The live status of each guest. */
  readonly live?: Readonly<Record<number, string>>
}

function guest(vmid: number): Guest {
  return {vmid, type: 'qemu', node: 'n1', status: 'running', template: false, tags: []}
}

/** A node that shuts down two seconds after the request, stays offline for a while, and at first reports no metrics. */
function lab(uptimeBefore: number, {device, guests = [], journal, live = {}}: AppEnvironment = {}) {
  const clock = new FakeClock()
  const began = clock.now()
  const sent: string[] = []
  const seconds = () => (clock.now() - began) / 1000
  const phase = () =>
    sent.length === 0 || seconds() < 2
      ? 'old'
      : seconds() < 8
        ? 'stale'
        : seconds() < 60
          ? 'off'
          : seconds() < 72
            ? 'silent'
            : 'new'
  const uptime = () =>
    ({
      old: uptimeBefore + Math.floor(seconds()),
      stale: uptimeBefore + 2,
      new: Math.floor(seconds() - 60),
      off: undefined,
      silent: undefined,
    })[phase()]
  const cluster = {
    status: () =>
      okAsync({
        cluster: {name: 'lab', quorate: true},
        members: [
          {node: 'n1', online: true},
          {node: 'n2', online: true},
          {node: 'n3', online: phase() !== 'off'},
        ],
      }),
    current: () => cluster.resources(),
    resources: (): ResultAsync<ClusterResources, Failure> => {
      const now = uptime()
      const status =
        phase() === 'off' ? ('offline' as const) : phase() === 'silent' ? ('unknown' as const) : ('online' as const)
      return okAsync({
        guests: [...guests],
        storages: [],
        nodes: [{node: 'n3', status, ...(now !== undefined && {uptimeSeconds: now})}],
      })
    },
  }
  const machines = {
    command: (node: string, verb: string) => {
      sent.push(`${verb} ${node}`)
      return okAsync(undefined)
    },
    wake: () => okAsync('00:11:22:33:44:55'),
    wakeTarget: () => okAsync({mac: 'BC:24:11:00:00:01', address: '192.0.2.255', port: 9}),
  }
  const votes = {
    quorumDevice: () => okAsync(device),
    votes: () =>
      okAsync(
        new Map([
          ['n1', 1],
          ['n2', 1],
          ['n3', 3],
        ]),
      ),
  }
  const service = new NodePowerService(
    new StubPve(clock)
      .with(Inventory, cluster)
      .with(GuestRepository, {status: ({vmid}: Guest) => okAsync(live[vmid] ?? 'running')})
      .with(NodeRepository, votes)
      .with(NodePowerRepository, machines),
    () => ({read: () => ok(journal)}),
  )
  return {service, sent, waitOptions: {deadline: began + 300_000, pollIntervalMs: 1000}}
}

describe('node power', () => {
  it('a node is back once it has rebooted and reports fresh statistics', async () => {
    for (const uptime of [1, 5, 100_000]) {
      const {waitOptions, sent, service} = lab(uptime)
      const done = expectOk(await service.plan('reboot', 'n3', true).andThen((plan) => plan.apply(waitOptions)))
      expect(done).to.include({state: 'back', changed: true})
      expect(done.seconds).to.be.within(72, 74)
      expect(sent).to.deep.equal(['reboot n3'])
    }
  })

  it('a node is off once the cluster reports it as offline', async () => {
    const {waitOptions, service} = lab(50)
    expect(expectOk(await service.plan('shutdown', 'n3', true).andThen((plan) => plan.apply(waitOptions)))).to.include({
      state: 'off',
      seconds: 8,
    })
  })

  it('silence means that a node is off only if it was the last one online', async () => {
    for (const [online, expected] of [
      [false, 'off'],
      [true, 'timeout'],
    ] as const) {
      const pve = new StubPve().with(NodePowerRepository, {
        command: () => okAsync(),
        wakeTarget: () => okAsync({mac: 'BC:24:11:00:00:01', address: '192.0.2.255', port: 9}),
      })
      const {status} = pve.stub(Inventory)
      status.returns(errAsync(failure('unreachable', 'no answer')))
      const before = okAsync({
        members: [
          {node: 'n1', online: true},
          {node: 'n2', online},
        ],
      } as never)
      status.onFirstCall().returns(before).onSecondCall().returns(before)
      const service = new NodePowerService(pve, () => ({read: () => ok(undefined)}))
      const done = await service.plan('shutdown', 'n1', true).andThen((plan) => plan.apply({deadline: 9000}))
      expect(done.isOk() ? done.value.state : done.error.kind).to.equal(expected)
    }
  })

  it('a node may shut down if only guests remain that a drain has left or just stopped', async () => {
    const journal: DrainJournal = {
      version: 1,
      node: 'n1',
      run: 'x',
      begunAt: '2026-01-01T00:00:00Z',
      phase: 'drained',
      blocked: 'shutdown',
      steps: [{vmid: 101, type: 'qemu', action: 'shutdown', state: 'done'}],
      left: [102],
    }
    const check = async (environment: AppEnvironment) =>
      (await lab(50, environment).service.check('shutdown', 'n1', false)).match(
        () => 'may go',
        ({details, kind}) => [kind, details?.['guests']],
      )
    const guests = [guest(101), guest(102)]
    expect(await check({guests})).to.deep.equal(['refused', [101, 102]])
    expect(await check({guests, journal, live: {101: 'stopped'}})).to.equal('may go')
    expect(await check({guests, journal, live: {101: 'running'}})).to.deep.equal(['refused', [101]])
    expect(await check({guests: [...guests, guest(103)], journal, live: {101: 'stopped'}})).to.deep.equal([
      'refused',
      [103],
    ])
    expect(await check({guests, journal: {...journal, phase: 'returning'}})).to.deep.equal(['refused', [101, 102]])
  })

  it('waiting for a node ends at the deadline', async () => {
    const {waitOptions, service} = lab(50)
    const failed = await service
      .plan('reboot', 'n3', true)
      .andThen((plan) => plan.apply({...waitOptions, deadline: waitOptions.deadline - 270_000}))
    expect(expectErr(failed).kind).to.equal('timeout')
  })

  it('the quorum check counts votes, not nodes', async () => {
    const {service} = lab(50)
    const refused = expectErr(await service.check('shutdown', 'n3', false))
    expect([refused.kind, refused.details]).to.deep.equal(['no-quorum', {node: 'n3', votesLeft: 2, votes: 5}])
    expect((await service.check('shutdown', 'n2', false)).isOk()).to.equal(true)
    expect((await service.check('shutdown', 'n3', true)).isOk()).to.equal(true)
  })

  it('a node may shut down if a quorum device replaces its votes', async () => {
    const device = {state: 'Connected', connected: true, votes: 2}
    expect((await lab(50, {device}).service.check('shutdown', 'n3', false)).isOk()).to.equal(true)
    const cut = lab(50, {device: {...device, state: 'Connect failed', connected: false}})
    const refused = expectErr(await cut.service.check('shutdown', 'n3', false))
    expect(refused.details).to.deep.equal({node: 'n3', votesLeft: 2, votes: 7})
  })

  it('a node has rebooted if its uptime is shorter than the wait', () => {
    expect(isNewBoot(10, 60_000, true, 5)).to.equal(true)
    expect(isNewBoot(10, 60_000, false, 5)).to.equal(false)
    expect(isNewBoot(70, 60_000, true, 5)).to.equal(false)
    expect(isNewBoot(10, 60_000, false, 500)).to.equal(true)
  })

  it('a node has rebooted if its uptime has decreased, whatever the local clock shows', () => {
    expect(isNewBoot(90, 60_000, true, 500)).to.equal(true)
    expect(isNewBoot(560, 60_000, true, 500)).to.equal(false)
  })
})
