import {differenceLines} from '../../domain/guest-config/config.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {topicOf, guestLabel, type Guest} from '../../domain/guest.js'

import type {ConfigPreview, ConfigChange} from '../../services/guest-config/config.js'
import type {Hints} from '../output/hints.js'

/** Describes the planned changes to a configuration. */
export function plannedSentence(guest: Guest, {changes}: ConfigPreview, verb: string): string {
  const label = `${guestLabel(guest)} on ${guest.node}`
  if (changes.length === 0) return `${label}: no changes`
  return [`would ${verb} ${label}:`, ...differenceLines(changes).map((line) => `  ${line}`)].join('\n')
}

/** Describes the changes of a configuration, and whether a restart is needed. */
export function changedSentence(changed: ConfigChange, past: string, hints: Hints): string {
  const label = `${guestLabel(changed)} on ${changed.node}`
  if (!changed.changed) return `${label}: no changes`
  if (changed.upid !== undefined) return changed.upid
  const command = hints.inText(`homelab proxmox ${topicOf(changed.type)}`)
  const name = changed.name ?? changed.vmid
  const warned = changed.task?.outcome === 'warnings' ? ` with warnings (${changed.task.exitStatus})` : ''
  return [
    `${label} ${past}${warned}:`,
    ...differenceLines(changed.changes).map((line) => `  ${line}`),
    ...(changed.pendingRestart === undefined
      ? []
      : [`${changed.pendingRestart.join(', ')} takes effect after a restart: ${command} reboot ${shellWord(name)}`]),
    ...(changed.noCloudInitDrive === true
      ? [
          `The VM has no cloud-init drive. To add one: ${command} config set ${shellWord(name)} ${changed.cloudInitSlot ?? 'SLOT'}=STORAGE:cloudinit`,
        ]
      : []),
    ...(changed.pendingCloudInit === true
      ? [
          `To update the cloud-init drive: ${command} cloudinit regenerate ${shellWord(name)}; the guest reads it when it starts`,
        ]
      : []),
  ].join('\n')
}
