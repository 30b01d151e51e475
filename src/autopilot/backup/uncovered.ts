import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {UncoveredItem} from '../core/drivers/source.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {ALL_SERVICES} from './catalog/findings.js'
import {reportFindings} from './findings.js'

/**
 * How many items to name in an alert about data that is not backed up. It is small, because alerts are read on a phone.
 */
const MAX_LISTED = 3

/**
 * Reports each host that has data which no service backs up. If more such data appears, the host is reported again,
 * even if the user acknowledged the earlier notice. If the list only gets shorter, no new alert is sent.
 */
export async function reviewUncovered(autopilot: Autopilot, services: readonly ServiceSettings[]): Promise<void> {
  const hosts = await autopilot.drivers.uncovered?.(services)
  if (hosts === undefined || autopilot.signal.aborted) return

  const recorded = autopilot.catalog.findings(ALL_SERVICES).filter(({code}) => code === 'data-uncovered')
  if (hosts.length === 0 && recorded.length === 0) return

  const drafts = hosts.flatMap(({host, items}): FindingDraft[] => {
    const known = recorded.find(({subject}) => subject.startsWith(`${host}\n`))
    if (items === undefined) return known === undefined ? [] : [known]
    if (items.length === 0) return []

    const titles = items.map(({title}) => title)
    const isKnown = known !== undefined && titles.every((title) => known.subject.includes(`\n${title}\n`))
    return [draftFor(host, items, isKnown ? known.subject : [host, ...titles, ''].join('\n'))]
  })
  reportFindings(autopilot, {service: ALL_SERVICES, codes: ['data-uncovered']}, drafts)
}

function draftFor(host: string, items: readonly UncoveredItem[], subject: string): FindingDraft {
  const listed = items.slice(0, MAX_LISTED).map(({title}) => title)
  const more = items.length > MAX_LISTED ? ` and ${items.length - MAX_LISTED} more` : ''
  return {
    code: 'data-uncovered',
    subject,
    severity: 'notice',
    message: `no service backs up ${listed.join(', ')}${more} on ${host}`,
    advice: prose`To see the lines to add to the config file: ${homelab`autopilot validate --online`}`,
  }
}
