import {errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {readContainerCreate} from '../../../cli/create/container.js'
import {newGuestText} from '../../../cli/create/preview-text.js'
import type {GuestCreateInput} from '../../../cli/create/read.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {notSimulated} from '../../../domain/shell/simulation.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Pve} from '../../../repositories/pve.js'
import {CONTAINERS} from '../../../services/create/container.js'
import {planGuests} from '../../../services/create/create.js'
import {ExistingGuests, expectedBy, type ExistingGuest} from '../../../services/create/existing.js'
import type {ApplyOptions} from '../../../services/operation/plan.js'
import {creationNote, expectContainer, markContainer} from './identity.js'

/** Default container template: the newest Debian template that the cluster has or can download. */
const TEMPLATE = 'debian'
const GIB = 1024 ** 3
const WAIT_FOR = [{text: 'ip4', kind: 'ip4'}] as const

/** The container to deploy to. Further flags are passed on as those of `lxc create`. */
interface ContainerRequest {
  readonly name: string
  readonly template?: string | undefined
  /** The size of the root disk, in bytes. */
  readonly disk?: number | undefined
}

/** The plan to create or start the autopilot's container. */
interface ContainerPlan {
  readonly text: string
  readonly node: string
  /** Undefined if the cluster chooses it when it creates the container. */
  readonly vmid: number | undefined
  apply(options: ApplyOptions): ResultAsync<unknown, Failure>
}

/**
 * Plans to create the autopilot's container, or to finish setting up and start an existing one. Fails if the cluster is
 * a simulator. Can also fail for the same reasons as `lxc create`.
 */
export function planContainer(
  pve: Pve,
  existing: Guest | undefined,
  {disk: diskBytes, name, template = TEMPLATE, ...flags}: ContainerRequest,
  context: ContextSettings,
  input: GuestCreateInput,
  options: ApplyOptions,
): ResultAsync<ContainerPlan, Failure> {
  if (pve.simulatesHosts) {
    return errAsync(
      notSimulated('run the autopilot in a container', prose`To try it on this machine: ${homelab`autopilot serve`}`),
    )
  }

  const usual = {
    memory: 2 * GIB,
    'on-boot': true,
    start: true,
    tag: [DEPLOYED_TAG],
    download: true,
    'wait-for': [...WAIT_FOR],
  }
  return safeTry(async function* () {
    const description = yield* creationNote(pve, name)
    // These disks hold backups, which the container's own backups should not repeat.
    const {mount: disks} = flags as {readonly mount?: readonly string[]}
    const mount = disks?.map((disk) => (/,backup\b/.test(disk) ? disk : `${disk},backup=no`))
    const chosen = {...usual, ...flags, ...defined({mount, 'disk-size': diskBytes}), description}
    const [batch] = (yield* readContainerCreate({name, template}, chosen, context, input)).batches
    if (existing !== undefined) {
      // The command-line flags only configure a new container, so do not require an existing container to match them.
      const expected = {...expectedBy(CONTAINERS, batch!.request), settings: undefined}
      const start = yield* pve.service(ExistingGuests).plan('lxc', expected, options)
      return ok<ContainerPlan>({
        text: start === undefined ? '' : existingStep(start.preview),
        node: existing.node,
        vmid: existing.vmid,
        apply: (apply) => markContainer(pve, name, existing, apply).andThen(() => start?.apply(apply) ?? okAsync()),
      })
    }

    const [plan] = yield* planGuests(pve, CONTAINERS, [batch!])
    return ok<ContainerPlan>({
      text: newGuestText('create', plan!.guest, terminalWidth(input.runtime.stdout)),
      node: plan!.guest.node,
      vmid: plan!.guest.vmid,
      apply: (apply) =>
        expectContainer(pve, name, description, apply)
          .andThen(() => plan!.apply(apply))
          .andThen(({vmid}) => markContainer(pve, name, {vmid}, apply)),
    })
  })
}

/** The plan is also printed when the deployment goes ahead, so it must not say "would". */
function existingStep(container: ExistingGuest): string {
  const label = `${guestLabel(container)} on ${container.node}`
  if (container.resumed === true) return `finish creating ${label}`
  return container.changed ? `start ${label}` : `${label} already exists`
}
