import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {GuestAddress} from '../../../../src/domain/guest/address.js'
import type {CurrentGuestStatus} from '../../../../src/domain/guest/current-status.js'
import type {NetworkProbe, ProbeResult} from '../../../../src/domain/guest/network-probe.js'
import {parseWaitCondition} from '../../../../src/domain/guest/wait-condition.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {GuestProbe} from '../../../../src/services/guest/wait-checks.js'
import {WaitService} from '../../../../src/services/guest/wait.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import type {WaitOptions} from '../../../../src/services/operation/wait-options.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const MINUTE = 60_000
const vm = {vmid: 101, name: 'web', type: 'qemu', node: 'pve1'} as const
const RUNNING: CurrentGuestStatus = {
  status: 'running',
  template: false,
  haManaged: false,
  agentEnabled: true,
  uptimeSeconds: 1000,
}
const STOPPED: CurrentGuestStatus = {...RUNNING, status: 'stopped', uptimeSeconds: 0}
const gone = failure('not-found', "Configuration file 'nodes/pve1/qemu-server/101.conf' does not exist")
const silent = failure('conflict', 'QEMU guest agent is not running', {details: {reason: 'agent-not-answering'}})
const ADDRESS = {address: '192.0.2.5', family: 4, source: 'agent'} as const

/** A guest by rounds: each answer is given once, the last one for ever. */
interface Story {
  readonly states: readonly (Failure | CurrentGuestStatus)[]
  readonly pings?: readonly (Failure | true)[]
  readonly addresses?: readonly (Failure | readonly GuestAddress[])[]
  readonly cloudInit?: readonly (Failure | string)[]
  readonly probes?: readonly ProbeResult[]
  /** What the cluster lists: where the guest is, or nothing. */
  readonly listed?: string
}

function next<T>(answers: readonly T[] | undefined, requested: number): T {
  return (answers ?? [])[Math.min(requested, (answers ?? []).length - 1)] as T
}

const answer = <T>(value: Failure | T): ResultAsync<T, Failure> =>
  typeof value === 'object' && value !== null && 'message' in value ? errAsync(value) : okAsync(value as T)

function notify(story: Story) {
  const clock = new FakeClock()
  const requested = {states: 0, pings: 0, addresses: 0, cloudInit: 0, probes: 0}
  const nodes: string[] = []
  const probed: string[] = []
  const senses = {
    ping: () => answer(next(story.pings, requested.pings++)),
    addresses: () => answer(next(story.addresses, requested.addresses++)),
    run: () =>
      answer(next(story.cloudInit, requested.cloudInit++)).map((stdout) => ({exitCode: 0, stdout: stdout as string})),
  }
  const probe: NetworkProbe = {
    tcp(host, port) {
      probed.push(`${host}:${port}`)
      return Promise.resolve(next(story.probes, requested.probes++))
    },
    http(url, {anyCertificate}) {
      probed.push(`${url}${anyCertificate ? ' any' : ''}`)
      return Promise.resolve(next(story.probes, requested.probes++))
    },
  }
  const monitor = {
    current({node}: {node: string}) {
      nodes.push(node)
      return answer(next(story.states, requested.states++))
    },
  }
  const guests = story.listed === undefined ? [] : [{...vm, node: story.listed}]
  const cluster = {resources: () => okAsync({guests, nodes: [], storages: []})}
  const pve = new StubPve(clock).with(GuestRepository, monitor).with(Inventory, cluster).with(GuestProbe, senses)
  const service = Object.assign(pve, {externalNetwork: {...pve.externalNetwork, probe}}).service(WaitService)
  return {
    requested,
    clock,
    nodes,
    probed,
    service,
    wait(
      texts: readonly string[],
      options: {any?: boolean; startedByUs?: boolean} = {},
      waitOptions: Partial<WaitOptions> = {},
    ) {
      const conditions = texts.map((text) => expectOk(parseWaitCondition(text)))
      return service.wait(
        vm,
        {conditions, any: options.any ?? false, ...(options.startedByUs === true && {startedByUs: true})},
        {deadline: clock.now() + 5 * MINUTE, ...waitOptions},
      )
    },
  }
}

describe('WaitService', () => {
  const noAgent = {states: [RUNNING], pings: [silent], addresses: [silent], cloudInit: [silent]}
  const notesOf = async (story: Story, condition: string, minutes: number): Promise<string[]> => {
    const world = notify(story)
    const notes: string[] = []
    await world.wait(
      [condition],
      {},
      {deadline: world.clock.now() + minutes * MINUTE, onNote: (text) => notes.push(String(text))},
    )
    return notes
  }

  for (const condition of ['agent', 'ip4', 'tcp:22', 'cloud-init']) {
    it(`a wait for ${condition} says once, after two minutes, that the agent may not be installed`, async () => {
      expect(await notesOf(noAgent, condition, 1.9)).to.deep.equal([])
      const notes = await notesOf(noAgent, condition, 2.5)
      expect(notes).to.have.length(1)
      expect(notes[0]).to.include('Install qemu-guest-agent').and.include('template build')
    })
  }

  it('a static address does not hide a missing agent', async () => {
    expect(await notesOf({...noAgent, addresses: [[{...ADDRESS, source: 'config'}]]}, 'ip4', 3)).to.have.length(1)
  })

  it('a wait does not blame the agent for a stopped VM or a missing lease', async () => {
    expect(await notesOf({states: [STOPPED]}, 'agent', 3)).to.deep.equal([])
    expect(await notesOf({states: [RUNNING], addresses: [[]]}, 'ip4', 3)).to.deep.equal([])
  })

  it('polls once if the condition already holds', async () => {
    const world = notify({states: [RUNNING]})
    const report = expectOk(await world.wait(['running', 'lock-free']))
    expect(report).to.deep.equal({
      vmid: 101,
      name: 'web',
      type: 'qemu',
      node: 'pve1',
      status: 'running',
      waitedSeconds: 0,
      conditions: [
        {condition: 'running', met: true, lastSeen: 'running'},
        {condition: 'lock-free', met: true, lastSeen: 'not locked'},
      ],
    })
    expect(world.requested.states).to.equal(1)
    expect(world.clock.slept).to.deep.equal([])
  })

  it('polls with growing intervals, and queries the guest only once it runs', async () => {
    const world = notify({
      states: [STOPPED, STOPPED, STOPPED, RUNNING],
      pings: [silent, true],
      addresses: [[], [ADDRESS]],
      probes: [
        {ok: false, seen: '192.0.2.5:22 refuses connections'},
        {ok: true, seen: 'ok'},
      ],
    })
    const report = expectOk(await world.wait(['agent', 'tcp:22']))
    expect(report.conditions.map(({met}) => met)).to.deep.equal([true, true])
    expect(world.requested).to.deep.equal({states: 6, pings: 2, addresses: 3, cloudInit: 0, probes: 2})
    expect(world.probed).to.deep.equal(['192.0.2.5:22', '192.0.2.5:22'])
    expect(world.clock.slept[0]).to.equal(250)
    expect([...world.clock.slept].sort((a, b) => a - b)).to.deep.equal(world.clock.slept)
  })

  it('asks for addresses once per round, whatever needs them', async () => {
    const world = notify({states: [RUNNING], addresses: [[ADDRESS]], probes: [{ok: true, seen: 'ok'}]})
    await world.wait(['ip4', 'tcp:22', 'http:8080/health', 'https:/', 'https://app.lan/x'])
    expect(world.requested.addresses).to.equal(1)
    expect(world.probed).to.deep.equal([
      '192.0.2.5:22',
      'http://192.0.2.5:8080/health any',
      'https://192.0.2.5/ any',
      'https://app.lan/x',
    ])
  })

  it('writes IPv6 addresses into URLs with brackets', async () => {
    const v6 = {address: '2001:db8::5', family: 6, source: 'agent'} as const
    const world = notify({states: [RUNNING], addresses: [[v6]], probes: [{ok: true, seen: 'ok'}]})
    await world.wait(['http:/health'])
    expect(world.probed).to.deep.equal(['http://[2001:db8::5]/health any'])
  })

  it('does not take an address of the configuration for one that the guest has', async () => {
    const static4 = {...ADDRESS, source: 'config'} as const
    const world = notify({states: [RUNNING], addresses: [[static4], [static4], [ADDRESS]]})
    expect(expectOk(await world.wait(['ip4'])).conditions[0]?.lastSeen).to.equal('192.0.2.5')
    expect(world.requested.addresses).to.equal(3)
  })

  it('a timeout reports the last state of each condition', async () => {
    const world = notify({states: [RUNNING], pings: [silent], addresses: [[]]})
    const failed = expectErr(await world.wait(['running', 'agent', 'ip4']))
    expect(failed.kind).to.equal('timeout')
    expect(failed.message).to.equal(
      'waited 300s for web (VM 101); still missing: agent (last seen: the guest agent does not answer), ip4 (last seen: it has no such address)',
    )
    expect(failed.details?.['conditions']).to.deep.equal([
      {condition: 'running', met: true, lastSeen: 'running'},
      {condition: 'agent', met: false, lastSeen: 'the guest agent does not answer'},
      {condition: 'ip4', met: false, lastSeen: 'it has no such address'},
    ])
    // Two seconds at most between two questions, and a last one when the time is up.
    expect(world.requested.states).to.be.within(150, 170)
  })

  it('keeps to a fixed interval where one is given', async () => {
    const world = notify({states: [STOPPED, STOPPED, RUNNING]})
    await world.wait(['running'], {}, {pollIntervalMs: 7000})
    expect(world.clock.slept).to.deep.equal([7000, 7000])
  })

  it('any one condition is enough on request', async () => {
    const world = notify({states: [RUNNING], pings: [silent]})
    const report = expectOk(await world.wait(['stopped', 'agent', 'lock-free'], {any: true}))
    expect(report.conditions.map(({condition, met}) => (met ? condition : '')).join('')).to.equal('lock-free')
  })

  it('goes on through lost connections and dead nodes', async () => {
    const world = notify({
      states: [failure('unreachable', 'no endpoint answers'), failure('node-offline', 'pve1 is offline'), RUNNING],
    })
    expect((await world.wait(['running'])).isOk()).to.equal(true)
    const lost = notify({states: [failure('unreachable', 'no endpoint answers')]})
    expect(expectErr(await lost.wait(['running'])).message).to.contain('no answer: no endpoint answers')
  })

  it('ends at once if polling cannot help', async () => {
    const world = notify({states: [failure('permission', 'not allowed')]})
    expect(expectErr(await world.wait(['running'])).kind).to.equal('permission')
    const inside = notify({states: [RUNNING], pings: [failure('permission', 'not allowed')]})
    expect(expectErr(await inside.wait(['agent'])).kind).to.equal('permission')
    expect(world.clock.slept).to.deep.equal([])
  })

  it('follows the guest to another node', async () => {
    const world = notify({states: [RUNNING, gone, STOPPED], listed: 'pve3'})
    expect(expectOk(await world.wait(['stopped'])).node).to.equal('pve3')
    expect(world.nodes).to.deep.equal(['pve1', 'pve1', 'pve3'])
  })

  it('a wait fails once the guest is deleted', async () => {
    const failed = expectErr(await notify({states: [RUNNING, gone]}).wait(['stopped']))
    expect(failed.kind).to.equal('check-failed')
    expect(failed.details?.['reason']).to.equal('deleted')
  })

  it('a wait fails without an agent, or after a cloud-init error', async () => {
    const off = await notify({states: [{...RUNNING, agentEnabled: false}]}).wait(['running', 'agent'])
    expect(expectErr(off).kind).to.equal('check-failed')
    expect(expectErr(off).message).to.contain('not enabled')
    const broken = notify({states: [RUNNING], cloudInit: ['status: running\n', 'status: error\ndetail:\nboom\n']})
    const failed = expectErr(await broken.wait(['cloud-init']))
    expect(failed.kind).to.equal('check-failed')
    expect(failed.message).to.contain('boom')
    const none = failure('not-found', 'Failed to execute child process', {details: {reason: 'no-such-program'}})
    expect(expectErr(await notify({states: [RUNNING], cloudInit: [none]}).wait(['cloud-init'])).message).to.contain(
      'not installed',
    )
  })

  it('a wait for any condition fails only when none can still hold', async () => {
    const some = notify({
      states: [
        {...RUNNING, agentEnabled: false},
        {...STOPPED, agentEnabled: false},
      ],
    })
    expect((await some.wait(['agent', 'stopped'], {any: true})).isOk()).to.equal(true)
    const none = notify({states: [{...RUNNING, agentEnabled: false}]})
    expect(expectErr(await none.wait(['agent', 'ip4'], {any: true})).kind).to.equal('check-failed')
  })

  it('waits for a stopped guest, unless we started it ourselves', async () => {
    expect(expectErr(await notify({states: [STOPPED]}).wait(['running'])).kind).to.equal('timeout')
    const ours = {startedByUs: true}
    expect(
      expectErr(await notify({states: [RUNNING, STOPPED], pings: [silent]}).wait(['agent'], ours)).message,
    ).to.contain('it has stopped again')
    const managed = [{...STOPPED, haManaged: true}, RUNNING]
    expect((await notify({states: managed}).wait(['running'], ours)).isOk()).to.equal(true)
  })

  it('the guest is queried again only after a restart', async () => {
    const pings = [true, true] as const
    const addresses = [[], [], [ADDRESS]]
    const steady = notify({states: [RUNNING], pings, addresses})
    await steady.wait(['agent', 'ip4'])
    expect(steady.requested.pings).to.equal(1)
    const restarted = notify({states: [RUNNING, {...RUNNING, uptimeSeconds: 1}], pings, addresses})
    await restarted.wait(['agent', 'ip4'])
    expect(restarted.requested.pings).to.equal(2)
  })

  it('stops on Ctrl-C, saying what is missing', async () => {
    const stop = new AbortController()
    const world = notify({states: [STOPPED]})
    const waiting = world.wait(['running'], {}, {signal: stop.signal, onStep: () => stop.abort()})
    const failed = expectErr(await waiting)
    expect(failed.kind).to.equal('interrupted')
    expect(failed.message).to.contain('still missing: running (last seen: stopped)')
  })

  it('refuses an impossible condition before it starts the guest', async () => {
    const check = (states: readonly CurrentGuestStatus[], text: string) =>
      notify({states}).service.check(vm, {conditions: [expectOk(parseWaitCondition(text))], any: false})
    expect((await check([STOPPED], 'agent')).isOk()).to.equal(true)
    const failed = expectErr(await check([{...STOPPED, agentEnabled: false}], 'agent'))
    expect(failed.kind).to.equal('check-failed')
    expect(failed.message).to.contain('nothing was started')
  })
})
