import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import {failure} from '../../../../src/domain/failure.js'
import type {Prose} from '../../../../src/domain/text/advice.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {AddressService} from '../../../../src/services/guest/addresses.js'
import {ProbeService} from '../../../../src/services/guest/probe.js'
import {SshWaitService} from '../../../../src/services/guest/ssh-wait.js'
import {GuestProbe} from '../../../../src/services/guest/wait-checks.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const NEVER = Infinity
const VM = {vmid: 101, name: 'web', type: 'qemu', node: 'pve1'} as const
const SILENT = failure('conflict', 'QEMU guest agent is not running', {details: {reason: 'agent-not-answering'}})

/** Times are seconds since the wait began. */
const READY = {
  uptime: 0,
  agentAt: 0,
  addressAt: 0,
  portAt: 0,
  routeAt: 0,
  loginsAt: 0,
  stopsAt: NEVER,
  interruptAt: NEVER,
  timeout: NEVER,
  isContainer: false,
  prefersAgent: false,
  isStatic: false,
  usesProxy: false,
  allowsCommands: true,
}

async function waitFor(changes: Partial<typeof READY>) {
  const boot = {...READY, ...changes}
  const clock = new FakeClock(0)
  const seconds = () => clock.now() / 1000
  const interrupt = new AbortController()
  const addresses = [{address: '192.0.2.5'}]
  const pve = new StubPve(clock)
    .with(GuestRepository, {
      current() {
        if (seconds() >= boot.interruptAt) interrupt.abort()
        return okAsync({
          status: seconds() < boot.stopsAt ? 'running' : 'stopped',
          uptimeSeconds: boot.uptime + seconds(),
        })
      },
    })
    .with(AddressService, {
      find() {
        if (seconds() >= boot.agentAt) {
          return okAsync({addresses: seconds() < boot.addressAt ? [] : addresses, source: 'agent'})
        }

        return boot.isStatic ? okAsync({addresses, source: 'config', insteadOf: SILENT}) : errAsync(SILENT)
      },
    })
    .with(ProbeService, {
      tcp: async () => ok({ok: seconds() >= boot.portAt, seen: 'refused', isUnreachable: seconds() < boot.routeAt}),
    })
    .with(GuestProbe, {
      run: () =>
        boot.allowsCommands
          ? okAsync({stdout: seconds() < boot.loginsAt ? 'System is booting up.' : ''})
          : errAsync(failure('permission', 'denied')),
    })
  const notes: string[] = []
  const endpointOf = async (host: string) => (boot.usesProxy ? undefined : {host, port: 22})
  const request = {filter: {}, prefersAgent: boot.prefersAgent, untilDeadline: boot.timeout !== NEVER, endpointOf}
  const options = {
    deadline: boot.timeout * 1000,
    signal: interrupt.signal,
    onNote: (text: Prose) => notes.push(String(text)),
  }
  const result = await pve.service(SshWaitService).wait(boot.isContainer ? {...VM, type: 'lxc'} : VM, request, options)
  return {outcome: result.isOk() ? 'connect' : result.error.kind, seconds: seconds(), notes}
}

describe('waiting for SSH', () => {
  const cases: [title: string, boot: Partial<typeof READY>, seconds: number, outcome?: string][] = [
    ['waits for the agent', {agentAt: 20}, 20],
    ['waits for an address', {addressAt: 20}, 20],
    ['waits for the port', {portAt: 20}, 20],
    ['does not blame the network for a short silence', {routeAt: 5, portAt: 20}, 20],
    ['does not blame the network before the agent starts', {isStatic: true, agentAt: 30, routeAt: 30, portAt: 30}, 30],
    ['waits while pam_nologin refuses logins', {loginsAt: 20}, 20],
    ['needs no privilege to run commands', {allowsCommands: false}, 0],
    ['needs no agent with a static address', {isStatic: true, agentAt: NEVER, portAt: 20}, 20],
    ['lets the agent start before a command', {isStatic: true, prefersAgent: true, agentAt: 20}, 20],
    ['runs a command without an agent after a minute', {isStatic: true, prefersAgent: true, agentAt: NEVER}, 60],
    ['gives up on a closed port after 40 seconds', {isContainer: true, portAt: NEVER}, 40],
    ['waits longer for the port with --timeout', {isContainer: true, portAt: 100, timeout: 600}, 100],
    ['ignores the port behind a proxy', {usesProxy: true, portAt: NEVER, loginsAt: 20}, 20],
    ['gives a static VM behind a proxy one minute', {usesProxy: true, isStatic: true, agentAt: NEVER}, 60],
    ['does not wait for a guest that booted long ago', {uptime: 3600, agentAt: NEVER, timeout: 600}, 0],
    ['stops waiting five minutes after the start', {uptime: 200, portAt: NEVER}, 100],
    ['stops waiting when the guest stops', {portAt: NEVER, stopsAt: 20}, 20],
    ['waits longer with --timeout', {portAt: 400, timeout: 600}, 400],
    ['fails after --timeout', {portAt: NEVER, timeout: 20}, 20, 'timeout'],
    ['does not connect after Ctrl-C', {portAt: 20, interruptAt: 20}, 20, 'interrupted'],
  ]
  for (const [title, boot, seconds, outcome = 'connect'] of cases) {
    it(`${boot.isContainer ? 'lxc' : 'vm'} ssh ${title}`, async () => {
      const waited = await waitFor(boot)
      expect(waited).to.deep.include({outcome, notes: []})
      expect(waited.seconds).to.be.within(seconds, seconds + 2)
    })
  }

  it('vm ssh names --jump once within 20 seconds if the address is unreachable, and goes on waiting', async () => {
    for (const seconds of [19, 200]) {
      const waited = await waitFor({routeAt: seconds, portAt: seconds})
      expect(waited.seconds).to.be.at.least(seconds)
      expect(waited.notes).to.have.length(1)
      expect(waited.notes[0]).to.include('vm ssh 101 --jump')
    }
  })

  it('vm ssh says once that a silent agent may not be installed', async () => {
    const {notes} = await waitFor({agentAt: NEVER})
    expect(notes).to.have.length(1)
    expect(notes[0]).to.include('may not be installed')
  })
})
