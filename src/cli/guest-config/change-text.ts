import {differenceLines} from '../../domain/guest-config/config.js'
import {commandTopic, guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import type {ConfigPreview, ConfigChange} from '../../services/guest-config/config.js'

/** Describes the planned changes to a configuration. */
export function plannedSentence(guest: Guest, {changes}: ConfigPreview, verb: string): string {
  const label = `${guestLabel(guest)} on ${guest.node}`
  if (changes.length === 0) return `${label}: no changes`
  return [`would ${verb} ${label}:`, ...differenceLines(changes).map((line) => `  ${line}`)].join('\n')
}

/** Describes the changes of a configuration, and whether a restart is needed. */
export function changedSentence(changed: ConfigChange, past: string): Prose {
  const label = `${guestLabel(changed)} on ${changed.node}`
  if (!changed.changed) return `${label}: no changes`
  if (changed.upid !== undefined) return changed.upid

  const topic = commandTopic(changed.type)
  const name = changed.name ?? changed.vmid
  const warned = changed.task?.outcome === 'warnings' ? ` with warnings (${changed.task.exitStatus})` : ''
  return joinProse(
    [
      `${label} ${past}${warned}:`,
      ...differenceLines(changed.changes).map((line) => `  ${line}`),
      changed.pendingRestart !== undefined &&
        prose`${changed.pendingRestart.join(', ')} takes effect after a restart: ${homelab`proxmox ${topic} reboot ${name}`}`,
      changed.noCloudInitDrive === true &&
        prose`The VM has no cloud-init drive. To add one: ${homelab`proxmox vm config set ${name} ${changed.cloudInitSlot ?? 'SLOT'}=STORAGE:cloudinit`}`,
      changed.pendingCloudInit === true &&
        prose`To update the cloud-init drive: ${homelab`proxmox vm cloudinit regenerate ${name}`}; the guest reads it when it starts`,
    ],
    '\n',
  )
}
