import {notChecked, type Diagnosis} from '../../domain/doctor/finding.js'
import type {TargetResult} from '../operation/fan-out.js'

/** The values of the successful results. */
export function valuesOf<T>(results: readonly TargetResult<T>[]): T[] {
  return results.filter((result) => result.ok).map(({value}) => value)
}

/** Evaluates the successful results, and adds a single finding for all missing ones. */
export function evaluateResults<T>(
  check: string,
  results: readonly TargetResult<T>[],
  judge: (values: T[]) => Diagnosis[],
): Diagnosis[] {
  const failed = results.filter((result) => !result.ok)
  const [first] = failed
  const where = failed.length === results.length ? undefined : failed.map(({target}) => target).join(', ')
  return [...judge(valuesOf(results)), ...(first === undefined ? [] : [notChecked(check, first.error, where)])]
}
