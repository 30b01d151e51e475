import {asTime} from '../../../cli/output/human.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {formatDuration} from '../../../domain/time/duration.js'
import type {NameMapping, Note} from '../../restore/recover/cluster/types.js'
import type {RecoveryReport, ServiceReport} from '../../restore/recover/report.js'
import {stoppedText} from '../../restore/recover/stored-guests.js'
import type {PlannedService, RecoveryPlan} from '../../restore/recover/types.js'
import {PRIMARY} from '../../core/settings/target.js'

const HEADINGS: Readonly<Record<ServiceReport['status'], string>> = {
  healthy: 'Recovered and healthy',
  unchecked: 'Recovered, but health not checked',
  incomplete: 'Restored, but data is missing',
  unhealthy: 'Restored, but not working',
  failed: 'Not recovered',
  open: 'Not finished',
}

/** True if a recovery plan has no problems and can restore every selected service. */
export function isComplete({problems, services, unsearched = []}: RecoveryPlan): boolean {
  const isRestorable = services.every(({action, problem}) => action !== 'blocked' && problem === undefined)
  return problems.length === 0 && unsearched.length === 0 && isRestorable
}

/** Returns the JSON output for a recovery plan. */
export function planDocument(plan: RecoveryPlan): object {
  const {bundle, deleted = [], manual, mapping, problems, unsearched = [], warnings} = plan
  const services = plan.services.map(({action, backup, discovery, guest, kind, name, problem, reason}) => ({
    service: name,
    kind,
    action,
    ...defined({deleted: discovery?.deleted}),
    ...defined({vmid: guest?.vmid, node: guest?.node, message: reason?.message ?? problem, hint: reason?.hint}),
    ...(backup && {
      backup: backup.id,
      backupTime: new Date(backup.time).toISOString(),
      destination: backup.place ?? PRIMARY,
      sizeBytes: backup.sizeBytes,
    }),
  }))
  return {
    dryRun: true,
    ok: isComplete(plan),
    bundle,
    services,
    deleted,
    unsearched,
    mapping,
    problems,
    warnings,
    manual,
  }
}

export function planText(plan: RecoveryPlan): string {
  const {bundle, manual, mapping, problems, request, services, warnings} = plan
  const restored = services.filter(({action}) => action === 'restore')
  const bytes = restored.reduce((sum, {backup}) => sum + (backup?.sizeBytes ?? 0), 0)
  const kept = services.filter(({action}) => action === 'keep').map(({name}) => name)
  return [
    'storage' in request.source
      ? `Guests with backups on storage ${request.source.storage}`
      : `Recovery bundle (config backup) from ${asTime(bundle.time)}, in ${bundle.destination}`,
    ...section(`Restore ${counted(restored.length, 'service')} (${formatSize(bytes)})`, restored.map(plannedLine)),
    ...section('Existing guests that will be kept, without checking their disks', kept),
    ...section('Cannot be restored', services.flatMap(({reason}) => reason ?? []).map(noteLine)),
    ...omissions(plan),
    ...section('Mapping (to change it: --map KIND:FROM=TO)', mapping.map(mappedLine)),
    ...section('Problems', problems.map(noteLine)),
    ...section('Warnings', warnings.map(noteLine)),
    ...section('Manual steps after the recovery', manual.map(noteLine)),
  ].join('\n')
}

export function reportText(report: RecoveryReport): string {
  const {manual, mapping, ok, services, steps, warnings} = report
  const kept = services.filter((service) => service.kept)
  const others = services.filter((service) => !service.kept)
  const keptCount = kept.length === 0 ? '' : ` Existing guests kept: ${kept.length}.`
  const back = others.filter(({status}) => status === 'healthy' || status === 'unchecked')
  const next = ok ? '' : ' The recovery is incomplete: fix the causes below, then run the same command again.'
  return [
    `Services recovered: ${back.length} of ${services.length}.${keptCount}${next}`,
    ...Object.entries(HEADINGS).flatMap(([status, heading]) =>
      section(heading, others.filter((service) => service.status === status).map(serviceLine)),
    ),
    ...section('Kept, not restored', kept.map(serviceLine)),
    ...omissions(report),
    ...section(
      'Other steps',
      steps.map(({message, status, step}) => `${step}: ${status}${message === undefined ? '' : ` (${message})`}`),
    ),
    ...section('Mapping', mapping.map(mappedLine)),
    ...section('Warnings', warnings.map(noteLine)),
    ...section('Manual steps', manual.map(noteLine)),
  ].join('\n')
}

function omissions({deleted = [], unsearched = []}: Pick<RecoveryPlan, 'deleted' | 'unsearched'>): string[] {
  return [
    ...section('Deleted before the disaster, and not restored', deleted.map(noteLine)),
    ...section('Guests may be missing', unsearched.map(noteLine)),
  ]
}

function section(heading: string, items: readonly string[]): string[] {
  return items.length === 0 ? [] : ['', `${heading}:`, ...items.map((item) => `  - ${item.replaceAll('\n', '\n    ')}`)]
}

function plannedLine({backup, discovery, guest, isLate, kind, name, problem, restoreRun}: PlannedService): string {
  const details = [
    backup === undefined
      ? 'the backup to restore will be chosen once the backup storages are added to the cluster'
      : `backup from ${asTime(new Date(backup.time).toISOString())} in ${backup.place ?? parseBackupVolume(backup.id)?.storage ?? PRIMARY}, ${formatSize(backup.sizeBytes)}`,
    guest && `VMID ${guest.vmid} on ${guest.node}`,
    discovery && guest?.wasRunning === false && stoppedText(discovery),
    kind === 'system' && 'restored to a folder, not in place',
    isLate && 'restored after the guests have started',
    restoreRun && 'resumes the restore that an earlier recovery started',
    problem,
  ]
  return `${name}: ${details.filter(Boolean).join(', ')}`
}

function serviceLine({ageSeconds, backupTime, hint, message = 'interrupted', service}: ServiceReport): string {
  const age = ageSeconds === undefined ? '' : `; data from ${asTime(backupTime)} (${formatDuration(ageSeconds)} old)`
  return noteLine({subject: service, message: `${message}${age}`, ...defined({hint})})
}

function mappedLine({from, kind, reason, to}: NameMapping): string {
  return `${kind} ${from} -> ${to} (${reason})`
}

function noteLine({hint, message, subject}: Note): string {
  return `${subject}: ${message}${hint === undefined ? '' : `\n${hint}`}`
}
