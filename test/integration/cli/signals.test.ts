import {Config} from '@oclif/core'
import {expect} from 'chai'
import {ok} from 'neverthrow'
import {BaseCommand} from '../../../src/cli/base-command.js'
import {waitFlags} from '../../../src/cli/flags.js'
import type {Runtime, StopSignal} from '../../../src/cli/process/runtime.js'
import {failure} from '../../../src/domain/failure.js'
import {shellWord} from '../../../src/domain/text/shell-words.js'

const UPID = 'UPID:pve1:0000AAAA:00000001:6553F100:qmclone:101:root@pam:'

/** Starts a "task" and waits for it in the way `how` says. */
class Waiting extends BaseCommand<{done: boolean}> {
  static override id = 'waiting'
  static override flags = waitFlags
  how: 'deaf' | 'finishes' | 'obeys' | 'times-out' = 'obeys'
  onWait = (): void => {}

  override async run(): Promise<{done: boolean}> {
    await this.parse(Waiting)
    this.interruption.started(UPID)
    setTimeout(this.onWait, 0)
    if (this.how === 'deaf') await new Promise(() => {})
    if (this.how === 'times-out') this.fail(failure('timeout', 'waited long enough for the clone'))
    if (this.how !== 'deaf') await aborted(this.signal)
    if (this.how === 'finishes') {
      this.interruption.ended(UPID)
      return this.unwrap(ok({done: true}))
    }

    return this.fail(failure('unreachable', 'the connection was closed'))
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(), {once: true}))
}

interface Outcome {
  stdout: string
  stderr: string
  exitCode: number | undefined
  exited: number[]
}

async function run(
  how: Waiting['how'],
  argv: string[],
  during: (send: (what: StopSignal | 'pipe') => void) => void,
): Promise<Outcome> {
  const outcome: Outcome = {exitCode: undefined, exited: [], stderr: '', stdout: ''}
  const handlers = new Map<string, () => void>()
  const runtime: Runtime = {
    argv: [],
    cwd: '/',
    platform: 'linux',
    env: {},
    exit: (code) => void outcome.exited.push(code),
    now: () => 0,
    onSignal(name, handler) {
      handlers.set(name, handler)
      return () => handlers.delete(name)
    },
    onStdoutClosed(handler) {
      handlers.set('pipe', handler)
      return () => handlers.delete('pipe')
    },
    random: () => 0,
    sleep: async () => {},
    setExitCode(code) {
      outcome.exitCode = code
    },
    stderr: {isTTY: false, write: (text) => void (outcome.stderr += text)},
    stdin: {isTTY: false, async *[Symbol.asyncIterator]() {}},
    stdout: {isTTY: false, write: (text) => void (outcome.stdout += text)},
  }
  const config = new Config({root: process.cwd(), runtime} as ConstructorParameters<typeof Config>[0])
  await config.load()
  const command = new Waiting(argv, config)
  command.how = how
  command.onWait = () => during((what) => handlers.get(what)?.())
  await command._run()
  expect(handlers.size, 'signal handlers left behind').to.equal(0)
  return outcome
}

describe('interruptions', () => {
  it('Ctrl-C exits with 130, and names the running tasks and how to wait for them', async () => {
    const {exitCode, stderr, stdout} = await run('obeys', [], (send) => send('SIGINT'))
    expect(exitCode).to.equal(130)
    expect(stdout).to.equal('')
    expect(stderr).to.equal(
      `error: interrupted; the task is still running\ntask: ${UPID}\nhint: to wait for it again: homelab proxmox task wait ${shellWord(UPID)}\n`,
    )
  })

  it('SIGTERM exits with 143, and reports the running tasks as JSON', async () => {
    const {exitCode, stderr, stdout} = await run('obeys', ['--json'], (send) => send('SIGTERM'))
    expect(exitCode).to.equal(143)
    expect(stderr).to.match(/^error: terminated/)
    expect(JSON.parse(stdout).error).to.deep.include({
      code: 'terminated',
      message: 'terminated; the task is still running',
      hint: `to wait for it again: homelab proxmox task wait ${shellWord(UPID)}`,
      exitCode: 143,
      upid: UPID,
    })
  })

  it('a closed terminal ends a command like SIGTERM, even if several signals arrive', async () => {
    const {exitCode, exited} = await run('obeys', [], (send) => {
      send('SIGHUP')
      send('SIGHUP')
    })
    expect([exitCode, exited]).to.deep.equal([143, []])
  })

  it('an interrupted command still prints its finished results', async () => {
    const {exitCode, stdout} = await run('finishes', ['--json'], (send) => send('SIGINT'))
    expect(JSON.parse(stdout)).to.deep.equal({done: true})
    expect(exitCode).to.equal(0)
  })

  it('a second Ctrl-C exits at once', async () => {
    const {exited} = await run('obeys', [], (send) => {
      send('SIGINT')
      send('SIGINT')
    })
    expect(exited).to.deep.equal([130])
  })

  for (const [first, second, code] of [
    ['SIGTERM', 'SIGTERM', 143],
    ['SIGINT', 'SIGTERM', 143],
    ['SIGTERM', 'SIGINT', 130],
  ] as const) {
    it(`ends at once with ${code} on ${second} after ${first}`, async () => {
      const {exited} = await run('obeys', [], (send) => {
        send(first)
        send(second)
      })
      expect(exited).to.deep.equal([code])
    })
  }

  it('an interrupted command does not wait for work that ignores the signal', async () => {
    const {exited, stdout} = await run('deaf', ['--json'], (send) => send('SIGINT'))
    expect(exited).to.deep.equal([130])
    expect(JSON.parse(stdout).error.upid).to.equal(UPID)
  })

  it('a timeout names the running task', async () => {
    const {exitCode, stdout} = await run('times-out', ['--json'], () => {})
    expect(exitCode).to.equal(124)
    expect(JSON.parse(stdout).error).to.include({
      code: 'timeout',
      upid: UPID,
      hint: `to wait for it again: homelab proxmox task wait ${shellWord(UPID)}`,
    })
  })

  it('a closed stdout ends the command quietly', async () => {
    const {exitCode, stderr, stdout} = await run('obeys', [], (send) => send('pipe'))
    expect({exitCode, stderr, stdout}).to.deep.equal({exitCode: undefined, stderr: '', stdout: ''})
  })

  it('the wait flags are parsed as milliseconds, and invalid values are explained', async () => {
    const {stdout} = await run('obeys', ['--json', '--timeout', 'soon'], () => {})
    expect(JSON.parse(stdout).error).to.include({
      code: 'usage',
      message: '--timeout: invalid duration "soon"',
      exitCode: 2,
    })
  })
})
