import type {Failure} from '../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../domain/text/advice.js'
import {isCausedByRead, type WorkLog} from '../repositories/work-log.js'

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
