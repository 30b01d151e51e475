import type {Autopilot} from '../autopilot.js'
import {copyStatus, mostCopyAge} from '../backup/status.js'
import {Outbox} from '../channels/outbox.js'
import {copyTargets} from '../settings/copy.js'
import {momentsIn} from '../../domain/time/zone.js'

/**
 * Reports each place that has had no new copy of a service for two of its intervals, whatever the reason is. Until then, a failed
 * copy is only made up for.
 */
export function reportOverdue(autopilot: Autopilot): void {
  const {settings, state, timing} = autopilot
  const [now, looks, outbox] = [timing.now(), state.looks(), autopilot.part(Outbox)]
  state.transaction(() => {
    for (const target of copyTargets(settings)) {
      const {name, place, service} = target
      const backup = state.newestBackup(service.name, 'verified')
      const copy = state.newestBackup(name, 'verified')
      // If there is nothing to copy, the backups are the problem.
      if (backup === undefined) continue
      const job = `wanted ${name}`
      const wantedAt = Math.min(state.lastTime(job) ?? now, now)
      state.setLastTime(job, wantedAt)
      const {problem} = copyStatus(target, {settings, state, now, look: looks.get(name)})
      const isOld = now - (copy?.time ?? wantedAt) > mostCopyAge(settings, place, now) * 1000
      if (isOld && copy?.run !== backup.run) {
        const last = copy === undefined ? '' : `\nThe last copy is of ${momentsIn(settings.timeZone)(copy.time)}.`
        outbox.queue('backup_stale', name, `${problem}${last}`)
      }

      // Other places recover with the run that makes their next copy.
      const isWhole = problem === undefined && state.backups(name).every((one) => one.state !== 'damaged')
      if (place.isSynced && isWhole && state.messages.isOpen('backup', name))
        outbox.queue('service_recovered', name, 'a new copy has arrived', {topic: 'backup'})
    }
  })
}
