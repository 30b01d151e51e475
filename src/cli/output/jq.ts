import {existsSync} from 'node:fs'
import {Worker} from 'node:worker_threads'
import {ok, type Result} from 'neverthrow'

import {fail, type Failure} from '../../domain/failure.js'

export interface JqTask {
  /** Input as JSON. */
  readonly input: string
  readonly program: string
}

export type JqAnswer = {readonly message: string} | {readonly output: string}

/**
 * Runs a jq program on a JSON value, with jq compiled to WebAssembly. The output is that of `jq -r`: strings raw, everything else
 * as JSON.
 * @returns the output with its line ends; a `usage` failure with jq's own message; `interrupted` if the signal was aborted
 */
export async function runJq(value: unknown, program: string, signal?: AbortSignal): Promise<Result<string, Failure>> {
  const task: JqTask = {input: JSON.stringify(value), program: program.trim() === '' ? '.' : program}
  const worker = startWorker(task)
  const stop = (): void => void worker.terminate()
  signal?.addEventListener('abort', stop)
  const answer = await new Promise<JqAnswer | undefined>((resolve) => {
    worker.once('message', resolve)
    worker.once('error', (error) => resolve({message: error.message}))
    worker.once('exit', () => resolve(undefined))
    if (signal?.aborted === true) stop()
  })
  signal?.removeEventListener('abort', stop)
  if (answer === undefined) return fail('interrupted', 'interrupted')
  return 'output' in answer
    ? ok(answer.output)
    : fail('usage', `--jq: ${answer.message}`, {
        hint: 'see https://jqlang.org/manual; to see the input, use --json',
      })
}

function startWorker(task: JqTask): Worker {
  const bundled = new URL('../cli/output/jq-worker.js', import.meta.url)
  if (existsSync(bundled)) return new Worker(bundled, {workerData: task})
  // When run from the sources, a thread does not inherit the loader of the process.
  const source = JSON.stringify(new URL('jq-worker.ts', import.meta.url).href)
  const code = `require('node:module').createRequire(${source})('tsx/esm/api').register(); import(${source})`
  return new Worker(code, {eval: true, workerData: task})
}
