/** Accounts for the data of the containers that an update or a rollback replaces. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {DataLoss, SavedFiles} from '../../../core/settings/update.js'
import type {Docker} from '../backup/definitions.js'
import type {ComposeService, Container} from '../compose/types.js'
import {saveFiles, type OwnFiles} from '../layer/archive.js'
import {readLayer} from '../layer/data.js'
import {mountingSteps} from '../layer/mounting-steps.js'
import type {LayerData} from '../layer/places.js'
import {withUsers} from '../power/providers.js'
import {hostContainers} from '../power/stop-start.js'
import {findStrandedVolumes, type StrandedVolume} from './volumes.js'

export interface DataContext extends Docker {
  /** The service's `not_backed_up`. */
  readonly waived: readonly string[]
}

/**
 * Returns what would be lost if the containers of a service got a new image. Fails like `Programs.run`.
 * @param imageId absent if the new image is not known yet. Its volumes are then not compared.
 */
export function lossesOfUpdate(
  {image = '', mounts}: ComposeService,
  containers: readonly Container[],
  imageId: string | undefined,
  context: DataContext,
): ResultAsync<DataLoss[], Failure> {
  const {waived} = context
  return safeTry(async function* () {
    const losses: Omit<DataLoss, 'name'>[] = []
    // The containers that share a network or processes are replaced together.
    for (const container of withUsers(containers, yield* hostContainers(context))) {
      const {data: found} = yield* readLayer(container, waived, context)
      if (found.length > 0) losses.push(layerLoss(container, found, context))
    }

    const planned = [...(mounts?.keys() ?? [])]
    for (const container of containers) {
      const stranded = imageId === undefined ? [] : yield* findStrandedVolumes(container, {imageId, planned}, context)
      const unwaived = stranded.filter(({path}) => !waived.some((entry) => entry !== '' && isWithin(path, entry)))
      losses.push(...unwaived.map((volume) => volumeLoss(container, volume)))
    }

    return ok(losses.map((loss) => ({name: image, ...loss})))
  })
}

interface Replacement {
  readonly service: string
  /** The containers that get another image. */
  readonly outdated: readonly Container[]
  /** The containers of the service, which Compose also replaces if their settings were edited. */
  readonly members: readonly Container[]
  /** In ms since 1970. */
  readonly now: number
  /** A rollback is never refused, so it also saves data that needs a mount, and leaves out what is too large. */
  readonly isRollback?: boolean
}

/**
 * Saves the own files of the containers that may be replaced. Returns undefined if there are none. Fails like
 * `saveFiles`, and with `refused` if a container has got data since `lossesOfUpdate`, as during a long backup.
 */
export function saveReplacedFiles(
  {isRollback = false, members, now, outdated, service}: Replacement,
  context: DataContext,
): ResultAsync<SavedFiles | undefined, Failure> {
  return safeTry(async function* () {
    const replaced = withUsers(outdated, yield* hostContainers(context))
    const others = members.filter(({id}) => !replaced.some((container) => container.id === id))
    const all: OwnFiles[] = []
    for (const container of [...replaced, ...others]) {
      const read = await readLayer(container, context.waived, context)
      // `switchImages` leaves such a container alone.
      if (others.includes(container) && (read.isErr() || read.value.data.length > 0)) continue

      const {data, oversized, own} = yield* read
      if (data.length > 0 && !isRollback) {
        const {hint, problem} = layerLoss(container, data, context)
        return fail('refused', problem, {hint, details: {reason: 'would-lose-data'}})
      }

      if (own.length > 0 && oversized.length === 0) all.push({container, files: own})
    }

    return all.length === 0 ? ok(undefined) : saveFiles(service, all, now, context)
  })
}

/**
 * Names the data in the containers' own layers, for the plan of a rollback or a restore. Neither is ever refused for
 * it, so a container that cannot be read only gets a line too.
 */
export async function layerWarnings(containers: readonly Container[], context: DataContext): Promise<string[]> {
  const warnings: string[] = []
  for (const container of containers) {
    const {name} = container
    const found = await readLayer(container, context.waived, context).map(({data}) => data)
    if (found.isErr()) {
      warnings.push(`cannot tell whether ${name} keeps data outside its mounts: ${found.error.message}`)
    } else if (found.value.length > 0) {
      warnings.push(
        `${layerText(name, found.value)}. That data is in no backup, and is lost if the container is replaced`,
      )
    }
  }

  return warnings
}

/** A message names only the first few, because an application may have a database for each of its users. */
const MAX_NAMED = 5

function listed(texts: readonly string[]): string {
  const all = [...new Set(texts)]
  return all.slice(0, MAX_NAMED).join(', ') + (all.length > MAX_NAMED ? `, and ${all.length - MAX_NAMED} more` : '')
}

function layerText(name: string, found: readonly LayerData[]): string {
  return `the container ${name} keeps ${listed(found.map(({title}) => title))} outside its mounts`
}

function layerLoss(container: Container, found: readonly LayerData[], {host}: Docker): Omit<DataLoss, 'name'> {
  const mountPoints = found.map(({mountPoint}) => mountPoint)
  const mountable = found.filter(({isAmongPrograms}) => !isAmongPrograms).map(({mountPoint}) => mountPoint)
  const need = mountable.length === 0 ? '' : `, and needs a mount at ${listed(mountable)}`
  return {
    problem: layerText(container.name, found) + need,
    hint: prose`${mountingSteps(container, found, host)}. If the data may be lost, add ${listed(mountPoints)} to not_backed_up of the service`,
  }
}

function volumeLoss({name}: Container, {path, replacement}: StrandedVolume): Omit<DataLoss, 'name'> {
  const waiver = `If the data is not needed, add ${path} to not_backed_up`
  if (replacement === undefined) {
    return {
      problem: `the new image of ${name} drops the volume ${path}, whose data has no mount of its own`,
      hint: `Move the data to a folder or a named volume, and mount that at ${path}. ${waiver}`,
    }
  }

  return {
    problem: `the new image of ${name} would start with an empty volume at ${replacement}, and without the data in ${path}`,
    hint: `Follow the image's upgrade notes to move the data, and add a mount at ${replacement}. Or keep the old version by its tag. ${waiver}`,
  }
}
