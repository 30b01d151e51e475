import {failureExitCode} from '../domain/failure.js'
import {wantsErrorDocument} from './output/format.js'
import {reportFailure} from './output/report.js'
import {printableLines} from './output/text-width.js'
import {processRuntime} from './process/runtime.js'
import {failureFromError} from './usage-errors.js'

/** Reports an error that no command has handled. Returns the exit code. */
export async function reportUncaught(error: unknown, argv: readonly string[]): Promise<number> {
  const runtime = processRuntime()
  const failed = failureFromError(error, {command: [], flags: [], args: [], argv})
  if (argv.includes('--debug') && error instanceof Error) {
    runtime.stderr.write(`${printableLines(error.stack ?? error.message)}\n`)
  }

  await reportFailure(failed, runtime, wantsErrorDocument(argv, runtime.env))
  return failureExitCode(failed)
}
