import {singleLine} from '../../../cli/output/wrap.js'
import {EXIT_CODES, failureDocument} from '../../../domain/failure.js'
import {notDeletedText} from '../../../domain/restore-test/result.js'
import {joinProse, prose} from '../../../domain/text/advice.js'
import {oneLine} from '../../../domain/text/lines.js'
import type {TargetResult} from '../../../services/operation/fan-out.js'
import {verdictOfFailure} from '../../backup/catalog/test-outcome.js'
import {testLimitation, type RestoreTestResult} from '../../restore/restore-tests/test-restore.js'
import {RESTORE_TESTS} from './runs.js'

/** Returns the text, the JSON document and the exit code of restore tests, by the rules of `backup test`. */
export function testsReport(tested: readonly TargetResult<RestoreTestResult>[]) {
  const results = tested.map((test) => {
    if (test.ok) {
      const reason = testLimitation(test.value)
      const passed = {target: test.target, ok: true, ...test.value}
      if (test.value.leftAs !== undefined) return {...passed, ok: false, reason: notDeletedText(test.value.leftAs)}
      return reason === undefined ? passed : {...passed, ok: false, result: 'unconfirmed' as const, reason}
    }

    const {error, target} = test
    const reason = error.details?.obstacle ?? error.message
    return {target, ok: false, result: verdictOfFailure(error), reason, ...failureDocument(error)}
  })
  const count = (wanted: string): number => results.filter(({result}) => result === wanted).length
  const summary = {
    ok: results.filter(({ok}) => ok).length,
    failed: count('failed'),
    unconfirmed: count('unconfirmed'),
    skipped: count('skipped'),
  }
  const lines = tested.map((test) => {
    if (test.ok) return RESTORE_TESTS.done(test.value)

    const {details, hint, message} = test.error
    const line = oneLine(`${test.target}: ${verdictOfFailure(test.error)}: ${details?.obstacle ?? message}`)
    return hint === undefined ? line : prose`${line}\n  ${singleLine(hint)}`
  })
  const otherwise = summary.ok < results.length ? EXIT_CODES.partial : 0
  return {
    value: {results, summary},
    text: joinProse(lines, '\n') || RESTORE_TESTS.nothing,
    exitCode: summary.failed > 0 ? EXIT_CODES['check-failed'] : otherwise,
  }
}
