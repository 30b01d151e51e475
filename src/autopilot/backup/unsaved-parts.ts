/** Reports the parts that the backups of a service leave out. For a Proxmox guest, the audit does that. */

import {homelab, prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Component} from '../core/settings/component.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, primaryTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'
import {reconcile, type FindingChanges} from './catalog/findings.js'
import {unsavedParts, waiverFor} from './catalog/parts.js'
import {assess} from './catalog/verdict.js'
import {componentOf} from './changes/components.js'
import {quoted, quotedPath} from './changes/wording.js'

/**
 * Compares the recorded findings about unsaved parts with the newest backups and the config file. They are no part of a
 * backup's receipt, so they cast no doubt on it, and a waiver ends them at once.
 */
export function unsavedPartChanges(autopilot: Autopilot): FindingChanges {
  const {catalog, settings, timing} = autopilot
  const recorded = catalog.findings()
  const changes = settings.services.map((service) => {
    const scope = {service: service.name, codes: ['part-unsaved'] as const}
    // A part that has dropped out, or cannot be read, has a finding that also holds its last backup.
    const reported = recorded
      .filter((finding) => finding.service === service.name && finding.severity === 'problem')
      .map((finding) => componentOf(finding))
    const components = service.backup && !isInCluster(service) ? newestComponents(autopilot, service) : undefined
    const parts = unsavedParts(components ?? [], service).filter(({name}) => !reported.includes(name))
    const drafts = parts.map((part) => draftFor(service, part))
    return reconcile(recorded, scope, drafts, timing.now())
  })
  return {
    current: changes.flatMap(({current}) => current),
    opened: changes.flatMap(({opened}) => opened),
    resolved: changes.flatMap(({resolved}) => resolved),
  }
}

/** The components of the newest backup at the first destination that lists them. */
export function newestComponents(
  {catalog, settings}: Pick<Autopilot, 'catalog' | 'settings'>,
  service: ServiceSettings,
): readonly Component[] | undefined {
  for (const replica of catalog.replicas(primaryTarget(settings, service))) {
    const {components} = replica.receipt
    if (components !== undefined && assess(replica).condition !== 'missing') return components
  }

  return undefined
}

function draftFor(service: ServiceSettings, part: Component): FindingDraft {
  const {leftOut = '', name, remedy = 'back it up separately'} = part
  return {
    code: 'part-unsaved',
    subject: name,
    severity: 'problem',
    message: `${quotedPath(name)} is in no backup: ${quoted(leftOut)}`,
    advice: prose`To include it: ${remedy}. Then run: ${homelab`autopilot backup run ${service.name}`}`,
    ignore: {setting: 'not_backed_up', subject: waiverFor(part)},
  }
}
