import {expect} from 'chai'

import {createProgress} from '../../../src/cli/terminal/progress.js'
import {createPrompt} from '../../../src/cli/terminal/prompt.js'
import type {Runtime} from '../../../src/cli/process/runtime.js'

function fakeRuntime(stderr: {isTTY: boolean; columns?: number}): {runtime: Runtime; written: string[]} {
  const written: string[] = []
  const runtime: Runtime = {
    argv: [],
    cwd: '/',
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

  it('progress prints only notes without a terminal', () => {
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
      expect(answer._unsafeUnwrapErr()).to.deep.include({kind: 'usage', hint: 'pass --yes'})
    }
  })

  it('--no-input disables prompts, even on a terminal', async () => {
    const {runtime} = fakeRuntime({isTTY: true, columns: 80})
    const prompt = createPrompt(runtime, {noInput: true, signal: new AbortController().signal})
    const failed = (await prompt.confirm('Delete web?', '--yes'))._unsafeUnwrapErr()
    expect(failed.message).to.include('--no-input')
  })
})
