import {expect} from 'chai'
import sinon from 'sinon'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {createProgress} from '../../../../src/cli/terminal/progress.js'
import {createPrompt} from '../../../../src/cli/terminal/prompt.js'
import {expectErr} from '../../../helpers/result.js'

function fakeRuntime(stderr: {isTTY: boolean; columns?: number}): {runtime: Runtime; written: string[]} {
  const written: string[] = []
  const runtime: Runtime = {
    argv: [],
    cwd: '/',
    platform: 'linux',
    env: {TERM: 'xterm'},
    exit: () => {},
    now: () => 0,
    onSignal: () => () => {},
    onStdoutClosed: () => () => {},
    sleep: async () => {},
    random: () => 0,
    setExitCode: () => {},
    stderr: {...stderr, write: (text) => void written.push(String(text))},
    stdin: {isTTY: stderr.isTTY, async *[Symbol.asyncIterator]() {}},
    stdout: {isTTY: false, write: () => {}},
  }
  return {runtime, written}
}

describe('progress', () => {
  const everything = (verbose: boolean, quiet: boolean, stderr: {isTTY: boolean; columns?: number}) => {
    const {runtime, written} = fakeRuntime(stderr)
    const progress = createProgress(runtime, {quiet, verbose})
    progress.start('clone')
    progress.update('clone', 0.5)
    progress.note('on pve1')
    progress.update('resize')
    progress.stop()
    return written.join('')
  }

  it('a command prints only notes without a terminal', () => {
    expect(everything(false, false, {isTTY: false})).to.equal('on pve1\n')
  })

  it('prints each step once under --verbose, and no percentages', () => {
    expect(everything(true, false, {isTTY: false})).to.equal('clone\non pve1\nresize\n')
  })

  it('prints nothing under --quiet', () => {
    expect(everything(true, true, {isTTY: true, columns: 80})).to.equal('')
  })

  it('does not animate on a terminal without a size', () => {
    for (const columns of [0, undefined]) {
      expect(everything(false, false, {isTTY: true, ...(columns !== undefined && {columns})})).to.equal('on pve1\n')
    }
  })
})

describe('progress of long work without a terminal', () => {
  let clock: sinon.SinonFakeTimers

  beforeEach(() => {
    clock = sinon.useFakeTimers({toFake: ['setInterval', 'clearInterval']})
  })

  afterEach(() => clock.restore())

  function setUp(options: object = {}) {
    const {runtime, written} = fakeRuntime({isTTY: false})
    const progress = createProgress({...runtime, now: () => clock.now}, {quiet: false, verbose: false, ...options})
    return {progress, written}
  }

  it('timed steps show the elapsed time, and repeat every minute until the progress stops', () => {
    const {progress, written} = setUp()
    progress.showElapsed()
    progress.start('download')
    clock.tick(20_000)
    progress.update('boot')
    clock.tick(70_000)
    progress.stop()
    progress.start('clone')
    clock.tick(70_000)
    expect(written).to.deep.equal(['download (0s elapsed)\n', 'boot (20s elapsed)\n', 'boot (1m 20s elapsed)\n'])
  })

  it('a slow command prints no steps either', () => {
    const {progress, written} = setUp()
    progress.start('test')
    clock.tick(600_000)
    progress.update('boot')
    expect(written).to.deep.equal([])
  })

  it('parallel steps are printed once each, without percentages or byte counts', () => {
    const {progress, written} = setUp({logsSteps: true})
    for (const bytes of [1, 2, 3]) {
      for (const name of ['a', 'b']) progress.update(`upload ${name}`, bytes / 3, `${bytes} B`)
    }

    expect(written).to.deep.equal(['upload a\n', 'upload b\n'])
  })

  for (const option of ['quiet', 'hasOwnLog']) {
    it(`long work prints no steps with ${option}`, () => {
      const {progress, written} = setUp({[option]: true, logsSteps: true})
      progress.start('restore')
      clock.tick(60_000)
      expect(written).to.deep.equal([])
    })
  }
})

describe('progress on a terminal', () => {
  const left = (act: (progress: ReturnType<typeof createProgress>) => void) => {
    const {runtime, written} = fakeRuntime({isTTY: true, columns: 80})
    const progress = createProgress(runtime, {quiet: false, verbose: false})
    act(progress)
    progress.stop()
    return written.join('')
  }

  it('progress leaves a line for notes, and none for stopped steps', () => {
    expect(left((progress) => (progress.start('clone'), progress.stop()))).to.equal('')
    expect(left((progress) => (progress.start('clone'), progress.note('on pve1')))).to.equal('on pve1\n')
  })
})

describe('prompts', () => {
  it('a prompt without a terminal is a usage error that names the flag', async () => {
    const {runtime} = fakeRuntime({isTTY: false})
    const prompt = createPrompt(runtime, {noInput: false, signal: new AbortController().signal})
    expect(prompt.possible).to.equal(false)
    for (const answer of [
      await prompt.confirm('Delete web?', '--yes'),
      await prompt.confirmName('Delete web?', 'web', '--yes'),
      await prompt.text('User:', '--yes'),
      await prompt.secret('Password:', '--yes'),
    ]) {
      expect(expectErr(answer)).to.deep.include({kind: 'usage', hint: 'pass --yes'})
    }
  })

  it('does not open stdin for a command that asks nothing', () => {
    const {runtime} = fakeRuntime({isTTY: true, columns: 80})
    const openStdin = sinon.stub().returns(runtime.stdin)
    Object.defineProperty(runtime, 'stdin', {get: openStdin})

    createPrompt(runtime, {noInput: false, signal: new AbortController().signal})

    expect(openStdin.called).to.equal(false)
  })

  it('--no-input disables prompts, even on a terminal', async () => {
    const {runtime} = fakeRuntime({isTTY: true, columns: 80})
    const prompt = createPrompt(runtime, {noInput: true, signal: new AbortController().signal})
    const failed = expectErr(await prompt.confirm('Delete web?', '--yes'))
    expect(failed.message).to.include('--no-input')
  })
})
