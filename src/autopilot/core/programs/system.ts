/** What the autopilot needs from the machine that makes its backups. */

import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Programs} from './program.js'
import type {RemoteHost} from './remote-host.js'

/** The kinds of work that need Linux: why a command is refused, and where to run it instead. */
const LINUX_WORK = {
  backup: {
    reason: 'the autopilot backs up and schedules only on Linux',
    hint: prose`Run the autopilot in a container on your cluster: ${homelab`autopilot init`}, then ${homelab`autopilot deploy`}. After that, add files on Linux hosts with "add folder --host"`,
  },
  recovery: {
    reason: 'a recovery runs only on Linux',
    hint: prose`Install homelab on a Linux machine, such as the new Proxmox VE node or a VM, and run this command there with the recovery kit and the backups. To restore single guests from here: ${homelab`proxmox backup restore --help`}`,
  },
  restore: {
    reason: 'the autopilot restores this service only on Linux',
    hint: prose`Run this command on the Linux machine that makes the backups. If that machine is lost, run this on another one, such as a Proxmox VE node or a VM: ${homelab`autopilot recover`}`,
  },
}

const SYSTEM_NAMES: Partial<Record<NodeJS.Platform, string>> = {darwin: 'macOS', win32: 'Windows'}

export type LinuxWork = keyof typeof LINUX_WORK

/** Fails with `not-supported` unless the operating system is Linux. */
export function checkLinux(platform: NodeJS.Platform, work: LinuxWork = 'backup'): Result<void, Failure> {
  if (platform === 'linux') return ok()

  const name = SYSTEM_NAMES[platform] ?? platform
  const {hint, reason} = LINUX_WORK[work]
  return fail('not-supported', `${reason}, and this machine runs ${name}`, {hint})
}

/** Checks that this machine can make backups of files. Fails with `not-supported` without Linux or GNU tar. */
export async function checkThisMachine(platform: NodeJS.Platform, programs: Programs): Promise<Result<void, Failure>> {
  const isLinux = checkLinux(platform)
  if (isLinux.isErr()) return isLinux
  return (await checkTar(programs)).mapErr((failed) => ({
    ...failed,
    hint: prose`${failed.hint}. To run the autopilot on your cluster instead: ${homelab`autopilot deploy`}`,
  }))
}

/**
 * Fails with `not-supported` if `tar` is missing, or is another program such as bsdtar or BusyBox. Other problems, such
 * as an unreachable host, are left to the caller's next command.
 * @param host default: this machine
 */
export async function checkTar(programs: Programs, host?: RemoteHost): Promise<Result<void, Failure>> {
  if (host !== undefined && programs.simulation() !== undefined) return ok()

  // Some builds of BusyBox reject the option, and exit with 1.
  const version = await programs.run({command: 'tar', args: ['--version'], host}, {accepted: [0, 1]})
  const isUnusable = version.match(
    (text) => !text.includes('GNU tar'),
    ({kind}) => kind === 'not-supported',
  )
  if (!isUnusable) return ok()
  return fail('not-supported', `GNU tar is needed for files, but ${host?.destination ?? 'this machine'} lacks it`, {
    hint: 'Install GNU tar, and check that "tar --version" names it',
  })
}
