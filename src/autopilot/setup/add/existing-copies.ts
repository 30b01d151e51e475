import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {BaseCommand} from '../../../cli/base-command.js'
import {confirm} from '../../../cli/change.js'
import {formatRetention, keepsAll} from '../../../domain/backup/retention.js'
import type {Failure} from '../../../domain/failure.js'
import {prose, type Prose} from '../../../domain/text/advice.js'
import {formatDate} from '../../../domain/time/format.js'
import {expiredAmong} from '../../backup/prune.js'
import {outlivedAmong} from '../../backup/retention-losses.js'
import {isManaged, measurementOf} from '../../backup/scan.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {DestinationSettings} from '../../core/settings/settings.js'
import {copyTargets, retentionAt, type BackupTarget} from '../../core/settings/target.js'
import type {Receipt, Replica} from '../../core/state/catalog-records.js'

interface Options {
  /** True if the autopilot runs in a container. This machine then cannot tell which copies are the autopilot's own. */
  readonly isDeployed: boolean
  readonly isDryRun: boolean
  readonly yes: boolean
  /** Says how to keep more copies. */
  readonly advice: Prose
}

/**
 * Warns and asks if the retention policy of a destination that is being added would delete copies that are already
 * there. Ends the command unless the user agrees. Records nothing, and writes nothing to the destination.
 * @returns a warning if the copies could not be listed, to show once the destination has been added
 */
export async function confirmExistingCopies(
  command: BaseCommand,
  autopilot: Autopilot,
  destination: DestinationSettings,
  {advice, isDeployed, isDryRun, yes}: Options,
): Promise<string | undefined> {
  const {retention} = destination.backup
  if (keepsAll(retention)) return undefined

  const services = autopilot.settings.services.filter(({backup}) => backup)
  const targets = copyTargets({copies: [destination]}, services)
  const exceptions = targets
    .filter((target) => retentionAt(target) !== retention)
    .map((target) => `${target.service.name}: ${formatRetention(retentionAt(target))}`)
  const policy = `the retention policy (${[formatRetention(retention), ...exceptions].join('; ')})`
  const batch = {}
  const losses: string[] = []
  let unlisted: Failure | undefined
  command.progress.start('look for existing copies')
  for (const target of targets) {
    const found = await expiredCopies(autopilot, target, {batch, isDeployed})
    if (found.isErr()) unlisted ??= found.error
    else if (found.value.expired.length > 0) losses.push(lossText(target, found.value))
    // Every other service would wait for the same timeout.
    if (found.isErr() && found.error.kind === 'unreachable' && destination.backup.storage === undefined) break
  }

  command.progress.stop()
  if (losses.length > 0) {
    await command.warning(prose`${policy} would delete ${losses.join(', and ')}. ${advice}`)
    if (!isDryRun) await confirm(command, `Add ${destination.name}, and let the next runs delete these copies?`, {yes})
  }

  if (unlisted === undefined) return undefined
  return `${policy} also applies to any copies that are already in ${destination.name}, which could not be listed: ${unlisted.message}`
}

interface ExpiredCopies {
  readonly expired: readonly Receipt[]
  /** The number of copies, expired or not. */
  readonly total: number
}

/** Includes the copies that are too old for the policy, but not the one that the next copy displaces under any policy. */
function expiredCopies(
  autopilot: Autopilot,
  target: BackupTarget,
  {batch, isDeployed}: {readonly batch: object; readonly isDeployed: boolean},
): ResultAsync<ExpiredCopies, Failure> {
  const at = autopilot.timing.now()
  return safeTry(async function* () {
    const destination = yield* autopilot.drivers.destination(target)
    const known = autopilot.catalog.replicas(target).map(({receipt}) => receipt)
    const listing = yield* destination.list({batch, isNamed: true, known, withOthers: false})
    if (listing.isPrunedByServer || listing.job !== undefined) return ok({expired: [], total: 0})

    const replicas: Replica[] = []
    for (const listed of listing.replicas) {
      const {damage, isAuthentic, isExternal, isProtected, origin, receipt} = listed
      const replica: Replica = {
        receipt,
        isExternal,
        protection: isProtected ? 'user' : undefined,
        observations: [{kind: 'listed', at, ...measurementOf(listed), damage}],
      }
      const isOwn = isDeployed ? !isExternal : isAuthentic && isManaged(autopilot, replica)
      if (isOwn && origin === undefined) replicas.push(replica)
    }

    // A node's clock may be ahead, and a later run counts those copies too.
    const expired = new Set([
      ...expiredAmong(autopilot, target, replicas, Infinity),
      ...outlivedAmong(autopilot, autopilot.settings, target, replicas),
    ])
    return ok({expired: [...expired], total: replicas.length})
  })
}

function lossText({service}: BackupTarget, {expired, total}: ExpiredCopies): string {
  const oldest = Math.min(...expired.map(({time}) => time))
  return `${expired.length} of ${total} copies of ${service.name} (back to ${formatDate(oldest)})`
}
