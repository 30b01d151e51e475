import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {runChange} from '../../cli/change.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, type Failure} from '../../domain/failure.js'
import {counted} from '../../domain/text/lines.js'
import {shellLine} from '../../domain/text/shell-words.js'
import {makePlan} from '../../services/operation/plan.js'
import {pathOfSubject} from '../backup/changes/wording.js'
import {RestoreRuns, type RestoreJob} from '../backup/restore.js'
import type {MissingFiles, RestorePlan} from '../core/drivers/restorer.js'
import {isWithin} from '../core/programs/paths.js'
import type {Backup, StoredFinding} from '../core/state/catalog-records.js'
import type {HeldBackup, Proposal} from '../restore/choice.js'
import {findPath} from '../restore/browse/listing.js'
import {backupToRestore, decide, performRestore, withCopies, type RestoreCommand} from './chosen-backup.js'
import {datedId, heldBefore, heldForLostFiles, heldWarning, withDate} from './held-backups.js'
import {restoreOutput} from '../core/runs/output.js'

interface Planned {
  readonly order: RestoreJob
  readonly plan: RestorePlan
  readonly missing: MissingFiles
}

/**
 * Puts back the missing files of a service. If the chosen backup has none, uses the backup from before a reported loss.
 * The command exits with `partial` if requested data is still missing afterwards, or came back overwritten.
 */
export async function putBackMissing(context: RestoreCommand): Promise<object> {
  const {autopilot, command, flags, service} = context
  const proposal = await backupToRestore(context, false)
  const chosen = proposal.backup
  const planFrom = (backup: Backup): ResultAsync<Planned, Failure> => {
    const {path: wanted} = flags
    const found: ResultAsync<{path: string}, Failure> =
      wanted === undefined ? okAsync({path: '/'}) : findPath(autopilot, service, backup, {wanted})
    return found.andThen(({path}) => planMissing(context, backup, path, flags.backup !== undefined))
  }
  const first = await command.unwrap(withCopies(context, chosen, planFrom))
  const scope = first.order.missing![0]!
  const isExplicit = (flags.backup ?? flags.before) !== undefined
  const lostFiles = async () => (isExplicit ? undefined : findLostFiles(context, proposal, scope))
  const found = isEmpty(first.missing) ? await lostFiles() : undefined
  const isDeclined =
    found?.dilemma !== undefined && !(await decide(context, chosen, found.dilemma, found.order.missing![0]))
  const held = isDeclined ? undefined : found
  const holds = isExplicit ? [] : heldBefore(autopilot, service, chosen)
  // The chosen backup may have the missing files only as they were overwritten, for example by ransomware.
  const suspects = holds.filter(({finding}) => first.missing.folders.some(({path}) => lostTree(finding, path)))
  if (held !== undefined)
    await command.warning(`the newest backup was made after files were lost. Using ${datedId(held.order.from)}`)
  // Other notices are about files that still exist, but were overwritten.
  else if (!isDeclined)
    for (const hold of isEmpty(first.missing) ? holds : suspects) await command.warning(heldWarning(hold))

  const {missing, order, plan} = held ?? first
  const withHint = (text: string, files: MissingFiles): string => {
    const lines = [withDate(text, order.from)]
    if (isEmpty(files) && files.differing > 0) lines.push('to get their backed-up versions, add --to DIR')
    if (isEmpty(files) && !isExplicit) lines.push('to look for files that were deleted earlier, add --before 2d')
    return lines.join('\n')
  }
  let summary = ''
  const apply = (): ResultAsync<object, Failure> =>
    safeTry(async function* () {
      const before = await countOverwritten(context, suspects, scope)
      const restore = (from: Backup) => performRestore(context, {...order, from}, plan.warnings)
      const {summary: text, ...result} = yield* withCopies(context, order.from, restore)
      summary = withHint(text, result.missing!)
      const lost = isEmpty(missing) ? undefined : await lostFiles()
      if (lost !== undefined) await command.warning(lostWarning(service.name, lost))
      const after = await countOverwritten(context, suspects, scope)
      const damaged = suspects.filter((_, index) => after[index]! > before[index]!)
      for (const hold of damaged) await command.warning(overwrittenWarning(service.name, hold, scope))
      if (lost !== undefined || damaged.length + result.missing!.problems.length > 0)
        command.endWith(EXIT_CODES.partial)
      return ok(restoreOutput(result))
    })
  // Nothing can be lost, so scripts need no --yes. A user can still decline files that were deleted on purpose.
  const asks = command.prompt.possible && missing.folders.length > 0
  return runChange(command, makePlan({preview: restoreOutput(plan.preview), warnings: plan.warnings, apply}), flags, {
    planned: () => withHint(plan.text, missing),
    done: () => summary,
    progress: 'put back missing files',
    nameKey: 'service',
    ...(asks && {question: 'Put these files back?'}),
  })
}

/** Plans to put back the missing files at or below an absolute path. Returns the failures of `RestoreRuns.preview`. */
export function planMissing(
  {autopilot, flags, service}: Partial<RestoreCommand> & Pick<RestoreCommand, 'autopilot' | 'service'>,
  from: Backup,
  path: string,
  isNamed = false,
): ResultAsync<Planned, Failure> {
  const order = {from, inPlace: false, missing: [path], ...(flags?.['allow-other-disk'] && {allowsOtherDisk: true})}
  const planned = autopilot.part(RestoreRuns).preview(service, order, isNamed)
  return planned.map((plan) => ({order, plan, missing: plan.missing!}))
}

/**
 * Plans the restore from the first held backup whose lost files within `scope` are still missing, if there is one.
 */
async function findLostFiles(
  context: RestoreCommand,
  proposal: Proposal,
  scope: string,
): Promise<(Planned & Pick<Proposal, 'dilemma'>) | undefined> {
  for (const {backup, dilemma, finding} of heldForLostFiles(context.autopilot, context.service, proposal)) {
    const tree = finding.code === 'files-lost' ? lostTree(finding, scope) : undefined
    if (tree === undefined) continue
    const planned = await withCopies(context, backup, (from) => planMissing(context, from, tree))
    if (planned.isOk() && !isEmpty(planned.value.missing)) return {...planned.value, ...defined({dilemma})}
    if (planned.isErr() && planned.error.kind !== 'not-found')
      await context.command.warning(`cannot search ${datedId(backup)} for lost files: ${planned.error.message}`)
  }

  return undefined
}

/** Returns the part of `scope` that a notice about files concerns, if any. */
function lostTree({code, subject}: StoredFinding, scope: string): string | undefined {
  if (code !== 'files-lost' && code !== 'files-corrupted') return undefined
  const tree = pathOfSubject(subject)
  if (isWithin(tree, scope)) return tree
  return isWithin(scope, tree) ? scope : undefined
}

/** Counts, for each held backup, the existing files of its notice that differ from it. 0 if it cannot be read. */
async function countOverwritten(
  context: RestoreCommand,
  holds: readonly HeldBackup[],
  scope: string,
): Promise<number[]> {
  const counts: number[] = []
  for (const {backup, finding} of holds) {
    const planned = await planMissing(context, backup, lostTree(finding, scope) ?? scope)
    counts.push(planned.isOk() ? planned.value.missing.differing : 0)
  }

  return counts
}

function overwrittenWarning(service: string, {backup, finding}: HeldBackup, scope: string): string {
  const path = lostTree(finding, scope) ?? scope
  const flags = ['--in-place', '--backup', backup.id, '--path', path]
  const command = shellLine(['homelab', 'autopilot', 'restore', service, ...flags])
  return `some of the files that were put back are the overwritten versions. To restore the earlier versions: ${command}`
}

function isEmpty({folders, problems}: MissingFiles): boolean {
  return folders.length + problems.length === 0
}

function lostWarning(service: string, {missing, order: {from, missing: paths}}: Planned): string {
  const command = shellLine(['homelab', 'autopilot', 'restore', service, '--backup', from.id, '--path', paths![0]!])
  const lost = missing.files > 0 ? counted(missing.files, 'more lost file') : 'more lost data'
  return `the earlier backup ${datedId(from)} has ${lost}. To restore from it: ${command}`
}
