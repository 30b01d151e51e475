import {expect} from 'chai'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {AgentRepository, type CommandState} from '../../../../src/repositories/guest/agent.js'
import {ReleaseGate} from '../../../../src/services/access/release.js'
import {Inventory} from '../../../../src/services/lookup/inventory.js'
import {AgentService} from '../../../../src/services/shell/agent.js'
import {plain} from '../../../helpers/cli/plain.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const vm: Guest = {vmid: 101, name: 'web', type: 'qemu', node: 'pve1', status: 'running', template: false, tags: []}
const nothing = {stdout: new Uint8Array(), stderr: new Uint8Array(), stdoutTruncated: false, stderrTruncated: false}
const running: CommandState = {exited: false, ...nothing}
const ended: CommandState = {exited: true, exitCode: 0, ...nothing}
const silent = failure('conflict', 'nobody answers', {details: {reason: 'agent-not-answering'}})
const moved = failure('not-found', 'not there', {details: {reason: 'guest-not-there'}})

/** An agent that gives these answers one after the other, the last of them again and again, on a clock that only sleeping moves. */
function world(
  answers: (CommandState | Failure)[],
  {release = '9.2', node = 'pve1', started = () => okAsync<number, Failure>(7)} = {},
) {
  const log = {sent: [] as unknown[], requested: 0, slept: 0}
  const clock = {
    now: () => log.slept,
    random: () => 0.5,
    sleep: async (ms: number) => {
      log.slept += ms
    },
  }
  const listed = () => okAsync({guests: [{...vm, node}], nodes: [], storages: []})
  const service = new StubPve(clock)
    .with(Inventory, {resources: listed, current: listed})
    .with(AgentRepository, {
      start(on: Guest, command: unknown, input?: string): ResultAsync<number, Failure> {
        log.sent.push([on.node, command, ...(input === undefined ? [] : [input])])
        return on.node === node ? started() : errAsync(moved)
      },
      state(on: Guest): ResultAsync<CommandState, Failure> {
        if (on.node !== node) return errAsync(moved)

        const answer = answers[Math.min(log.requested++, answers.length - 1)]!
        return 'kind' in answer ? errAsync(answer) : okAsync(answer)
      },
    })
    .with(ReleaseGate, {release: () => okAsync(release)})
    .service(AgentService)
  return {service, log}
}

const waitOptions = {deadline: 10 * 60_000}

describe('AgentService.exec', () => {
  it('polls with growing intervals until the command has ended', async () => {
    const {service, log} = world([running, running, running, ended])
    expect(expectOk(await service.exec(vm, {command: ['make']}, waitOptions))).to.include({pid: 7, exitCode: 0})
    expect(log).to.deep.include({requested: 4, sent: [['pve1', ['make']]]})
    expect(log.slept).to.be.lessThan(400)
  })

  it('sends the arguments to an old server as one terminated string', async () => {
    const {service, log} = world([ended], {release: '7.4'})
    await service.exec(vm, {command: ['sh', '-c', 'a, b;  c']}, waitOptions)
    expect(log.sent).to.deep.equal([['pve1', 'sh\0-c\0a, b;  c\0']])
  })

  it('sends nothing but ASCII, and input as one character for each byte', async () => {
    const {service, log} = world([ended])
    await service.exec(vm, {command: ['echo', '—'], input: new TextEncoder().encode('€')}, waitOptions)
    const [[, command, input]] = log.sent as [[string, string[], string]]
    expect(command.join('')).to.match(/^[\u0001-\u007F]+$/)
    expect(input).to.equal('\u00E2\u0082\u00AC')
  })

  it('follows a VM that has moved', async () => {
    const {service, log} = world([running, ended], {node: 'pve2'})
    expect((await service.exec(vm, {command: ['true']}, waitOptions)).isOk()).to.equal(true)
    expect(log.sent).to.deep.equal([
      ['pve1', ['true']],
      ['pve2', ['true']],
    ])
  })

  it('tolerates a busy agent, and gives up on an unresponsive one', async () => {
    const busy = world([running, silent, silent, ended])
    expect((await busy.service.exec(vm, {command: ['dd']}, waitOptions)).isOk()).to.equal(true)
    const gone = world([running, silent])
    const failed = expectErr(await gone.service.exec(vm, {command: ['reboot']}, waitOptions))
    expect(failed).to.include({kind: 'outcome-unknown'})
    expect(failed.details).to.include({pid: 7})
    expect(gone.log.slept).to.be.within(30_000, 40_000)
  })

  it('a timeout reports the process ID of the running command', async () => {
    const {service} = world([running])
    const failed = expectErr(await service.exec(vm, {command: ['sleep', '9']}, {deadline: 5000}))
    expect(failed.kind).to.equal('timeout')
    expect(plain(failed.hint)).to.contain('homelab proxmox vm exec web -- kill 7')
  })

  it('the outcome is unknown if the agent stops responding while starting a command', async () => {
    const fell = failure('conflict', 'got timeout', {details: {reason: 'agent-fell-silent'}})
    const {service, log} = world([ended], {started: () => errAsync(fell)})
    const failed = expectErr(await service.exec(vm, {command: ['true']}, waitOptions))
    expect(failed).to.include({kind: 'outcome-unknown', message: 'got timeout. The command may be running'})
    expect(log.requested).to.equal(0)
  })

  it('asks a shell whether a program is missing when the answer was broken off', async () => {
    const broken = failure('outcome-unknown', 'unknown', {details: {reason: 'answer-broken-off'}})
    for (const [exitCode, kind] of [
      [127, 'command-not-found'],
      [0, 'outcome-unknown'],
    ] as const) {
      let calls = 0
      const started = () => (++calls === 1 ? errAsync(broken) : okAsync<number, Failure>(7))
      const {service, log} = world([{...ended, exitCode}], {started})
      expect(expectErr(await service.exec(vm, {command: ['nope', 'a']}, waitOptions)).kind).to.equal(kind)
      expect(log.sent[1]).to.deep.equal([
        'pve1',
        ['/bin/sh', '-c', '# homelab: find-program\ncommand -v "$0" > /dev/null', 'nope'],
      ])
    }

    const {service, log} = world([ended], {started: () => errAsync(broken)})
    expect(expectErr(await service.exec(vm, {command: ['nope']}, waitOptions)).kind).to.equal('outcome-unknown')
    expect(log.sent).to.have.length(2)
  })

  it('takes 64 KiB of input, and no more', async () => {
    const {service, log} = world([ended])
    expect((await service.exec(vm, {command: ['cat'], input: new Uint8Array(65_536)}, waitOptions)).isOk()).to.equal(
      true,
    )
    const failed = expectErr(await service.exec(vm, {command: ['cat'], input: new Uint8Array(65_537)}, waitOptions))
    expect(failed.kind).to.equal('usage')
    expect(log.sent).to.have.length(1)
  })
})
