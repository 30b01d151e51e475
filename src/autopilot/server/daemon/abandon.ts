import {homelab} from '../../../domain/text/advice.js'
import {nextStep} from '../../core/alert.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isOpen} from '../../core/runs/service-runs.js'
import type {ProblemEvent} from '../../core/settings/notification.js'
import type {RunOrder} from './execute.js'

interface CrashRule {
  /** Absent if only users start such runs, and see their result at once. */
  readonly event?: ProblemEvent
  /** True if a step that has begun may leave its service half changed. It then stays open for `autopilot resume`. */
  readonly changesService?: true
}

const RULES: Readonly<Record<RunOrder['kind'], CrashRule>> = {
  backup: {event: 'backup_failed'},
  copy: {event: 'backup_failed'},
  // A partly restored service is not backed up.
  restore: {event: 'backup_failed', changesService: true},
  'restore-test': {event: 'restore_test_failed'},
  rollback: {event: 'update_failed', changesService: true},
  start: {},
  stop: {},
  update: {event: 'update_failed', changesService: true},
}

/**
 * Fails the open steps of a run whose worker has crashed for the last time, and queues an alert for each.
 * @param crash how the worker ended, such as `was killed by SIGKILL`
 */
export function abandonRun({outbox, state}: Autopilot, {kind, run}: RunOrder, crash: string): void {
  const {changesService = false, event} = RULES[kind]
  const message = `the process of the ${kind} ${crash}`
  const hint =
    'Check the free memory, and that the service is running: its cleanup, such as a post hook, may not have run'
  const step = nextStep('To see more', homelab`autopilot runs ${run}`)
  state.transaction(() => {
    for (const {result, service, state: progress} of state.steps(run).filter(isOpen)) {
      const outcome = changesService && progress !== 'planned' ? 'unknown' : 'failed'
      state.endStep(run, service, outcome, {...result, kind: 'task-failed', message, hint})
      if (event === undefined) continue

      outbox.queue({event, name: service, title: `${kind} failed`, body: `${message}\n${hint}`, nextStep: step})
    }

    if (!state.steps(run).some(isOpen)) state.endRun(run)
  })
}
