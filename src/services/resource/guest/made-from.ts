import {ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {buildOf, compareMadeFrom, shortDigest, type Outdated} from '../../../domain/guest/made-from.js'
import type {MadeFrom} from '../../../domain/guest/origin.js'
import {userDataDigest} from '../../../domain/resource/guest/user-data.js'
import type {Desired, Resource} from '../../../domain/resource/resource.js'
import {findCurrentTemplate} from '../../create/find-template.js'
import type {ContainerCreateRequest, VmCreateRequest} from '../../create/request.js'
import type {PlanContext} from '../kind.js'
import {guestIndex} from './lookup.js'
import {readState} from './read.js'

type Source = (ContainerCreateRequest | VmCreateRequest)['source']

export interface Lineage {
  readonly outdated: readonly Outdated[]
  /** See `compareMadeFrom`. */
  readonly isProved: boolean
  /** The same as `outdated`, in words. */
  readonly notes: readonly string[]
}

/** The record for a new guest. A clone gets the build of its template when that is chosen. */
export function madeFrom(source: Source, desired: Desired): MadeFrom {
  const {checksum} = desired.document
  const build = typeof checksum === 'string' ? shortDigest(checksum.replace(/^\w+[:=]/, '').toLowerCase()) : undefined
  return {source: shortDigest(nameOf(source)), userData: userDataDigest(desired), build}
}

/** Compares what a guest was made from with its file. Undefined if it has no record, or its file names no source. */
export async function lineageOf(
  desired: Desired,
  {origin}: Resource,
  context: PlanContext,
): Promise<Lineage | undefined> {
  const {userData: _, ...plain} = desired
  // Only the request knows the source of a machine class.
  const request = origin?.made && (await context.guestRequest?.(plain).unwrapOr(undefined))
  if (origin?.made === undefined || request === undefined) return undefined

  const {source} = request
  const now = madeFrom(source, desired)
  const isClone = source.kind === 'template' || source.kind === 'appliance'
  const builds = isClone ? await buildsOf(nameOf(source), desired, context) : compact([now.build])
  const {isProved, outdated} = compareMadeFrom(origin.made, {...now, builds})
  const texts: Record<Outdated, string> = {
    'earlier-build': isClone
      ? `made from an earlier build of ${nameOf(source)}`
      : 'made from an image with another checksum',
    'other-source': `made from ${origin.from ?? 'another source'}${isClone ? `, not from ${nameOf(source)}` : ''}`,
    'other-user-data': 'made with other user data',
  }
  return {isProved, outdated, notes: outdated.map((reason) => texts[reason])}
}

/** See `CurrentSource.builds`. */
async function buildsOf(name: string, {kind}: Desired, {reader}: PlanContext): Promise<string[] | undefined> {
  const {guests} = await reader.once(guestIndex).unwrapOr({guests: []})
  const found = await findCurrentTemplate(reader.pve, guests, kind === 'vm' ? 'qemu' : 'lxc', name)
  if (found.isErr()) return found.error.kind === 'not-found' ? [] : undefined

  const builds = found.value.map((template) => readState(reader, template).map(({config}) => buildOf(template, config)))
  return ResultAsync.combine(builds).unwrapOr(undefined)
}

function nameOf(source: Source): string {
  if (source.kind === 'empty') return ''
  if (source.kind === 'template') return source.template
  if (source.kind === 'appliance') return source.name
  if (source.kind === 'oci') return source.reference
  if (source.kind !== 'image') return source.volume

  const {image} = source
  if (image.kind === 'url') return image.url
  return image.kind === 'path' ? image.path : image.volume
}
