import {defined} from '../../../domain/defined.js'
import {nextScheduled} from '../../../domain/time/schedule.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {primaryTarget} from '../../core/settings/target.js'
import {schedulesOf, type CatalogView} from './target-status.js'

export interface BackupSchedule {
  readonly schedule: string
  readonly timeZone: string
  /** The ID of the Proxmox job that makes the backups. */
  readonly job?: string
  /** In ms since 1970. Absent if the schedule never comes again. */
  readonly nextAt?: number
}

/** Returns when a service is backed up, as of the last scan. Undefined if nothing backs it up. */
export function backupScheduleOf(view: CatalogView, service: ServiceSettings, now: number): BackupSchedule | undefined {
  const target = primaryTarget(view.settings, service)
  const scan = view.catalog.scan(target)
  if (!service.backup || scan?.isUnscheduled) return undefined

  const {backup, timeZone} = schedulesOf(view, target)
  const next = nextScheduled(backup.schedule, now / 1000, timeZone)
  return {schedule: backup.schedule, timeZone, ...defined({job: scan?.job?.id, nextAt: next && next * 1000})}
}
