import {expect} from 'chai'
import {processRuntime} from '../../../src/cli/process/runtime.js'
import {parseParams} from '../../../src/cli/task/api-command.js'
import {notify, notifyEnvironment} from '../../../src/cli/task/notify.js'
import {failure} from '../../../src/domain/failure.js'
import type {TaskOutcome} from '../../../src/domain/task/task.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const upid = (id: number): string => `UPID:pve${id}:00000001:00000001:6B017633:vzdump:10${id}:root@pam:`
const ended = (id: number, outcome: TaskOutcome, exitStatus: string) => ({
  target: upid(id),
  ok: true as const,
  value: {upid: upid(id), outcome, exitStatus, durationSeconds: 1},
})
const failed = (id: number, kind: 'task-failed' | 'timeout', details = {}) => ({
  target: upid(id),
  ok: false as const,
  error: failure(kind, `it ended\nwith ${kind}`, {details}),
})

describe('the environment of a notify command', () => {
  for (const [title, done, values] of [
    ['no task', [], {OUTCOME: 'ok', COUNT: '0', FAILED: '0', UPID: '', EXIT_STATUS: '', MESSAGE: ''}],
    [
      'a task',
      [ended(1, 'ok', 'OK')],
      {OUTCOME: 'ok', COUNT: '1', NODE: 'pve1', TYPE: 'vzdump', ID: '101', MESSAGE: 'the task ended with OK'},
    ],
    ['warnings', [ended(1, 'ok', 'OK'), ended(2, 'warnings', 'WARNINGS: 1')], {OUTCOME: 'warnings', ID: '102'}],
    ['a timeout', [ended(1, 'warnings', 'WARNINGS: 1'), failed(2, 'timeout')], {OUTCOME: 'timeout', FAILED: '0'}],
    [
      'failures',
      [failed(1, 'timeout'), failed(2, 'task-failed', {exitStatus: 'job errors'}), failed(3, 'task-failed')],
      {OUTCOME: 'failed', FAILED: '2', ID: '102', EXIT_STATUS: 'job errors', MESSAGE: 'it ended with task-failed'},
    ],
  ] as const) {
    it(`the notify command's environment describes ${title}`, () => {
      const expected = Object.entries(values).map(([name, value]) => [`HOMELAB_TASK_${name}`, value] as const)
      expect(notifyEnvironment(done, 'linux')).to.include(Object.fromEntries(expected))
    })
  }
})

describe('a notify command', () => {
  it('a notify command prints to stderr, and its failure is a warning', async () => {
    const printed: string[] = []
    const stderr = {isTTY: false, write: (text: unknown) => void printed.push(String(text))}
    const run = (command: string) =>
      notify({...processRuntime(), stderr}, command, [ended(1, 'ok', 'OK')], new AbortController().signal)
    expect(await run('echo $HOMELAB_TASK_ID')).to.equal(undefined)
    expect(printed).to.deep.equal(['101\n'])
    expect(await run('exit 3')).to.equal('the command of --notify-cmd ended with exit code 3')
  })

  it("on Windows, a server's text cannot add commands to a notify command", () => {
    const done = [ended(1, 'failed', 'a" & calc | b')]
    expect(notifyEnvironment(done, 'win32')['HOMELAB_TASK_EXIT_STATUS']).to.equal('a    calc   b')
    expect(notifyEnvironment(done, 'darwin')['HOMELAB_TASK_EXIT_STATUS']).to.equal('a" & calc | b')
  })

  it('on Windows, a notify command runs in the shell that ComSpec names', async () => {
    const printed: string[] = []
    const stderr = {isTTY: false, write: (text: unknown) => void printed.push(String(text))}
    const runtime = {...processRuntime(), platform: 'win32' as const, env: {ComSpec: '/bin/echo'}, stderr}
    await notify(runtime, 'msg * done', [], new AbortController().signal)
    expect(printed).to.deep.equal(['/d /v:off /s /c "msg * done"\n'])
  })
})

describe('parameters of the API', () => {
  it('API parameters are pairs, and a repeated key makes a list', () => {
    const pairs = ['a=1', 'b==', 'a=2', 'c=', 'a=3']
    expect(expectOk(parseParams(pairs))).to.deep.equal({a: ['1', '2', '3'], b: '=', c: ''})
  })

  it('an API parameter needs a key and a value', () => {
    expect(expectErr(parseParams(['=1'])).message).to.contain('missing key')
    expect(expectErr(parseParams(['a'])).message).to.contain('missing "="')
  })
})
