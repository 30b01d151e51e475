/** Joins small questions to a host, because starting a program or an SSH session costs more than most answers. */

import {ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {query} from './paths.js'
import type {Programs} from './program.js'
import type {RemoteHost} from './remote-host.js'

/** A question about some paths of a host. */
export interface PathQuery<T> {
  /** Gets the paths as its arguments, and prints records that end with NUL. */
  readonly script: string
  parse(records: readonly string[], paths: readonly string[]): T
}

type Answers<Queries> = {-readonly [Index in keyof Queries]: Queries[Index] extends PathQuery<infer T> ? T : never}

/** The record between two answers. No absolute path equals it. */
const NEXT = 'homelab:next'

/**
 * Runs queries about the same paths in one shell, one after the other. Fails like `Programs.run` at the first script that
 * fails, and with `task-failed` if an answer is missing.
 */
export function queryPaths<const Queries extends readonly PathQuery<unknown>[]>(
  queries: Queries,
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Answers<Queries>, Failure> {
  const joined = queries.map(({script}) => `(\n${script}\n) || exit`).join(`\nprintf '${NEXT}\\0'\n`)
  return query(joined, ['sh', ...paths], host, programs).andThen((records) => {
    const answers: string[][] = [[]]
    for (const record of records) {
      if (record === NEXT) answers.push([])
      else answers.at(-1)!.push(record)
    }

    if (answers.length !== queries.length) {
      return fail('task-failed', `${host?.destination ?? 'this machine'} gave an incomplete answer about its files`)
    }

    return ok(queries.map((asked, index) => asked.parse(answers[index]!, paths)) as Answers<Queries>)
  })
}
