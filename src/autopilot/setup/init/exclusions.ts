import {posix} from 'node:path'
import type {Failure} from '../../../domain/failure.js'
import {homelab, prose, sentences, type Prose} from '../../../domain/text/advice.js'
import {isWithinAny} from '../../backup/changes/paths.js'
import {offerSnapshotExclusion} from '../add/snapshots.js'
import type {InitContext} from './context.js'
import type {InitFlags} from './flags.js'
import {
  largeMountQuestions,
  largeMounts,
  mountText,
  withoutMounts,
  type LargeMount,
  type MeasuredService,
} from './large-mounts.js'

const EDIT_HINT = prose`To leave a mount out, add it to the exclude setting of its service: ${homelab`autopilot edit`}`

/** Applies `--exclude-mount`. Ends the command if a path would have no effect. */
export function excludeMounts(
  {command}: InitContext,
  services: readonly MeasuredService[],
  typed: readonly string[] = [],
): MeasuredService[] {
  const known = services.flatMap(({size}) => size?.mounts ?? []).map(({path}) => path)
  const paths = typed.map((path) => posix.resolve('/', path))
  const unknown = paths.find((path) => !known.includes(path))
  if (unknown !== undefined) {
    command.fail('usage', `--exclude-mount: ${unknown} is not a mount that a new application can leave out`, {
      hint: known.length === 0 ? EDIT_HINT : `Choose from: ${[...new Set(known)].join(', ')}`,
    })
  }

  return withoutMounts(services, paths)
}

/** Offers to leave out the large mounts of services that are added to an existing config file, or else names them. */
export async function offerExclusions(
  init: InitContext,
  services: readonly MeasuredService[],
  {'exclude-mount': typed, yes}: InitFlags,
  freeBytes: number | undefined,
): Promise<MeasuredService[]> {
  const {command} = init
  const chosen = excludeMounts(init, services, typed)
  const large = largeMounts(chosen, freeBytes)
  if (large.length === 0) return chosen
  if (yes || typed !== undefined || !command.prompt.possible) {
    command.note(prose`${includedText(large)}. ${EDIT_HINT}`)
    return chosen
  }

  const {askQuestions} = await import('../../../cli/terminal/questions.js')
  const questions = largeMountQuestions(() => large)
  const answers = (await askQuestions(questions, {}, command.signal)) ?? command.fail('interrupted', 'cancelled')
  return withoutMounts(chosen, answers['--exclude-mount'] ?? [])
}

/** Offers to leave out the snapshot folders of new services, or else names them. Call it after mounts are excluded. */
export async function excludeSnapshots(
  {command}: InitContext,
  services: readonly MeasuredService[],
  {yes}: InitFlags,
): Promise<MeasuredService[]> {
  const chosen: MeasuredService[] = []
  for (const service of services) {
    const {options = {}, snapshotFolders = []} = service
    const {exclude = [], exclude_mounts: mounts = []} = options as Readonly<Record<string, readonly string[]>>
    const included = snapshotFolders.filter((folder) => !isWithinAny(folder, mounts))
    const patterns = await offerSnapshotExclusion(command, included, !yes)
    chosen.push(
      patterns.length === 0 ? service : {...service, options: {...options, exclude: [...exclude, ...patterns]}},
    )
  }

  return chosen
}

/** Names the large mounts in a new config file, with the command that leaves the largest out. */
export function reportLargeMounts({command}: InitContext, services: readonly MeasuredService[]): void {
  const large = largeMounts(services)
  if (large[0] === undefined) return

  const words = command.argv.filter((word) => word !== '--replace')
  const again = homelab`autopilot init ${words} --replace --exclude-mount ${large[0].path}`
  command.note(prose`${includedText(large)}. If the first needs no backup: ${again}`)
}

/** Adds the mounts that cause a lack of space to its failure, with the command that leaves them out. */
export function blameMounts(
  {command, isAsked}: InitContext,
  failed: Failure,
  services: readonly MeasuredService[],
  freeBytes: number | undefined,
): Failure {
  const large = largeMounts(services, freeBytes)
  const flags = large.filter(({isTooLarge}) => isTooLarge).flatMap(({path}) => ['--exclude-mount', path])
  if (failed.kind !== 'no-capacity' || flags.length === 0) return failed

  // The wizard has printed its answers as a command, but they are not in `argv`.
  const fix: Prose = isAsked
    ? 'add --exclude-mount PATH to the command above'
    : homelab`autopilot init ${command.argv} ${flags}`
  return {
    ...failed,
    message: `${failed.message}; ${includedText(large)}`,
    hint: sentences(failed.hint, prose`Or leave out data that needs no backup: ${fix}`),
  }
}

function includedText(mounts: readonly LargeMount[]): string {
  return `the backups include these large mounts: ${mounts.map(mountText).join(', ')}`
}
