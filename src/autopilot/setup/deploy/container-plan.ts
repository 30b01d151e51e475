import fs from 'node:fs'
import path from 'node:path'
import type {Config} from '@oclif/core'
import {errAsync, ok, okAsync, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {readContainerCreate} from '../../../cli/create/container.js'
import {newGuestText} from '../../../cli/create/preview-text.js'
import type {GuestCreateInput} from '../../../cli/create/read.js'
import {terminalWidth} from '../../../cli/output/wrap.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {DEPLOYED_TAG} from '../../../domain/backup/autopilot-disk.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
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

/**
 * Returns the path of the standalone Linux binary to deploy: the value of `--program`, or else the running binary.
 * Fails with `usage` if there is none or it is not for Linux x86-64, and with `not-found` if it cannot be read.
 */
export function programFor(
  named: string | undefined,
  {root, version}: Pick<Config, 'root' | 'version'>,
  cwd: string,
): Result<string, Failure> {
  const hint = programHint(version)
  if (named === undefined && !root.startsWith('/$bunfs/')) {
    return fail('usage', 'missing --program: the container needs the standalone homelab binary for Linux', {hint})
  }

  const file = named === undefined ? process.execPath : path.resolve(cwd, named)
  const start = Buffer.alloc(20)
  try {
    const descriptor = fs.openSync(file, 'r')
    fs.readSync(descriptor, start, 0, start.length, 0)
    fs.closeSync(descriptor)
  } catch (error) {
    return fail('not-found', `${file} cannot be read (${(error as NodeJS.ErrnoException).code})`, {hint})
  }

  // The ELF header stores the CPU architecture at byte 18; 62 means x86-64.
  return start.toString('latin1', 0, 4) === '\u007FELF' && start.readUInt16LE(18) === 62
    ? ok(file)
    : fail('usage', `${file} is not a program for Linux on x86-64`, {hint})
}

/**
 * Returns a problem if the container runs another version than this machine, as after an upgrade that kept the old
 * file of `--program`. That file cannot be asked earlier, because it may not run on this machine.
 * @param deployed the first word of `--version` in the container, such as `homelab/0.10.0`; empty if it is unknown
 */
export function versionProblem(deployed: string, version: string): string | undefined {
  if (deployed === '' || deployed === `homelab/${version}`) return undefined
  return `the container runs ${deployed}, but this machine has version ${version}. ${programHint(version)}`
}

function programHint(version: string): string {
  return (
    `Download homelab-linux-amd64 (without .xz) from the release page of version ${version}, and pass it with --program FILE. ` +
    'In a clone, build it instead: node scripts/release/standalone.mjs linux-amd64'
  )
}
