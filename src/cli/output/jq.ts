import {existsSync} from 'node:fs'
import {Worker} from 'node:worker_threads'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'

export interface JqTask {
  /** Input as JSON; if empty, the program is only compiled. */
  readonly input: string
  readonly isCompact: boolean
  readonly program: string
}

export type JqAnswer = {readonly message: string} | {readonly output: string}

/**
 * Runs a jq program on a JSON value, with jq compiled to WebAssembly. The output is that of `jq -r`: strings raw, everything else
 * as JSON.
 * @param isCompact print each result on one line
 * @returns the output with its line ends; a `usage` failure with jq's own message; `interrupted` if the signal was aborted
 */
export async function runJq(
  value: unknown,
  program: string,
  signal?: AbortSignal,
  isCompact = false,
): Promise<Result<string, Failure>> {
  return runTask({input: JSON.stringify(value), program, isCompact}, signal)
}

/** Compiles a jq program without running it. Fails like `runJq`. */
export async function checkJq(program: string, signal?: AbortSignal): Promise<Result<unknown, Failure>> {
  return runTask({input: '', program, isCompact: false}, signal)
}

async function runTask(task: JqTask, signal?: AbortSignal): Promise<Result<string, Failure>> {
  const worker = startWorker({...task, program: task.program.trim() === '' ? '.' : task.program})
  const stop = (): void => void worker.terminate()
  signal?.addEventListener('abort', stop)
  const answer = await new Promise<JqAnswer | undefined>((resolve) => {
    worker.once('message', resolve)
    worker.once('error', (error: Error) => resolve({message: error.message}))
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
