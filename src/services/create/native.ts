import {variablesToSet} from '../../domain/create/variables.js'
import {proxmoxSize} from '../../domain/device/disks.js'
import {decodeSshKeys} from '../../domain/guest-config/cloud-init.js'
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
  allOptions: GuestOptions,
): NativeLine[] {
  const {env: _, ...options} = allOptions
  const variables = variablesToSet(allOptions).flatMap((name) => nativeVariable(node, Number(operands[0]), name))
  if (verb === 'set' && Object.keys(options).length === 0) return variables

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
    ...variables,
  ]
}

/** `pct set --env` would erase all other variables, so these commands edit the new container's configuration file. */
function nativeVariable(node: string, vmid: number, name: string): NativeLine[] {
  const file = `/etc/pve/lxc/${vmid}.conf`
  const prefix = `lxc.environment.runtime: ${name}=`
  return [
    {node, command: `IFS= read -rsp '${name}: ' VALUE`},
    {node, command: `sed -i '/^${prefix}/d' ${file}`},
    {node, command: `echo "${prefix}$VALUE" >> ${file}`},
  ]
}
