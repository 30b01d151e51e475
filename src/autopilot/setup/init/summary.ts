import {compact} from '../../../domain/compact.js'
import {joinProse, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {withoutLogin} from '../../core/settings/location.js'
import {nameList} from '../../core/settings/notification.js'
import type {AutopilotSettings, BackupSettings} from '../../core/settings/settings.js'
import {isEncrypted, isInCluster} from '../../core/settings/target.js'
import type {AutopilotDraft} from '../../platforms/proxmox/discovery.js'
import {jobLines, missedGuestLines, scheduleText} from './jobs.js'

/** The outcome of writing the config file in `autopilot init`, as JSON and as a human-readable summary. */
export interface Written {
  readonly result:
    | {readonly file: string; readonly services: number; readonly storage?: string; readonly jobs?: readonly string[]}
    | {
        readonly file: string
        readonly added: readonly string[]
        readonly gone: readonly string[]
        readonly isOtherCluster?: true
      }
  readonly summary: Prose
}

/**
 * Describes a new config file after it was saved.
 * @param hosted the number of services outside the cluster
 */
export function writtenOf(settings: AutopilotSettings, draft: AutopilotDraft | undefined, hosted: number): Written {
  const {backup, file} = settings
  const root =
    containerDisk(settings) ?? (backup.repository === undefined ? backup.root : withoutLogin(backup.repository))
  const {services: guests = [], storage} = draft ?? {}
  const used = [storage, ...guests.map((guest) => guest.job?.storage ?? guest.storage)]
  const storages = [...new Set(used.filter((name) => name !== undefined))]
  const where = storages.length === 0 ? root : `storage ${storages.join(' and ')}`
  const hasBothKinds = storages.length > 0 && (hosted > 0 || root !== undefined)
  const subject = hasBothKinds ? 'guest backups' : 'backups'
  const destination = where === undefined ? 'no storage for backups found' : `${subject} go to ${where}`
  const services = guests.length + hosted
  const jobs = [...new Set(compact(guests.map(({job}) => job?.id)))]
  const lines = [
    `${file} written: ${counted(services, 'service')}, ${destination}`,
    ...(hasBothKinds && root !== undefined ? [`File backups go to ${root}.`] : []),
    ...(draft === undefined ? [] : [...jobLines(draft), ...missedGuestLines(draft)]),
  ]
  return {
    result: {file, services, ...(storage !== undefined && {storage}), ...(jobs.length > 0 && {jobs})},
    summary: joinProse(lines, '\n'),
  }
}

/** Describes a new config file in a few lines, for the user to confirm. */
export function setupSummary(settings: AutopilotSettings, draft: AutopilotDraft | undefined, updates?: string): string {
  const {backup, channels, copies, services} = settings
  const excluded = [...new Set(services.flatMap(({excludedMounts = []}) => excludedMounts))]
  const backedUp = services.filter((service) => service.backup)
  const guests = backedUp.filter((service) => isInCluster(service))
  const others = backedUp.filter((service) => !isInCluster(service)).map(({name}) => name)
  const data = [...(guests.length === 0 ? [] : [counted(guests.length, 'guest')]), ...others]
  const rows = [
    ['Back up', nameList(data) || 'nothing yet'],
    ...(excluded.length === 0 ? [] : [['Without', excluded.join(', ')]]),
    ['To', addressText(backup, containerDisk(settings)) || 'no destination yet'],
    ['When', scheduleText(backedUp.length, backup.schedule, draft)],
    ['Copies', copies.map((copy) => addressText(copy.backup)).join(', ') || 'none'],
    ['Alerts', channels.map(({type}) => type).join(', ') || 'none'],
    ...(updates === undefined ? [] : [['Updates', updates === 'apply' ? 'installed at night' : 'reported']]),
  ]
  return rows.map(([label, text]) => `  ${`${label}:`.padEnd(9)} ${text}`).join('\n')
}

function containerDisk({deploy}: AutopilotSettings): string | undefined {
  return deploy?.mount && `container disk ${deploy.mount.split(',')[0]}`
}

function addressText(backup: BackupSettings, root = backup.root): string {
  const {repository, storage = backup.fallbackStorage} = backup
  const address = repository === undefined ? root : withoutLogin(repository)
  const files = address === undefined ? [] : [`${address} (${isEncrypted(backup) ? 'encrypted' : 'not encrypted'})`]
  return [...(storage === undefined ? [] : [`storage ${storage}`]), ...files].join(' and ')
}
