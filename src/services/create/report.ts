import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {GuestOnNode} from '../../domain/guest.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {Prose} from '../../domain/text/advice.js'
import {formatSize} from '../../domain/text/size.js'
import type {FinishStep} from './finish.js'
import type {GuestSource, NumberedGuest, PlacedGuest} from './kind.js'
import type {PlacementReport} from './placement.js'

interface GuestFacts extends GuestOnNode {
  readonly name: string
  readonly source: GuestSource
  readonly placement: PlacementReport
  readonly warnings?: readonly Prose[]
}

/**
 * The JSON output of `vm create` and `lxc create`. With `--no-wait`, it has `upid` instead of `status` and `task`. Do
 * not change the meaning of released fields.
 */
export interface CreatedGuest extends GuestFacts {
  readonly changed: true
  readonly status?: string
  /** IP address without a prefix length, if it is static or the guest has reported it. */
  readonly address?: string
  readonly task?: TaskReport
  readonly upid?: string
  /** The steps before and after the creation, in their order. */
  readonly steps?: readonly FinishStep[]
}

/** The planned guest. Its VMID is free now, but not reserved. */
export interface GuestPreview extends GuestFacts {
  readonly steps: readonly string[]
  /** Further notes, e.g. about drivers that an installation needs. */
  readonly notes?: readonly string[]
  /** The options to send: all options of a new guest, or those to set in a clone. */
  readonly parameters: GuestOptions
}

/** Describes the steps that follow the creation task. */
export function laterSteps({after, request, setup}: PlacedGuest): string[] {
  return [
    ...after,
    ...(setup.diskBytes === undefined ? [] : [`grow the boot disk to ${formatSize(setup.diskBytes)}`]),
    ...startAndWaitSteps(request),
  ]
}

/** Describes the steps that follow once the guest is configured. */
export function startAndWaitSteps(request: PlacedGuest['request']): string[] {
  return [...startSteps(request), ...request.waitFor.map(({text}) => `wait for ${text}`)]
}

function startSteps({firstBoot, setupScript, start}: PlacedGuest['request']): string[] {
  if (setupScript !== undefined) return ['start', 'wait for the network', 'run the script in the container over SSH']
  if (firstBoot === undefined) return start ? ['start'] : []

  const steps = ['upload a cloud-init seed image', 'start']
  if (firstBoot.userData?.format === 'other') return steps
  if (firstBoot.installsAgent) steps.push('install the guest agent if it is missing')
  return [...steps, 'wait for cloud-init, and delete the seed image']
}

export function previewGuest(guest: NumberedGuest): GuestPreview {
  const {before, firstVmid, making, name, node, notes = [], parameters, placement, source, type, warnings} = guest
  return {
    vmid: firstVmid,
    name,
    type,
    node,
    source,
    placement,
    steps: [...before, making, ...laterSteps(guest)],
    ...(notes.length > 0 && {notes}),
    parameters,
    ...(warnings.length > 0 && {warnings}),
  }
}

/** Combines the plan of a guest with what happened. Empty lists are omitted. */
export function createdReport(
  {name, node, placement, source, type, warnings: planned}: PlacedGuest,
  {
    steps = [],
    vmid,
    warnings: later = [],
    ...result
  }: Pick<CreatedGuest, 'status' | 'steps' | 'task' | 'upid' | 'vmid' | 'warnings'>,
): CreatedGuest {
  const warnings = [...planned, ...later]
  return {
    vmid,
    name,
    type,
    node,
    changed: true,
    source,
    placement,
    ...result,
    ...(steps.length > 0 && {steps}),
    ...(warnings.length > 0 && {warnings}),
  }
}
