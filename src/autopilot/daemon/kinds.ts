import type {Autopilot} from '../autopilot.js'
import {RestoreRuns} from '../jobs/restore.js'
import {BackupRuns} from '../jobs/backup.js'
import {CopyRuns} from '../jobs/replicate.js'
import {RestoreTests} from '../restore-tests/runs.js'
import {StartRuns, StopRuns} from '../runs/power.js'
import {RollbackRuns} from '../update-runs/rollbacks.js'
import {UpdateRuns} from '../update-runs/updates.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {RunKind} from '../state/state.js'

/** Creates separate services for each run, so that nothing is cached from earlier ones (see `Autopilot.anew`). */
export function runsOf(autopilot: Autopilot) {
  const now = autopilot.anew()
  return {
    backup: now.part(BackupRuns),
    copy: now.part(CopyRuns),
    restore: now.part(RestoreRuns),
    'restore-test': now.part(RestoreTests),
    rollback: now.part(RollbackRuns),
    start: now.part(StartRuns),
    stop: now.part(StopRuns),
    update: now.part(UpdateRuns),
  }
}
export type Runs = ReturnType<typeof runsOf>

/** How many services each kind works on at the same time. */
export const PARALLEL: Readonly<Record<keyof Runs, number>> = {
  backup: 4,
  copy: 2,
  restore: 1,
  'restore-test': 1,
  rollback: 1,
  start: 1,
  stop: 1,
  update: 1,
}

/** What users can ask for, and the services that are meant if none is named. */
export const ASKED = {
  backup: (service: ServiceSettings) => service.backup,
  update: (service: ServiceSettings) => service.update !== undefined,
  'restore-test': undefined,
  rollback: undefined,
  start: undefined,
  stop: undefined,
}
export const isAsked = (kind: string): kind is keyof typeof ASKED => Object.hasOwn(ASKED, kind)

/**
 * The kinds that are continued after an interruption. Others are left to users: rollbacks delete data that were stored since, a
 * user may be repairing an upgraded node, drills have manual steps, and nobody expects a late start or stop.
 */
const CONTINUED = ['backup', 'copy', 'restore', 'restore-test', 'update'] as const
export const isContinued = (kind: RunKind): kind is (typeof CONTINUED)[number] =>
  (CONTINUED as readonly string[]).includes(kind)
