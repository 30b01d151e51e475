import {inspect} from 'node:util'
import {expect} from 'chai'
import type {Result} from 'neverthrow'

/** Returns the value of a success. Otherwise fails the test, and shows the failure. */
export function expectOk<T>(result: Result<T, unknown>): T {
  if (result.isErr()) expect.fail(`expected success, but got ${inspect(result.error, {depth: 5})}`)
  return result.value
}

/** Returns the error of a failure. Otherwise fails the test, and shows the value. */
export function expectErr<E>(result: Result<unknown, E>): E {
  if (result.isOk()) expect.fail(`expected a failure, but got ${inspect(result.value)}`)
  return result.error
}
