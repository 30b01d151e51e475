import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {RESET_IDENTITY} from '../../domain/guest-config/seed-scripts.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {BootNetwork} from '../../domain/template/boot-network.js'
import type {CloudImage} from '../../domain/template/image-catalogue.js'
import {imageFixOf} from '../../domain/template/image-fix.js'
import type {Pve} from '../../repositories/pve.js'
import type {FirstBoot} from '../create/cloud-init-wait.js'
import {PowerService} from '../guest/power.js'
import {running} from '../guest/wait-checks.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {AgentService} from '../shell/agent.js'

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

/**
 * Removes the machine ID and the SSH host keys of a booted VM, and shuts it down. Fails with `check-failed` if the
 * guest reports an error, and otherwise like `vm exec` and `vm shutdown`.
 */
export function resetIdentity(
  pve: Pve,
  vm: GuestOnNode,
  options: WaitOptions,
): ResultAsync<TaskReport | undefined, Failure> {
  return safeTry(async function* () {
    options.onStep?.({text: `reset the identity of ${guestLabel(vm)}`})
    const command = ['/bin/sh', '-c', RESET_IDENTITY]
    const {exitCode, stderr} = yield* pve.service(AgentService).exec(running(vm), {command}, options)
    if (exitCode !== 0) {
      const reason = new TextDecoder().decode(stderr).trim()
      return fail('check-failed', `cannot remove the machine ID and the SSH host keys: ${reason}`)
    }

    const power = pve.service(PowerService)
    const {task} = yield* power.power('shutdown', running(vm), {timeoutSeconds: SHUTDOWN_SECONDS}, options)
    return ok(task)
  })
}
