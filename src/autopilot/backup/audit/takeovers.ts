/** Reports when the autopilot starts to back up a guest that a Proxmox job used to cover. */

import type {AuditFacts} from '../../../domain/audit/facts.js'
import {guestsOfJob, isUndecided} from '../../../domain/job/job.js'
import {scheduledJobs} from '../../../domain/job/last-run.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FindingDraft} from '../../core/state/catalog-records.js'
import {LAST_JOB, makesBackups} from '../catalog/audited.js'
import {LEAVE_OUT_GUEST, reconcile} from '../catalog/findings.js'
import {applyFindings} from '../findings.js'
import {serviceOfGuest} from './scope.js'

/**
 * Keeps a notice for each guest that the autopilot has taken over. It ends when a job covers the guest again, or when
 * the autopilot no longer backs it up. Guests that are taken over together share one alert.
 */
export function reviewTakeovers(autopilot: Autopilot, facts: AuditFacts): void {
  if (facts.jobs === undefined) return

  const {catalog, settings, state, timing} = autopilot
  const jobs = scheduledJobs(facts.jobs, facts.nowMs)
  const guests = new Map(facts.audited.map(({guest}) => [serviceOfGuest(autopilot, guest), guest]))
  const changes = []
  for (const service of settings.services) {
    const {backup, name} = service
    const guest = guests.get(service)
    // The guest may only be hidden by an offline node. Closing its notice would repeat the alert later.
    if (backup && guest === undefined) continue

    const job = guest && jobs.find((candidate) => guestsOfJob(candidate, [guest]).length > 0)
    if (guest && job === undefined && jobs.some((candidate) => isUndecided(candidate, guest))) continue
    if (job !== undefined) LAST_JOB.set(state, name, job.id)

    const formerJob = LAST_JOB.get(state, name)
    const isTakenOver = backup && job === undefined && makesBackups(autopilot, service)
    const drafts = isTakenOver && formerJob !== undefined ? [takeoverNotice(name, formerJob)] : []
    changes.push(reconcile(catalog.findings(name), {service: name, codes: ['taken-over']}, drafts, timing.now()))
  }

  applyFindings(autopilot, {
    current: changes.flatMap(({current}) => current),
    opened: changes.flatMap(({opened}) => opened),
    resolved: changes.flatMap(({resolved}) => resolved),
  })
}

function takeoverNotice(service: string, job: string): FindingDraft {
  return {
    code: 'taken-over',
    subject: '',
    severity: 'notice',
    message: `the Proxmox job ${job} no longer backs up ${service}, so the autopilot does`,
    advice: LEAVE_OUT_GUEST,
  }
}
