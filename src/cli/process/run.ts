import {ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {MIB} from '../../domain/units.js'
import type {Runtime} from './runtime.js'
import type {ShellCommand} from './shell.js'

export interface ProcessPlan extends ShellCommand {
  /** `pass`: the program reads our stdin; `none`: it has no input. */
  readonly stdin: AsyncIterable<Uint8Array> | 'none' | 'pass'
  /** `pass`: the program writes to our stdout; `keep`: its output is returned at the end; a function receives it in pieces. */
  readonly stdout: 'keep' | 'pass' | ((bytes: Uint8Array) => Promise<void>)
  /** `keep` returns only the last MiB, because a hostile machine can send error output without end. */
  readonly stderr: 'keep' | 'pass'
  /** Additional environment variables. */
  readonly env?: Readonly<Record<string, string>>
  /** Terminates the program. */
  readonly signal?: AbortSignal
  /** Hint for a program that is not installed. */
  readonly missing: string
}

export interface ProcessEnd {
  /** Exit code; as in a shell, 128 plus the signal number if a signal ended the program. */
  readonly exitCode: number
  readonly stdout: Uint8Array
  readonly stderr: Uint8Array
}

/**
 * Runs a program on this machine, and waits until it ends. No shell is involved. Fails with `not-supported` if the
 * program cannot be started.
 */
export function runProcess(runtime: Runtime, plan: ProcessPlan): ResultAsync<ProcessEnd, Failure> {
  return ResultAsync.fromPromise(start(runtime, plan), (error) => {
    const {code, message} = error as NodeJS.ErrnoException
    return failure(
      'not-supported',
      `cannot start ${plan.program}: ${code === 'ENOENT' ? 'program not found' : message}`,
      {hint: plan.missing, details: {program: plan.program}},
    )
  })
}

async function start(runtime: Runtime, plan: ProcessPlan): Promise<ProcessEnd> {
  const [{spawn}, {constants}] = await Promise.all([import('node:child_process'), import('node:os')])
  // Inherited streams let the program detect a terminal.
  const ours = runtime.pipesChildren === true ? 'pipe' : 'inherit'
  const stdioMode = (stream: ProcessPlan['stderr' | 'stdin' | 'stdout']) => (stream === 'pass' ? ours : 'pipe')
  const child = spawn(plan.program, [...plan.args], {
    cwd: runtime.cwd,
    env: {...runtime.env, ...plan.env},
    windowsVerbatimArguments: plan.windowsVerbatimArguments,
    stdio: [plan.stdin === 'none' ? 'ignore' : stdioMode(plan.stdin), stdioMode(plan.stdout), stdioMode(plan.stderr)],
  })
  const stop = (): void => void child.kill('SIGTERM')
  plan.signal?.addEventListener('abort', stop)
  const ended = new Promise<{code: number | null; signal: NodeJS.Signals | null}>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code, signal) => resolve({code, signal}))
  })
  try {
    const [{code, signal}, stdout, stderr] = await Promise.all([
      ended,
      drain(child.stdout, plan.stdout === 'pass' ? (bytes) => runtime.stdout.write(bytes) : plan.stdout),
      plan.stderr === 'pass' ? drain(child.stderr, (bytes) => runtime.stderr.write(bytes)) : tail(child.stderr, MIB),
      feed(child.stdin, plan.stdin === 'pass' ? runtime.stdin : plan.stdin, ended),
    ])
    return {exitCode: code ?? 128 + (signal === null ? 0 : constants.signals[signal]), stdout, stderr}
  } finally {
    plan.signal?.removeEventListener('abort', stop)
  }
}

/** Passes on the output of the program. A slow receiver makes the program wait. */
async function drain(
  stream: AsyncIterable<Uint8Array> | null,
  take: 'keep' | ((bytes: Uint8Array) => Promise<void> | void),
): Promise<Uint8Array> {
  const kept: Uint8Array[] = []
  for await (const chunk of stream ?? []) {
    if (take === 'keep') kept.push(chunk)
    else await take(chunk)
  }

  return Buffer.concat(kept)
}

async function tail(stream: AsyncIterable<Uint8Array> | null, maxBytes: number): Promise<Uint8Array> {
  let kept = Buffer.alloc(0)
  for await (const chunk of stream ?? []) kept = Buffer.concat([kept, chunk]).subarray(-maxBytes)
  return kept
}

/** Sends the input to the program. The program may exit, or close its stdin, before it has read everything. */
async function feed(
  sink: NodeJS.WritableStream | null,
  source: AsyncIterable<Uint8Array | string> | 'none',
  ended: Promise<unknown>,
): Promise<void> {
  if (sink === null || source === 'none') return

  let open = true
  const closed = new Promise<void>((resolve) => sink.once('error', () => resolve()))
  const over = Promise.race([ended.catch(() => {}), closed]).then(() => {
    open = false
  })
  const work = async (): Promise<void> => {
    for await (const chunk of source) {
      if (!open) return
      if (!sink.write(chunk)) await Promise.race([new Promise((resolve) => sink.once('drain', resolve)), over])
    }

    sink.end()
  }

  await Promise.race([work(), over])
}
