import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import {successfulValues, type TargetResult} from '../operation/fan-out.js'

/** Evaluates the successful results, and adds a single finding for all missing ones. */
export function evaluateResults<T>(
  check: string,
  results: readonly TargetResult<T>[],
  judge: (values: T[]) => Diagnosis[],
): Diagnosis[] {
  const failed = results.filter((result) => !result.ok)
  const [first] = failed
  const where = failed.length === results.length ? undefined : failed.map(({target}) => target).join(', ')
  return [...judge(successfulValues(results)), ...(first === undefined ? [] : [notChecked(check, first.error, where)])]
}
