import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {runChange} from '../../cli/change.js'
import {defined} from '../../domain/defined.js'
import {EXIT_CODES, type Failure} from '../../domain/failure.js'
import {homelab, joinProse, prose, type Prose} from '../../domain/text/advice.js'
import {makePlan} from '../../services/operation/plan.js'
import {heldBackups} from '../backup/lookup.js'
import type {RestoreJob} from '../backup/restore-job.js'
import {previewRestore} from '../backup/restore-preview.js'
import type {MissingFiles, RestorePlan} from '../core/drivers/restorer.js'
import {restoreOutput} from '../core/runs/output.js'
import type {Backup} from '../core/state/catalog-records.js'
import {findPath} from '../restore/browse/listing.js'
import {withDate} from './backup-question.js'
import {performRestore, withCopies, type RestoreCommand} from './chosen-backup.js'
import type {AnyRestore} from './output/runs.js'
import {restoreLine} from './restore-line.js'

interface Planned {
  readonly order: RestoreJob
  readonly plan: RestorePlan
  readonly missing: MissingFiles
}

/** Puts back the missing files of a service. The command exits with `partial` if some cannot be put back. */
export async function putBackMissing(context: RestoreCommand, chosen: Backup, wasAsked: boolean) {
  const {autopilot, command, flags, service} = context
  const planFrom = (backup: Backup): ResultAsync<Planned, Failure> => {
    const {path: wanted} = flags
    const found: ResultAsync<{path: string}, Failure> =
      wanted === undefined ? okAsync({path: '/'}) : findPath(autopilot, service, backup, {wanted})
    return found.andThen(({path}) => planMissing(context, backup, path, flags.backup !== undefined))
  }

  const {missing, order, plan} = await command.unwrap(withCopies(context, chosen, planFrom))
  const isExplicit = wasAsked || (flags.backup ?? flags.before) !== undefined
  const commandWith = (place: {to: string} | {'in-place': true}) =>
    restoreLine(service.name, order.from.id, {from: flags.from, path: flags.path, ...place}, command.runtime.cwd)
  const withHint = (text: Prose, files: MissingFiles): Prose => {
    const lines = [withDate(text, order.from)]
    if (files.differing > 0) {
      lines.push(
        prose`to get the backed-up versions in a new folder: ${commandWith({to: 'DIR'})}`,
        prose`to go back to this backup, and move newer files aside: ${commandWith({'in-place': true})}`,
      )
    }

    if (isEmpty(files) && !isExplicit) lines.push('to look for files that were deleted earlier, add --before 2d')
    return joinProse(lines, '\n')
  }

  let summary: Prose = ''
  const apply = () =>
    safeTry(async function* () {
      const restore = (from: Backup) => performRestore(context, {...order, from}, plan.warnings)
      const {summary: text, ...result} = yield* withCopies(context, order.from, restore)
      const isHeld = heldBackups(autopilot, service).some(({backup}) => backup.run === order.from.run)
      const next = prose`if nothing else is missing, the next backup closes the finding: ${homelab`autopilot backup run ${service.name}`}`
      summary = joinProse([withHint(text, result.missing!), isHeld && next], '\n')
      if (result.missing!.problems.length > 0) command.endWith(EXIT_CODES.partial)
      return ok(restoreOutput<AnyRestore>(result))
    })
  // Usually nothing can be lost, so scripts need no --yes. A user can still decline files that were deleted on purpose.
  const {confirmation, preview, warnings} = plan
  if (confirmation?.alternative !== undefined && !command.prompt.possible && !flags.yes && !flags['dry-run']) {
    for (const warning of warnings) await command.warning(warning)

    const hint = prose`${confirmation.alternative}. To put back only the files, and accept that risk, pass --yes`
    await command.unwrap(command.prompt.confirm(confirmation.question, '--yes').mapErr((failed) => ({...failed, hint})))
  }

  if (flags['dry-run'] && missing.problems.length > 0) command.endWith(EXIT_CODES.partial)

  const asks = command.prompt.possible && missing.folders.length > 0
  const question = confirmation?.question ?? (asks ? 'Put these files back?' : undefined)
  const change = makePlan({preview: restoreOutput(preview), warnings, destructive: confirmation !== undefined, apply})
  return runChange(command, change, flags, {
    planned: () => withHint(plan.text, missing),
    done: () => summary,
    progress: 'put back missing files',
    nameKey: 'service',
    ...defined({question}),
  })
}

/** Plans to put back the missing files at or below an absolute path. Returns the failures of `previewRestore`. */
export function planMissing(
  {autopilot, flags, service}: Partial<RestoreCommand> & Pick<RestoreCommand, 'autopilot' | 'service'>,
  from: Backup,
  path: string,
  isNamed = false,
): ResultAsync<Planned, Failure> {
  const order = {from, inPlace: false, missing: [path], ...(flags?.['allow-other-disk'] && {allowsOtherDisk: true})}
  const planned = previewRestore(autopilot, service, order, isNamed)
  return planned.map((plan) => ({order, plan, missing: plan.missing!}))
}

function isEmpty({folders, problems, unknown = 0}: MissingFiles): boolean {
  return folders.length + problems.length + unknown === 0
}
