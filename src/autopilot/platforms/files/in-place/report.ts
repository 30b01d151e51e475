import {okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../../../domain/defined.js'
import type {Failure} from '../../../../domain/failure.js'
import {homelab, prose, type Advice, type Prose} from '../../../../domain/text/advice.js'
import {counted} from '../../../../domain/text/lines.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import type {LeftStopped} from '../../../core/drivers/restorer.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {queryScript, quote, type Host} from './host.js'

/** A folder on the service's host into which a restore has moved the files that it replaced. */
interface Displaced {
  readonly folder: string
  /** The number of files that the restore moved aside, not counting directories. */
  readonly files: number
}

/** Describes the side effects of an in-place restore or its undo, such as files moved aside and databases loaded. */
export interface RestoreEffects {
  readonly displaced: readonly Displaced[]
  readonly canUndo: boolean
  /** True if everything already matched the backup. */
  readonly isUnchanged?: boolean
  /** The databases that were loaded from dumps. */
  readonly databases: readonly string[]
  readonly warnings: readonly Prose[]
  /** The warnings about wanted data that did not come back. */
  readonly problems?: readonly Prose[] | undefined
  /** Set if some files could not get their owners. A warning has the details. */
  readonly lacksOwners?: boolean
  readonly leftStopped?: LeftStopped | undefined
}

/**
 * Counts the files that a restore has moved aside, per folder. Missing and empty folders are omitted. Passes on the
 * failures of `runCommand`.
 */
export function countDisplaced(host: Host, stores: readonly ByteString[]): ResultAsync<Displaced[], Failure> {
  if (stores.length === 0) return okAsync([])

  const count = String.raw`count() {
  [ -z "$(ls -A "$1" 2>/dev/null)" ] || find "$1" '!' -type d -printf . 2>/dev/null | wc -c
  printf '\0'
}`
  const commands = stores.map((store) => `count ${quote(store)}`)
  return queryScript(host, 'count the files that the restore moved aside', [count, ...commands]).map((counts) => {
    const found = []
    for (const [index, store] of stores.entries()) {
      if (counts[index]) found.push({folder: toText(store), files: Number(counts[index])})
    }

    return found
  })
}

/** The JSON output for the side effects of an in-place restore. Empty fields are omitted. */
export interface InPlaceReport {
  readonly displaced?: readonly Displaced[]
  readonly undoCommand?: Prose
  readonly databases?: readonly string[]
  readonly warnings?: readonly Prose[]
  readonly problems?: readonly Prose[]
  readonly lacksOwners?: true
  readonly leftStopped?: LeftStopped
}

/** Returns the JSON fields of a restore's outcome, and the `lines` to print. */
export function reportOf(
  outcome: RestoreEffects,
  {host, name}: ServiceSettings,
): InPlaceReport & {readonly lines?: Prose[]} {
  const {canUndo, databases, displaced, lacksOwners, leftStopped, problems = [], warnings} = outcome
  const undo = canUndo ? undoCommand(name) : undefined
  const where = host === undefined ? '' : ` on ${host.destination}`
  const lines: Prose[] = databases.map((database) => `loaded ${database}`)
  for (const {files, folder} of displaced) {
    lines.push(`moved ${files === 0 ? 'empty folders' : counted(files, 'file')} aside to ${folder}${where}`)
  }

  if (undo !== undefined) lines.push(prose`to undo the restore: ${undo}`)
  return {
    ...(displaced.length > 0 && {displaced}),
    ...defined({leftStopped, undoCommand: undo}),
    ...(databases.length > 0 && {databases}),
    ...(warnings.length > 0 && {warnings}),
    ...(problems.length > 0 && {problems}),
    ...(lacksOwners && {lacksOwners}),
    lines,
  }
}

/** Tells how to get the data that a restore has skipped. It names the backup, because later ones lack that data. */
export function retryHint(service: string, backupId: string): Prose {
  const command = homelab`autopilot restore ${service} --in-place --backup ${shortBackupId(backupId)}`
  return prose`After you change the settings, restore again: ${command}`
}

export function undoCommand(service: string): Advice {
  return homelab`autopilot restore ${service} --undo`
}
