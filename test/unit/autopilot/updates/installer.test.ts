import {expect} from 'chai'
import {err, ok, type Result} from 'neverthrow'
import type {Program, Programs} from '../../../../src/autopilot/core/programs/program.js'
import {hostUpdater} from '../../../../src/autopilot/updates/hosts.js'
import {ProgramInstaller} from '../../../../src/autopilot/updates/installer.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {parseScriptHeader} from '../../../../src/domain/shell/script-name.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

// The name of the service belongs to it: another one may be updated on the same host by the same run.
const FOLDER = '/run/homelab-r1-wiki'
const script = {strategy: 'script', command: ['/opt/update', '--all'], snapshot: true, restart: false} as const
const silent = err(failure('unreachable', 'no answer'))

/** The responses to successive polls of the job; the last one repeats. `kept` is left over from another attempt. */
interface Course {
  readonly polls?: readonly (Result<string, Failure> | string)[]
  readonly kept?: string
  readonly update?: ConstructorParameters<typeof ProgramInstaller>[1]
  readonly signal?: AbortSignal
  /** Whether packages ask for a restart. */
  readonly restart?: boolean
  readonly start?: Result<string, Failure>
}

async function install({kept, polls = ['0'], restart = false, signal, start = ok(''), update = script}: Course) {
  const clock = new FakeClock(0)
  const did: string[] = []
  const answer = restart ? 'yes\n' : 'no\n'
  const left = [...(kept === undefined ? [] : [kept]), ...polls]
  const installer = new ProgramInstaller(
    async (text, args = []) => {
      if (args[0] !== undefined) expect(args[0]).to.equal(FOLDER)

      const name = parseScriptHeader(text)?.name
      if (name === 'poll-update-job') {
        const poll = left.length > 1 ? left.shift()! : left[0]!
        return typeof poll === 'string' ? ok(poll.replace(/^(\d+)\n/, '$1\n=== left\n=== log\n')) : poll
      }

      const isStart = name === 'start-update-job'
      const isRemoval = name === 'remove-update-job'
      if (isStart) expect(args[2]).to.equal('homelab-r1-wiki')

      did.push(isStart ? `start ${args[1]!.split('\n')[3]}` : isRemoval ? 'tidy' : 'ask')
      return isStart ? start : ok(isRemoval ? '' : answer)
    },
    update,
    'wiki',
    clock,
    signal,
  )
  const done = await installer.apply('r1', kept !== undefined)
  const end = done.match(
    ({needsRestart}) => (needsRestart ? 'restart' : 'ok'),
    ({kind, message}) => `${kind}: ${message}`,
  )
  return {did: did.join(', '), end, seconds: clock.now() / 1000}
}

const STARTED = 'start /opt/update --all'
const apt = {strategy: 'apt'} as const

describe('installing updates', () => {
  for (const [title, course, expected] of [
    [
      'waits for the end',
      {polls: ['running\n', 'running', '0\nfine']},
      {did: `${STARTED}, tidy`, end: 'ok', seconds: 4},
    ],
    [
      'ends with the last three messages of a failure',
      {polls: ['2\na\nb\nc\nd']},
      {end: 'task-failed: /opt/update failed with exit code 2: b; c; d'},
    ],
    [
      'leaves out the end of long messages',
      {polls: [`1\n${'a'.repeat(100_000)}\nb`]},
      {end: `task-failed: /opt/update failed with exit code 1: ${'a'.repeat(500)}; b`},
    ],
    ['needs no messages', {polls: ['1']}, {end: 'task-failed: /opt/update failed with exit code 1'}],
    ['ends when its job does', {polls: ['gone']}, {end: 'task-failed: /opt/update was killed before it finished'}],
    ['ends when it cannot start', {start: silent}, {did: STARTED, end: 'unreachable: no answer'}],
    ['bears five minutes without an answer', {polls: [...Array(151).fill(silent), '0']}, {end: 'ok', seconds: 302}],
    ['bears no more than that', {polls: [silent]}, {end: 'unreachable: no answer', seconds: 302}],
    [
      'counts the silence from the last answer',
      {polls: ['running', ...Array(150).fill(silent), 'running', ...Array(150).fill(silent), '0']},
      {end: 'ok'},
    ],
    [
      'ends after an hour',
      {polls: ['running']},
      {end: 'timeout: /opt/update did not finish within an hour', seconds: 3602},
    ],
    ['ends when it is told to', {signal: AbortSignal.abort()}, {end: 'interrupted: interrupted'}],
    ['does not repeat what runs', {kept: 'running'}, {did: 'tidy', end: 'ok'}],
    ['does not repeat what has ended', {kept: '0'}, {did: 'tidy', end: 'ok'}],
    ['starts what had not begun', {kept: 'new'}, {did: `${STARTED}, tidy`}],
    [
      'does not repeat a script that was interrupted',
      {kept: 'gone'},
      {did: '', end: 'task-failed: the update script was interrupted'},
    ],
    ['repeats packages', {kept: 'gone', update: apt}, {end: 'ok'}],
    ['says whether packages need a restart', {update: apt, restart: true}, {end: 'restart'}],
    ['does not ask that of scripts', {restart: true}, {end: 'ok', did: `${STARTED}, tidy`}],
  ] as [string, Course, Partial<Awaited<ReturnType<typeof install>>>][]) {
    it(title, async () => {
      expect(await install(course)).to.deep.include(expected)
    })
  }

  it('an update reports the installed packages, the remaining ones and the cause of a failure', async () => {
    const before = '== updates\nInst a [1] (2 x)\nInst b [1] (2 x)\n== end 0'
    const after = '== packages\niF  b 2\n== updates\n== end 0'
    const log = 'Setting up b (2) ...\nno room\ndpkg: error processing package b (--configure):\n subprocess failed'
    const apply = async (code: number) => {
      const text = `${code}\n${before}\n=== left\n${after}\n=== log\n${log}`
      const execute = async (script: string) => ok(parseScriptHeader(script)?.name === 'poll-update-job' ? text : 'yes')
      return new ProgramInstaller(execute, apt, 'wiki', new FakeClock(0), undefined).apply('r1', false)
    }

    const updates = [{name: 'a', installed: '1', available: '2'}]
    expect(expectOk(await apply(0))).to.deep.equal({
      updates,
      needsRestart: true,
      warnings: ['b is only partly installed'],
    })
    const failed = expectErr(await apply(100))
    expect(failed).to.deep.include({message: 'apt failed: b: no room (log: /var/log/apt/term.log)', details: {updates}})
  })

  it('an update repairs the package state before it installs again', async () => {
    const {did} = await install({kept: 'gone', update: apt})
    expect(did.replace(/start .*, tidy/, 'start, tidy')).to.equal('tidy, start, tidy, ask')
  })
})

describe('host updates', () => {
  const updater = (update: Parameters<typeof hostUpdater>[1], answers: readonly Result<string, Failure>[] = []) => {
    const ran: Program[] = []
    const run = async (program: Program) => (ran.push(program), answers[ran.length - 1] ?? ok('0'))
    const access = {programs: {run} as unknown as Programs, state: {stepsOf: () => []}, timing: new FakeClock(7)}
    return {ran, updater: hostUpdater({name: 'wiki'}, update, access, undefined)}
  }

  const host = {destination: 'root@nas'}

  it('host updates run on their host, and only scripts can roll them back', async () => {
    const undo = ['/opt/undo']
    const scriptUpdater = updater({...script, host, undo, check: ['/opt/list']}, [ok(' a-1 \n\nb-2\n'), ok('')])
    expect(expectOk(await scriptUpdater.updater.available())).to.deep.equal([{name: 'a-1'}, {name: 'b-2'}])
    const kept = expectOk(await scriptUpdater.updater.createRollbackPoint('20260102-030405-abcd'))!
    expect(kept).to.deep.equal({id: 'undo', run: '20260102-030405-abcd', time: Date.UTC(2026, 0, 2, 3, 4, 5)})
    expect((await scriptUpdater.updater.rollBack(kept)).isOk()).to.equal(true)
    expect(scriptUpdater.ran).to.deep.equal([
      {command: 'sh', args: ['-c', '/opt/list'], host},
      {command: '/opt/undo', args: [], host},
    ])
    expect(
      expectOk(await updater({...apt, snapshot: true, restart: false}).updater.createRollbackPoint('r1')),
    ).to.equal(undefined)
    expect(expectOk(await updater(script).updater.available())).to.deep.equal([{name: '/opt/update --all'}])
  })

  it('a host update reports a needed reboot, but does not reboot', async () => {
    const host = (...answers: Result<string, Failure>[]) =>
      updater({...apt, snapshot: true, restart: true}, answers).updater
    expect(expectOk(await host(ok(''), ok('0'), ok(''), ok('yes\n')).apply('r1', false))).to.include({
      needsRestart: true,
    })
    expect(expectOk(await host(ok('no\n')).needsReboot!())).to.equal(false)
    // A host that does not answer has not said no.
    for (const answer of [silent, ok('')]) expect((await host(answer).needsReboot!()).isErr()).to.equal(true)
  })
})
