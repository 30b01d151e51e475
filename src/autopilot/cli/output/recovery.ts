import {asTime} from '../../../cli/output/human.js'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {joinProse, mapText, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {formatSize} from '../../../domain/text/size.js'
import {formatDuration} from '../../../domain/time/duration.js'
import {formatTime} from '../../../domain/time/format.js'
import {withCreatedAt} from '../../../domain/time/output.js'
import {PRIMARY} from '../../core/settings/target.js'
import type {LostPart, NameMapping, Note} from '../../restore/recover/cluster/types.js'
import {movedPath} from '../../restore/recover/moves.js'
import {foldersOf, sortNotes, type RecoveryReport, type ServiceReport} from '../../restore/recover/report.js'
import {stoppedText} from '../../restore/recover/stored-guests.js'
import type {PlannedService, RecoveryPlan, RecoveryRequest} from '../../restore/recover/types.js'
import {isPartial} from '../../restore/recover/unsaved.js'

const DELETED = 'Deleted before the disaster, and not restored'
const MOUNT_FIRST =
  'If a disk survived, mount it before you start. Otherwise its folders look empty, and get the older files of the backup.'
const OLD_IMAGES =
  'the images are those of the backup; if an update came after it, the kept data may need that update again'

/** True if a recovery plan has no problems and can restore every selected service. */
export function isComplete({manual, problems, services, unsearched = []}: RecoveryPlan): boolean {
  const isRestorable = services.every((planned) => planned.action !== 'blocked' && doubtOf(planned) === undefined)
  return problems.length === 0 && unsearched.length === 0 && sortNotes(manual).failures.length === 0 && isRestorable
}

/** Returns why a service would not count as recovered, although nothing blocks it. */
function doubtOf({lost, problem, split}: PlannedService): string | undefined {
  const partly = isPartial({lost}) ? 'only partly recovered: some of its data is in no backup' : undefined
  return split?.loss?.problem ?? problem ?? split?.ageConflict?.problem ?? partly
}

function warningsOf({manual, services, warnings}: RecoveryPlan): Note[] {
  const rewound = compact(services.map(({split}) => split?.rewound))
  return [...warnings, ...sortNotes([...manual, ...rewound]).warnings]
}

/** Returns the JSON output for a recovery plan. */
export function planDocument(plan: RecoveryPlan) {
  const {bundle, deleted = [], mapping, problems, unsearched = []} = plan
  const {failures, manual} = sortNotes(plan.manual)
  const services = plan.services.map((planned) => {
    const {action, backup, discovery, guest, kind, lost = [], name, reason, split} = planned
    return {
      service: name,
      kind,
      action,
      ...defined({deleted: discovery?.deleted}),
      ...foldersOf(planned),
      ...(lost.length > 0 && {lost}),
      ...defined({vmid: guest?.vmid, node: guest?.node}),
      ...defined({message: reason?.message ?? doubtOf(planned), hint: (reason ?? split?.loss)?.hint}),
      ...(backup && {
        backup: backup.id,
        backupTime: new Date(backup.time).toISOString(),
        destination: backup.place ?? PRIMARY,
        sizeBytes: backup.sizeBytes,
      }),
    }
  })
  return {
    dryRun: true,
    ok: isComplete(plan),
    bundle: withCreatedAt(bundle),
    services,
    deleted,
    unsearched,
    mapping,
    problems,
    failures,
    warnings: warningsOf(plan),
    manual,
  }
}

export function planText(plan: RecoveryPlan): Prose {
  const {deleted = [], mapping, problems, request, services, unsearched = []} = plan
  const {failures, manual} = sortNotes(plan.manual)
  const restored = services.filter(({action}) => action === 'restore')
  const bytes = restored.reduce((sum, {backup}) => sum + (backup?.sizeBytes ?? 0), 0)
  const kept = services.filter(({action, split}) => action === 'keep' && split === undefined).map(({name}) => name)
  return joinProse(
    [
      sourceLine(plan),
      ...section('Problems', problems.map(noteLine)),
      ...section('Cannot be restored', [...compact(services.map(({reason}) => reason)), ...failures].map(noteLine)),
      ...section('Will be only partly recovered', services.filter(isPartial).map(partialLine)),
      ...section('Guests may be missing', unsearched.map(noteLine)),
      ...section(
        `Restore ${counted(restored.length, 'service')} (${formatSize(bytes)})`,
        restored.map((planned) => plannedLine(planned, request)),
      ),
      ...(restored.some(({kind}) => kind === 'files') ? ['', MOUNT_FIRST] : []),
      ...section('Existing files that will be kept', services.flatMap(keptLine)),
      ...section('Existing guests that will be kept, without checking their disks', kept),
      ...section(DELETED, deleted.map(noteLine)),
      ...section('Mapping (to change it: --map KIND:FROM=TO)', mapping.map(mappedLine)),
      ...section('Warnings', warningsOf(plan).map(noteLine)),
      ...section('Manual steps after the recovery', manual.map(noteLine)),
    ],
    '\n',
  )
}

/** Formats the report of a recovery, with everything that is not back first. */
export function reportText(report: RecoveryReport): Prose {
  const {deleted, failures, manual, mapping, ok, services, steps, unsearched, warnings} = report
  const kept = services.filter((service) => service.kept)
  const linesOf = (wanted: ServiceReport['status'], isKept?: boolean): Prose[] =>
    services
      .filter((service) => service.status === wanted && (isKept === undefined || isKept === kept.includes(service)))
      .map(serviceLine)
  const stepLines = (isOk: boolean): Prose[] =>
    steps
      .filter(({status}) => isOk === (status === 'ok'))
      .map(({message, step}) => prose`${step}: ${message ?? 'interrupted'}`)
  const [healthy, unchecked] = [linesOf('healthy', false), linesOf('unchecked', false)]
  const keptCount = kept.length === 0 ? '' : ` Kept as they were: ${kept.length}.`
  const failed = [...linesOf('failed'), ...stepLines(false), ...failures.map(noteLine)]
  // A finished restore is never repeated, so another run would not change the choice of its backup.
  const fixable = [
    ...failed,
    ...linesOf('incomplete', true),
    ...linesOf('unhealthy'),
    ...linesOf('open'),
    ...unsearched,
  ]
  const next = fixable.length > 0 ? 'fix the causes below, then run the same command again' : 'check the restored data'
  return joinProse(
    [
      ...(ok ? [] : [`The recovery is incomplete: ${next}.`]),
      `Services recovered: ${healthy.length + unchecked.length} of ${services.length}.${keptCount}`,
      ...section('Not recovered', failed),
      ...section('Partly recovered', linesOf('partial')),
      ...section('Restored, but data is missing', linesOf('incomplete', false)),
      ...section('Kept, but data may be missing', linesOf('incomplete', true)),
      ...section('Restored, but not started', linesOf('stopped')),
      ...section('Not working', linesOf('unhealthy')),
      ...section('Not finished', linesOf('open')),
      ...section('Guests may be missing', unsearched.map(noteLine)),
      ...section('Recovered and healthy', healthy),
      ...section('Recovered, but health not checked', unchecked),
      ...section('Kept, not restored', [...linesOf('healthy', true), ...linesOf('unchecked', true)]),
      ...section(DELETED, deleted.map(noteLine)),
      ...section('Also done', stepLines(true)),
      ...section('Mapping', mapping.map(mappedLine)),
      ...section('Warnings', warnings.map(noteLine)),
      ...section('Manual steps', manual.map(noteLine)),
    ],
    '\n',
  )
}

/** Formats notes under headings, with the failures first. */
export function noteSections(notes: readonly Note[]): Prose[] {
  const {failures, manual, warnings} = sortNotes(notes)
  return [
    ...section('Not restored', failures.map(noteLine)),
    ...section('Warnings', warnings.map(noteLine)),
    ...section('Manual steps', manual.map(noteLine)),
  ]
}

function section(heading: string, items: readonly Prose[]): Prose[] {
  const indented = items.map((item) => mapText(item, (part) => part.replaceAll('\n', '\n    ')))
  return items.length === 0 ? [] : ['', `${heading}:`, ...indented.map((item) => prose`  - ${item}`)]
}

function sourceLine({bundle, request: {source}}: RecoveryPlan): string {
  if ('deployed' in source) return 'Folders and Docker services of the deployed autopilot. Guests are not restored.'
  if ('storage' in source) return `Guests with backups on storage ${source.storage}`
  return `Recovery bundle (config backup) from ${asTime(bundle.time)}, in ${bundle.destination}`
}

function plannedLine(planned: PlannedService, {source}: RecoveryRequest): string {
  const {backup, discovery, guest, isLate, kind, name, problem, restoreRun} = planned
  const details = [
    backup === undefined
      ? 'the backup to restore will be chosen once the backup storages are added to the cluster'
      : `backup from ${formatTime(backup.time)} in ${backup.place ?? parseBackupVolume(backup.id)?.storage ?? PRIMARY}, ${formatSize(backup.sizeBytes)}`,
    guest && `VMID ${guest.vmid} on ${guest.node}`,
    discovery && guest?.wasRunning === false && stoppedText(discovery),
    kind === 'system' && 'restored to a folder, not in place',
    isLate && !('deployed' in source) && 'restored after the guests have started',
    restoreRun && 'resumes the restore that an earlier recovery started',
    problem,
  ]
  const intended = isPartial(planned) ? [] : lostLines(planned.lost)
  return [`${name}: ${details.filter(Boolean).join(', ')}`, ...pathLines(planned), ...intended].join('\n')
}

function partialLine({lost, name}: PlannedService): string {
  return [`${name}: some of its data is in no backup`, ...lostLines(lost)].join('\n')
}

function lostLines(lost: readonly LostPart[] = []): string[] {
  return lost.map(({isIntended, name, reason}) =>
    isIntended ? `without ${name}, as intended` : `without ${name}: ${reason}`,
  )
}

function pathLines(planned: PlannedService): string[] {
  const {folders = [], keptFolders = []} = foldersOf(planned)
  const {containers, moves, ageConflict, shared = []} = planned.split ?? {}
  const keepsFolders = keptFolders.length > 0
  return compact([
    ...folders.map((folder) => (keepsFolders ? `${folder} is empty, and will be restored` : `to ${folder}`)),
    ...shared.map(({path, service}) => `${movedPath(path, moves)} is shared, and comes from the backup of ${service}`),
    keepsFolders && containers === 'restore' && OLD_IMAGES,
    ageConflict !== undefined && `it will not be started: ${ageConflict.problem}`,
  ])
}

function keptLine(planned: PlannedService): Prose[] {
  const {action, name, split} = planned
  const {folders = [], keptFolders = []} = foldersOf(planned)
  const kept = action === 'keep' ? folders : keptFolders
  if (split === undefined || kept.length === 0) return []

  const {containers, loss, rewound} = split
  const verdict = action === 'keep' ? 'no loss of files was found' : 'these folders have survived'
  const lines = compact([
    loss?.problem ?? (rewound === undefined ? verdict : 'they may be outdated; see the warning below'),
    ...kept,
    containers === 'compose' && loss === undefined && 'it will be started from its Compose files',
  ])
  return [noteLine({subject: name, message: lines.join('\n'), ...defined({hint: loss?.hint})})]
}

function serviceLine(report: ServiceReport): Prose {
  const {ageSeconds, backupTime, folders = [], hint, keptFolders = [], message = 'interrupted', service} = report
  const age = ageSeconds === undefined ? '' : `; data from ${asTime(backupTime)} (${formatDuration(ageSeconds)} old)`
  const lines = [
    prose`${message}${age}`,
    ...folders.map((folder) => `in ${folder}`),
    ...keptFolders.map((folder) => `kept ${folder}`),
    ...lostLines(report.lost),
  ]
  return noteLine({subject: service, message: joinProse(lines, '\n'), ...defined({hint})})
}

function mappedLine({from, kind, reason, to}: NameMapping): string {
  return `${kind} ${from} -> ${to} (${reason})`
}

function noteLine({hint, message, subject}: Note): Prose {
  return prose`${subject}: ${message}${hint === undefined ? '' : prose`\n${hint}`}`
}
