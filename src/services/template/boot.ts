import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import type {GuestOnNode} from '../../domain/guest.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {BootNetwork} from '../../domain/template/boot-network.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {imageFixOf} from '../../domain/template/image-fix.js'
import type {Pve} from '../../repositories/pve.js'
import type {FirstBoot} from '../create/cloud-init-wait.js'
import {PowerService} from '../guest/power.js'
import {running} from '../guest/wait-checks.js'
import type {WaitOptions} from '../operation/wait-options.js'

/** Proxmox VE's default of a minute is too short for systemd, which gives a slow service 90 seconds. */
const SHUTDOWN_SECONDS = 300

/** How to boot an image before it becomes a template. */
export interface TemplateBoot {
  readonly network: BootNetwork
  readonly userData?: UserData | undefined
  /** See `FirstBoot`. */
  readonly agentTimeoutMs?: number | undefined
}

/** The first boot of a new template; undefined if the image needs none. */
export function firstBootOf(image: CloudImage, boot: TemplateBoot | undefined): FirstBoot | undefined {
  if (boot === undefined) return undefined

  const {agentTimeoutMs, userData} = boot
  const needsAgent = image.osType === 'l26' && image.hasAgent !== true
  return needsAgent || userData !== undefined
    ? {agentTimeoutMs, userData, imageFix: imageFixOf(image), installsAgent: true, isTemplate: true}
    : undefined
}

/** Shuts down a VM whose seed image has removed its identity. Fails like `vm shutdown`. */
export function shutDownTemplate(
  pve: Pve,
  vm: GuestOnNode,
  options: WaitOptions,
): ResultAsync<TaskReport | undefined, Failure> {
  const power = pve.service(PowerService)
  return power.power('shutdown', running(vm), {timeoutSeconds: SHUTDOWN_SECONDS}, options).map(({task}) => task)
}
