import {expect} from 'chai'
import {CALM, withResult, type CheckResult} from '../../../../src/autopilot/monitoring/unstable.js'

const MINUTE = 60_000
const OUTCOMES: Readonly<Record<string, CheckResult['outcome']>> = {
  x: 'failed',
  X: 'failed',
  D: 'outage',
  m: 'excused',
  M: 'excused',
}

/**
 * Judges a timeline with one character for each check:
 * - `.` passes, `x` fails, `D` finds the service down, and `m` is excused, as during maintenance.
 * - `c` passes, `X` fails and `M` is excused, each after a crash of the container `web`.
 * - `o` passes after a crash of another container, and `3` after three crashes of `web`.
 *
 * Returns the numbers of the checks at which the service becomes unstable, or stable again.
 */
function changesOf(checks: string, intervalMs = MINUTE): number[] {
  const changes: number[] = []
  let timeline = CALM
  for (const [index, check] of checks.split('').entries()) {
    const at = index * intervalMs
    const name = check === 'o' ? 'worker' : 'web'
    const length = check === '3' ? 3 : Number('cXMo'.includes(check))
    const crashes = Array.from({length}, () => ({id: name, name, at}))
    const next = withResult(timeline, {at, outcome: OUTCOMES[check] ?? 'passed', reason: '502', crashes}, 15 * MINUTE)
    if ((next.unstable === undefined) !== (timeline.unstable === undefined)) changes.push(index + 1)

    timeline = next
  }

  return changes
}

const passes = (count: number): string => '.'.repeat(count)

describe('the rule for unstable services', () => {
  const alerting: readonly [string, string, number[], number?][] = [
    ['two of three checks fail', 'xx.'.repeat(20), [9]],
    ['every second check fails', 'x.'.repeat(20), [10]],
    ['every third check fails', 'x..'.repeat(20), [14]],
    ['failures go on around maintenance', 'x.x.x.mmmm.x.x.', [15]],
    ['failures go on around an outage', 'x.x.x.xxD.x.x.', [14]],
    ['a container crashes before each check', 'c'.repeat(40), [3]],
    ['a container crashes three times between two checks', '.3', [2]],
    ['a container crashes every seven minutes', `c${passes(6)}`.repeat(8), [15]],
    ['some checks catch a container in its crash', '.X.Xc', [5]],
    ['crashes go on after an update', 'mM3ccc', [6]],
    ['crashes every five minutes are checked every five seconds', `c${passes(59)}`.repeat(5), [121], 5000],
    ['failures stop, and a quiet period follows', 'xx.xx.x.' + passes(20), [8, 22]],
    ['crashes stop, and a quiet period follows', 'ccc' + passes(20), [3, 18]],
    ['a crash restarts the quiet period', `ccc${passes(10)}c${passes(20)}`, [3, 29]],
    ['a short outage interrupts the trouble', 'cccxxD....', [3]],
    ['failures go on after a short outage', 'x.x.x.x.x.' + 'xxD.'.repeat(2) + 'xx.'.repeat(6), [10]],
    ['a short outage is the last of the failures', 'xx.xx.x.xxD' + passes(20), [8, 26]],
    ['a long outage ends the trouble', `ccc${'D'.repeat(20)}..`, [3, 24]],
  ]
  for (const [title, checks, changes, intervalMs] of alerting) {
    it(`alerts once if ${title}`, () => {
      expect(changesOf(checks, intervalMs)).to.deep.equal(changes)
    })
  }

  const quiet: readonly [string, string, number?][] = [
    ['all checks pass', passes(40)],
    ['one restart fails two checks', '..xx' + passes(20)],
    ['two restarts fail two checks each', '..xx..xx' + passes(20)],
    ['every fourth check fails', 'x...'.repeat(20)],
    ['the failures make an outage', '.xxDDDDD' + passes(20)],
    ['the failures make three outages', 'xxD.'.repeat(3)],
    ['the failures make an outage at a high threshold', '.xxxxxxxD..'],
    ['the failures begin just before maintenance', '.xxm'.repeat(5)],
    ['the service starts slowly after maintenance', 'mxx.'.repeat(5)],
    ['a container crashes twice', '.c.c' + passes(20)],
    ['a container crashes every eight minutes', `c${passes(7)}`.repeat(8)],
    ['two containers crash twice each', 'coco..'],
    ['a container crashes during an update', '.MMMM..'],
    ['the first check after an update finds its crashes', '.mm3..'],
    ['the crashes make an outage', '.XXXD..'],
    ['one failure follows each outage', 'xxD.x.'.repeat(4)],
    ['one restart by hand follows each crash', '.cm.'.repeat(2) + passes(20)],
    ['hourly checks find one crash each', 'cccccc', 60 * MINUTE],
  ]
  for (const [title, checks, intervalMs] of quiet) {
    it(`stays quiet if ${title}`, () => {
      expect(changesOf(checks, intervalMs)).to.deep.equal([])
    })
  }
})
