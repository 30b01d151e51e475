import {Readable} from 'node:stream'
import {expect} from 'chai'
import {readBytes} from '../../../../src/cli/process/read-file.js'
import {runProcess, type ProcessPlan} from '../../../../src/cli/process/run.js'
import {processRuntime, type Runtime} from '../../../../src/cli/process/runtime.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('local programs', () => {
  const run = async (script: string, more: Partial<ProcessPlan> = {}, runtime: Partial<Runtime> = {}) => {
    const plan = {program: 'sh', args: ['-c', script], stdin: 'none', stdout: 'keep', stderr: 'keep'} as const
    const ended = await runProcess({...processRuntime(), ...runtime}, {...plan, missing: 'install it', ...more})
    return ended.map(({exitCode, stderr, stdout}) => [exitCode, String(stdout), String(stderr)])
  }

  const typed = (...pieces: string[]) => Readable.from(pieces.map((piece) => Buffer.from(piece)))

  it('a program returns its exit code and output', async () => {
    expect(expectOk(await run('echo out; echo err >&2; exit 3'))).to.deep.equal([3, 'out\n', 'err\n'])
    expect(expectOk(await run('kill -TERM $$'))).to.deep.equal([143, '', ''])
  })

  it('only the last MiB of the error output is kept, but all of the output', async () => {
    const flood = 'head -c 3000000 /dev/zero'
    const [, stdout, stderr] = expectOk(await run(`${flood}; ${flood} >&2; printf end >&2`)).map(String)
    expect([stdout!.length, stderr!.length, stderr!.slice(-3)]).to.deep.equal([3_000_000, 1024 * 1024, 'end'])
  })

  it('a program may read all or part of its input', async () => {
    expect(expectOk(await run('cat', {stdin: typed('a', 'b')}))).to.deep.equal([0, 'ab', ''])
    const endless = Readable.from(
      (function* () {
        for (;;) yield Buffer.alloc(100_000, 'x')
      })(),
    )
    expect(expectOk(await run('head -c 2', {stdin: endless}))).to.deep.equal([0, 'xx', ''])
    expect(expectOk(await run('cat'))).to.deep.equal([0, '', ''])
  })

  it("a program's output can go to the command's own streams", async () => {
    const shown: string[] = []
    const stream = (name: string) => ({isTTY: false, write: (text: unknown) => void shown.push(`${name} ${text}`)})
    const runtime = {pipesChildren: true, stdout: stream('out'), stderr: stream('err')}
    const ended = await run('echo a; cat <&0 >&2', {stdin: typed('b'), stdout: 'pass', stderr: 'pass'}, runtime)
    expect([expectOk(ended), shown.toSorted()]).to.deep.equal([
      [0, '', ''],
      ['err b', 'out a\n'],
    ])
  })

  it('a program inherits the environment, plus added variables', async () => {
    const env = {PATH: process.env['PATH'], OURS: '1', BOTH: '1'}
    expect(expectOk(await run('echo $OURS $BOTH', {env: {BOTH: '2'}}, {env}))[1]).to.equal('1 2\n')
  })

  it('a program is stopped when the command is interrupted', async () => {
    const stop = new AbortController()
    const stdout = async () => stop.abort()
    expect(expectOk(await run('echo; exec sleep 60', {stdout, signal: stop.signal}))[0]).to.equal(143)
  })

  it('a missing program is a failure', async () => {
    expect(expectErr(await run('', {program: '/no/such/program'}))).to.deep.equal({
      kind: 'not-supported',
      message: 'cannot start /no/such/program: program not found',
      hint: 'install it',
      details: {program: '/no/such/program'},
    })
  })
})

describe('a limited input', () => {
  const cases: readonly [maxBytes: number, text: string][] = [
    [1, 'ab'],
    [3, 'abcd'],
    [4, 'abcde'],
    [5, 'abcdef'],
    [6, 'abcdef'],
    [9, 'abcdef'],
  ]
  for (const [maxBytes, text] of cases) {
    it(`an input limit of ${maxBytes} reads at most one extra byte`, async () =>
      expect(String(expectOk(await readBytes(Readable.from(['abc', 'def']), 'x', maxBytes)))).to.equal(text))
  }
})
