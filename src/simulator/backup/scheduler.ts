import {parseCalendarEvent} from '../../domain/time/calendar-event.js'
import {zonedNextRun} from '../../domain/time/zoned-run.js'
import type {PropertyRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {startBackup} from './vzdump.js'

/** How often the nodes check whether a job is due. */
const ROUND_SECONDS = 60
/** Options of a planned job that are not options of the backup itself. */
const PLANNING = new Set(['comment', 'enabled', 'id', 'next-run', 'repeat-missed', 'schedule', 'type'])

/** Starts planned backup jobs when they are due. Each node backs up its own guests, as root@pam. */
export function startBackupScheduler(world: World): void {
  let checked = world.clock.now()
  world.clock.every(ROUND_SECONDS, () => {
    const since = checked
    checked = world.clock.now()
    for (const job of world.store.of('backupJobs').values()) runWhereDue(world, job, since)
  })
}

function runWhereDue(world: World, job: PropertyRecord, since: number): void {
  const event = parseCalendarEvent(String(job['schedule'] ?? ''))
  if (event.isErr() || job['enabled'] === 0) return

  for (const {node, power, timezone} of world.members()) {
    if (power !== 'on' || !world.isQuorate(node)) continue
    if (job['node'] !== undefined && job['node'] !== node) continue

    const counts = world.store.of('backupJobsSince').get(String(job['id'])) ?? 0
    const due = zonedNextRun(event.value, Math.max(since, counts), timezone)
    if (due === undefined || due > world.clock.now()) continue

    try {
      startBackup({world, node, user: 'root@pam'}, runOptions(job))
    } catch {
      // a job that cannot start only leaves a message in the node's journal
    }
  }
}

/** The options that the scheduler passes to vzdump. They name a node only if the job does, and never the job. */
export function runOptions(job: PropertyRecord): PropertyRecord {
  return {...Object.fromEntries(Object.entries(job).filter(([option]) => !PLANNING.has(option))), quiet: 1}
}
