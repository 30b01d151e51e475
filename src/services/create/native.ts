import {ok, type Result} from 'neverthrow'
import {decodeSshKeys} from '../../domain/guest-config/cloud-init.js'
import {proxmoxSize} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import type {GuestType} from '../../domain/guest.js'
import {guestCommand, type NativeLine} from '../../domain/guest/native-command.js'
import {Secret} from '../../domain/text/secret.js'
import type {NumberedGuest} from './kind.js'

/** The commands of Proxmox VE's own tools that would create and start a guest. */
export function nativeCommands({firstVmid, native, node, request, type}: NumberedGuest): NativeLine[] {
  return [...native(firstVmid), ...(request.start ? [{node, command: guestCommand(type, 'start', [firstVmid])}] : [])]
}

/** The command that enlarges a disk to a size in bytes; none without a disk or a size. */
export function nativeResize(type: GuestType, node: string, vmid: number, disk?: string, bytes?: number): NativeLine[] {
  if (disk === undefined || bytes === undefined) return []
  return [{node, command: guestCommand(type, 'resize', [vmid, disk, proxmoxSize(bytes)])}]
}

/**
 * Builds the equivalent `qm` or `pct` command. Secrets come from shell variables, which the preceding lines prompt for.
 * @param operands arguments before the options: the VMID, and for `pct create` the file
 */
export function nativeOptions(
  type: GuestType,
  node: string,
  verb: 'create' | 'set',
  operands: readonly (number | string)[],
  options: GuestOptions,
): NativeLine[] {
  const secrets = Object.keys(options).filter((key) => options[key] instanceof Secret)
  const plain = Object.fromEntries(
    Object.entries(options).map(([key, value]) => [
      key,
      key === 'sshkeys' && typeof value === 'string' ? decodeSshKeys(value) : value,
    ]),
  )
  return [
    ...secrets.map((key) => ({node, command: `read -rsp '${key}: ' ${key.toUpperCase()}`})),
    {node, command: guestCommand(type, verb, operands, plain)},
  ]
}

/** Details for refusing options that only root@pam may set. */
export interface RootOnlyCheck {
  readonly node: string
  /** True if root@pam is logged in with a ticket (docs/proxmox/api.md, "Only root@pam"). */
  readonly rootLogin: boolean
  /** Returns the command that sets these options in a shell on the node. */
  readonly line: (forbidden: readonly string[]) => string
}

/**
 * Fails with `permission` if an option requires root@pam with a password and the login is anything else. The hint has a
 * command that sets the option on the node.
 */
export function checkRootOnly(
  rootOnly: readonly {readonly key: string; readonly why: string}[],
  {line, node, rootLogin}: RootOnlyCheck,
): Result<void, Failure> {
  if (rootLogin || rootOnly.length === 0) return ok(undefined)
  const keys = [...new Set(rootOnly.map(({key}) => key))]
  const native = line(keys)
  const what = rootOnly.map(({key, why}) => `${key} (${why})`).join(' and ')
  return fail('permission', `only root@pam with a password can set ${what}`, {
    hint: `Omit the option and run this on ${node}: ${native}; or add a context for root@pam, and select it with -c: homelab auth login URL --user root@pam --name root --no-create-token`,
    details: {node, rootOnly: keys, native},
  })
}

/** The command that sets options of an existing guest: `qm set 101 --hookscript …`. */
export function setLine(
  type: GuestType,
  vmid: number | undefined,
  options: GuestOptions,
): (keys: readonly string[]) => string {
  return (keys) =>
    guestCommand(type, 'set', [vmid ?? 'VMID'], Object.fromEntries(keys.map((key) => [key, options[key]])))
}
