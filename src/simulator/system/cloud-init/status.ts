import {STATUS_PREFIX, type SeedStatus} from '../../../domain/guest-config/seed-status.js'
import type {GuestRecord} from '../../kernel/state.js'
import type {World} from '../../kernel/world.js'
import {cloudInitDrive} from '../../qemu/cloudinit.js'
import {systemOf} from '../disk.js'
import {type CommandResult, success} from '../shell.js'

export const DATA_SOURCE = 'DataSourceNoCloud [seed=/dev/sr0]'
export const RESULT_PATH = '/run/cloud-init/result.json'
export const STATUS_PATH = '/run/cloud-init/status.json'
/** Proxmox VE writes `ciuser` in a deprecated form, so even a healthy VM is degraded. */
const USER_DEPRECATION = "'user' of type string is deprecated in 22.2 and scheduled to be removed in 27.2."

/** True if the VM has a cloud-init drive, or was started with a seed. */
export function hasCloudInit({config, run}: GuestRecord): boolean {
  return run?.cloudInit !== undefined || cloudInitDrive(config) !== undefined
}

function isRunning(world: World, {run}: GuestRecord): boolean {
  if (run?.cloudInit === undefined) return false

  const {seconds} = run.cloudInit
  return seconds === 'never' || world.secondsLeft(run.startedAt, seconds) > 0
}

/** The content of `RESULT_PATH`; undefined until cloud-init has finished. */
export function resultFile(world: World, guest: GuestRecord): string | undefined {
  if (!hasCloudInit(guest) || isRunning(world, guest)) return undefined
  return resultWith(guest.run?.cloudInit?.errors ?? [])
}

function resultWith(errors: readonly string[]): string {
  return `${JSON.stringify({v1: {datasource: DATA_SOURCE, errors}}, undefined, 1)}\n`
}

/** The content of `STATUS_PATH`, without the times of the stages; undefined without cloud-init. */
export function statusFile(world: World, guest: GuestRecord): string | undefined {
  if (!hasCloudInit(guest)) return undefined

  const stage = isRunning(world, guest) ? 'modules-final' : null
  return `${JSON.stringify({v1: {datasource: DATA_SOURCE, stage}}, undefined, 1)}\n`
}

/** The current status of a VM whose seed reports one. */
export function seedStatus(world: World, {run, vmid}: GuestRecord): SeedStatus {
  const seconds = run?.cloudInit?.statusSeconds ?? 'never'
  if (!run || seconds === 'never' || world.secondsLeft(run.startedAt, seconds) > 0) return 'running'

  const {seedErrors = []} = systemOf(world, vmid)
  return seedErrors.length === 0 ? 'done' : 'failed'
}

/** The content of the seed's status file; undefined until the status is final. */
export function seedStatusFile(world: World, guest: GuestRecord): string | undefined {
  const status = seedStatus(world, guest)
  if (status === 'running') return undefined

  const details = status === 'failed' ? resultWith(systemOf(world, guest.vmid).seedErrors ?? []) : ''
  return `${STATUS_PREFIX}${status}\n${details}`
}

/** The answer to `cloud-init status --long`. */
export function cloudInitStatus(world: World, guest: GuestRecord): CommandResult {
  const header = (status: string, extended = status): string =>
    `status: ${status}\nextended_status: ${extended}\ndetail: ${DATA_SOURCE}\n`
  if (isRunning(world, guest)) return success(`${header('running')}errors: []\n`)

  const errors = (guest.run?.cloudInit?.errors ?? []).map((error) => `\t- ${error}\n`)
  if (errors.length === 0 && guest.run?.config?.['ciuser'] !== undefined) {
    const details = `errors: []\nrecoverable_errors:\nDEPRECATED:\n\t- ${USER_DEPRECATION}\n`
    return {...success(header('done', 'degraded done') + details), exitCode: 2}
  }

  if (errors.length === 0) return success(`${header('done')}errors: []\n`)
  return {...success(`${header('error', 'error - done')}errors:\n${errors.join('')}`), exitCode: 1}
}
