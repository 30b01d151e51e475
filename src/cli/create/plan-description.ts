import type {ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestType} from '../../domain/guest.js'
import type {Pve} from '../../repositories/pve.js'
import {CONTAINERS} from '../../services/create/container.js'
import {planGuests} from '../../services/create/create.js'
import type {GuestKind} from '../../services/create/kind.js'
import type {GuestPreview} from '../../services/create/report.js'
import type {GuestCreateRequest} from '../../services/create/request.js'
import {VMS} from '../../services/create/vm.js'
import {readContainerCreate} from './container.js'
import type {GuestCreateInput, GuestBatches} from './read.js'
import {readVmCreate} from './vm.js'

interface SpecPlanRequest {
  readonly file: string
  readonly type: GuestType
  /** Undefined for the best node. */
  readonly node: string | undefined
  readonly ceilingPercent: number | undefined
}

/**
 * Previews what `vm create -f` or `lxc create -f` would do. Fails with `usage` for an invalid file, and otherwise like
 * `planGuests`.
 */
export function previewGuestFile(
  {ceilingPercent, file, node, type}: SpecPlanRequest,
  context: ContextSettings,
  input: GuestCreateInput,
  pve: Pve,
): ResultAsync<readonly GuestPreview[], Failure> {
  const flags = {file, ...defined({node, 'memory-ceiling': ceilingPercent})}
  return type === 'qemu'
    ? readVmCreate({}, flags, context, input).andThen((spec) => previews(pve, VMS, spec))
    : readContainerCreate({}, flags, context, input).andThen((spec) => previews(pve, CONTAINERS, spec))
}

/** Plans the guests with duplicate names allowed, because names do not influence the choice of the node. */
function previews<R extends GuestCreateRequest>(pve: Pve, kind: GuestKind<R>, {batches}: GuestBatches<R>) {
  const open = batches.map((batch) => ({...batch, request: {...batch.request, allowDuplicate: true}}))
  return planGuests(pve, kind, open).map((plans) => plans.map(({preview}) => preview))
}
