import {failure, type Failure} from '../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../domain/text/advice.js'
import {shortList} from '../domain/text/lines.js'
import {isCausedByRead, type WorkLog} from '../repositories/work-log.js'

const MAX_LISTED_STEPS = 20

/**
 * Adds what was done, and how to go on, to a failure that a failed read has caused. The kind stays the same.
 * @param check a command that shows the result of the change
 */
export function withWorkDone(failed: Failure, log: WorkLog, check?: Prose): Failure {
  const {done, running} = log
  // A creation names its own steps, and a rollback has undone the work.
  const isExplained = failed.details?.failedStep !== undefined || failed.kind === 'rolled-back'
  if (!isCausedByRead(failed, log) || isExplained || done.length + running.size === 0) return failed

  const facts = [failed.message]
  const hints = [failed.hint]
  if (done.length > 0) facts.push(`Already done: ${done.join('; ')}`)
  if (running.size > 0) {
    facts.push(`Already started: ${[...running.values()].join('; ')}`)
    hints.push(prose`To wait for that: ${homelab`proxmox task wait ${[...running.keys()]}`}`)
  }

  const advice = 'Check the result before you repeat the command'
  hints.push(check === undefined ? advice : prose`${advice}: ${check}`)
  return {
    ...failed,
    message: facts.join('. '),
    hint: sentences(...hints),
    details: {...failed.details, completed: [...done]},
  }
}

/**
 * The failure for a `--jq` filter that failed after the command had made its change. It names the steps, because the
 * result may hold a secret. So may jq's message, which quotes the values that it cannot process.
 */
export function filterFailedAfterChange(commandWords: readonly string[], logs: readonly WorkLog[]): Failure {
  const done = logs.flatMap((log) => log.done)
  const facts = [`"${commandWords.join(' ')}" has run, but the --jq filter failed on its result`]
  if (done.length > 0) facts.push(`Already done: ${shortList(done, MAX_LISTED_STEPS)}`)

  return failure('unexpected', facts.join('. '), {
    hint: prose`Check the result before you repeat the command. To see its JSON fields: ${homelab`${commandWords} --help`}`,
    details: {completed: done},
  })
}
