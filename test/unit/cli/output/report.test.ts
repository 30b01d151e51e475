import {expect} from 'chai'
import {reportFailure, reportLine} from '../../../../src/cli/output/report.js'
import {exitCodeOfResults, failedText, summarizeResults} from '../../../../src/cli/output/results.js'
import type {Runtime} from '../../../../src/cli/process/runtime.js'
import {failure} from '../../../../src/domain/failure.js'
import {homelab, prose} from '../../../../src/domain/text/advice.js'
import type {TargetResult} from '../../../../src/services/operation/fan-out.js'

const UPID = 'UPID:pve1:1:'

describe('a failure', () => {
  const report = async (env: Record<string, string>) => {
    let written = ''
    const runtime = {env, stderr: {isTTY: false, write: (text: string) => void (written += text)}} as unknown as Runtime
    await reportLine('warning', 'late', runtime)
    const failed = failure('task-failed', 'no backup:\n\n  disk full ', {
      hint: 'free some space,\nthen try again',
      upid: UPID,
      taskLog: ['copying', 'no space left'],
    })
    await reportFailure(failed, runtime, false)
    return written.replaceAll('\u001B', '^')
  }

  it('a failure prints one line, followed by the task, its log and the hint', async () => {
    expect(await report({})).to.equal(
      `warning: late
error: no backup:
  disk full
task: ${UPID}
  copying
  no space left
hint: free some space, then try again
`,
    )
  })

  it('a hint that lists commands keeps one line for each, also without a terminal', async () => {
    let written = ''
    const runtime = {env: {}, stderr: {write: (text: string) => void (written += text)}} as unknown as Runtime
    const hint = prose`Run one of these:\nfirst: ${homelab`doctor`}\nsecond: ${homelab`top`}`
    await reportFailure(failure('usage', 'choose', {hint}), runtime, false)
    expect(written).to.equal('error: choose\nhint: Run one of these:\n  first: homelab doctor\n  second: homelab top\n')
  })

  it('a failure is highlighted in colour', async () => {
    expect(await report({FORCE_COLOR: '1'})).to.equal(
      `^[1m^[33mwarning:^[39m^[22m late
^[1m^[31merror:^[39m^[22m no backup:
  disk full
^[2mtask:^[22m ${UPID}
^[2m  copying^[22m
^[2m  no space left^[22m
^[1mhint:^[22m free some space, then try again
`,
    )
  })
})

describe('results for several targets', () => {
  const ok = (target: string): TargetResult<object> => ({target, ok: true, value: {size: 1}})
  const failed = (target: string, kind: 'not-found' | 'refused'): TargetResult<object> => ({
    target,
    ok: false,
    error: failure(kind, 'it failed'),
  })
  const cases: readonly [what: string, done: readonly TargetResult<object>[], requested: number, code: number][] = [
    ['nothing', [], 0, 0],
    ['success', [ok('a'), ok('b')], 2, 0],
    ['one success', [ok('a'), failed('b', 'refused')], 2, 9],
    ['one reason', [failed('a', 'refused'), failed('b', 'refused')], 2, 8],
    ['two reasons', [failed('a', 'refused'), failed('b', 'not-found')], 2, 9],
    ['some that were not started', [failed('a', 'refused')], 2, 9],
  ]
  for (const [what, done, requested, code] of cases) {
    it(`ends with ${code} after ${what}`, () => expect(exitCodeOfResults(done, requested)).to.equal(code))
  }

  it('the summary counts all targets, including those that were not started', () => {
    const done = [ok('a'), failed('b', 'refused')]
    expect(summarizeResults(done, 2).summary).to.deep.equal({ok: 1, failed: 1})
    expect(summarizeResults(done, 5)).to.deep.equal({
      results: [
        {target: 'a', ok: true, size: 1},
        {target: 'b', ok: false, error: {code: 'refused', message: 'it failed', exitCode: 8}},
      ],
      summary: {ok: 1, failed: 1, skipped: 3},
    })
  })

  it("a target's failure includes its task or missing privilege, but no other hint", () => {
    const text = (extras: object) => failedText({target: 'a', error: failure('permission', 'it failed', extras)})
    expect(text({hint: 'try again'})).to.equal('a: it failed')
    expect(text({upid: UPID})).to.equal(`a: it failed\n  task: ${UPID}`)
    expect(text({upid: UPID, hint: 'see its log'})).to.equal('a: it failed\n  see its log')
    expect(text({hint: 'grant it', details: {reason: 'privilege-missing'}})).to.equal('a: it failed\n  grant it')
  })
})
