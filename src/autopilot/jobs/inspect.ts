import {ok, Result, safeTry} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {isInFuture} from '../../domain/time/clock.js'
import type {Autopilot} from '../autopilot.js'
import type {Written} from '../catalog/destination.js'
import {backupsToCompare, inspect, type Inspection, type InspectionInput} from '../catalog/inspection.js'
import type {Async} from '../catalog/payload.js'
import {FINDING_KINDS, type FileEntry, type Hold, type Label, type Receipt} from '../catalog/records.js'
import type {Backup} from '../catalog/selection.js'
import type {Captured} from '../catalog/source.js'
import type {ServiceSettings} from '../settings/settings.js'
import {targetsOf} from '../settings/target.js'
import {knownBackups, readFileList} from './backups.js'
import {REPLICA_FINDINGS} from './findings.js'

/** The kinds of findings that come from comparing a new backup with earlier ones. */
export const CONTENT_FINDINGS = FINDING_KINDS.filter(
  (kind) => ![...REPLICA_FINDINGS, 'prune-failed', 'shared-disk'].includes(kind),
)

/** How many replicas are tried for the previous file list. Each attempt may read a whole archive. */
const MAX_ATTEMPTS = 4

/** Returns the complete backups of a service at all destinations, newest first. The primary replica comes before its copies. */
export function earlierBackups(autopilot: Autopilot, service: ServiceSettings): Backup[] {
  const backups = targetsOf(autopilot.settings, service)
    .flatMap((target) => knownBackups(autopilot, target))
    .filter(({wasRejected}) => !wasRejected)
  const runs = new Set(backups.map(({run}) => run))
  const byRun = [...runs].map((run) => backups.filter((backup) => backup.run === run))
  const now = autopilot.timing.now()
  // After a clock was set back, the latest backup is the one with the latest time that is not in the future.
  const order = ([backup]: readonly Backup[]): number => (isInFuture(backup!.time, now) ? 0 : backup!.time)
  return byRun.sort((a, b) => order(b) - order(a)).flat()
}

/** Gathers the file lists of a new backup and of the one before, and compares them. */
export function inspectBackup(
  autopilot: Autopilot,
  service: ServiceSettings,
  {run, time}: Label,
  {components, value: written, warnings}: Captured<Written>,
): Async<Inspection> {
  const {catalog} = autopilot
  const earlier = earlierBackups(autopilot, service).filter((backup) => backup.run !== run)
  return safeTry(async function* () {
    const files = written.files === undefined ? undefined : yield* written.files()
    const previous = await previousBackup(autopilot, service, earlier, files !== undefined)
    const isHere = previous?.files !== undefined && previous.receipt.place === undefined
    const diff = isHere ? await written.modifiedSince?.(previous.receipt) : undefined
    const modified = diff?.unwrapOr(undefined)
    const current = {run, time, components, sizeBytes: written.sizeBytes, warnings: [...warnings, ...written.warnings]}
    // Sizes and modification times are still compared, but they miss encryption that preserves both.
    if (diff?.isErr() === true)
      current.warnings.push(`file contents were not compared with the previous backup: ${diff.error.message}`)
    const findings = catalog.findings(service.name).filter(({kind}) => CONTENT_FINDINGS.includes(kind))
    const history = catalog.history(service.name)
    const holds = files === undefined ? [] : backupsToCompare(history, findings)
    const earlierFiles = await heldFileLists(autopilot, service, earlier, holds)
    const input = {
      service: service.name,
      current: {...current, ...defined({files, modified})},
      findings,
      earlier,
      earlierFiles,
      configuredPaths: service.paths,
      volatile: service.volatile ?? [],
      ...defined({previous, history}),
    }
    return Result.fromThrowable(inspect)(input).orElse(() => ok(withoutComparison(input)))
  })
}

/** A record that cannot be used must not prevent the backup. Nothing is released, and the next backup repeats the comparison. */
function withoutComparison({current, findings, history, previous}: InspectionInput): Inspection {
  const recorded = Array.isArray(history?.baselines) ? history.baselines : []
  const unchecked = previous === undefined ? [] : [{run: previous.receipt.run, time: previous.receipt.time}]
  return {components: current.components, findings, history: {baselines: [...recorded, ...unchecked]}}
}

/** Returns the file lists of held backups by run, each from the first replica that can be read. */
async function heldFileLists(
  autopilot: Autopilot,
  service: ServiceSettings,
  earlier: readonly Backup[],
  holds: readonly Hold[],
): Promise<Map<string, readonly FileEntry[]>> {
  const lists = new Map<string, readonly FileEntry[]>()
  // The file list of a damaged backup is often intact. Without a list, a finding could never be resolved.
  const ordered = earlier.toSorted((a, b) => Number(a.state === 'damaged') - Number(b.state === 'damaged'))
  for (const backup of ordered) {
    if (lists.has(backup.run) || !holds.some(({run}) => run === backup.run)) continue
    const files = await readFileList(autopilot, service, backup)
    if (files.isOk()) lists.set(backup.run, files.value)
  }

  return lists
}

/** Damage to the previous backup must not hide a loss, so its copies and then older backups stand in for it. */
async function previousBackup(
  autopilot: Autopilot,
  service: ServiceSettings,
  earlier: readonly Backup[],
  needsFiles: boolean,
): Promise<{readonly receipt: Backup & Receipt; readonly files?: readonly FileEntry[]} | undefined> {
  const readable = needsFiles ? earlier.filter(({state}) => state !== 'damaged').slice(0, MAX_ATTEMPTS) : []
  for (const receipt of readable) {
    const files = await readFileList(autopilot, service, receipt)
    if (files.isOk()) return {receipt, files: files.value}
  }

  // A hypervisor finishes its backup even if the run is killed. Such a backup was never inspected, and may already lack the data.
  const receipt = earlier.find(({findings}) => needsFiles || findings !== undefined) ?? earlier[0]
  return receipt && {receipt}
}
