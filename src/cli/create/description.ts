import {ok, type Result} from 'neverthrow'
import type {ContextSettings, MachineClass} from '../../config/configuration.js'
import type {CreationDefaults} from '../../domain/create/defaults.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestNoun, type GuestType} from '../../domain/guest.js'
import {splitVmid} from '../../domain/guest/vmid.js'
import type {WaitCondition} from '../../domain/guest/wait-condition.js'
import type {Secret} from '../../domain/text/secret.js'
import type {GuestCreateRequest} from '../../services/create/request.js'
import type {ContainerOptions} from './container-options.js'
import type {VmOptions} from './vm-options.js'

type AnyOptions = ContainerOptions | VmOptions

/** Options that all guests have in common, from a file or the command line; sizes are in bytes. */
export interface GuestFileOptions extends Readonly<Pick<AnyOptions, keyof AnyOptions>> {
  /** Maximum fraction of a node's memory to allocate to guests; 1 means all of it. */
  readonly memoryCeiling?: number | undefined
  readonly overcommit?: boolean | undefined
}

/** Values of a request that are not options of the guest. */
export interface InputEnvironment {
  readonly machineClass?: MachineClass
  readonly context: Pick<ContextSettings, 'defaults' | 'login' | 'memoryCeiling' | 'nodes'>
  readonly password?: Secret
  readonly waitFor: readonly WaitCondition[]
}

/**
 * Merges options; the command line overrides the file.
 * @param instead options of the file that are ignored if one of the others is given on the command line: e.g. a source replaces
 * that of the file
 */
export function mergeOptions<A extends object>(
  typed: A,
  file: A,
  instead: readonly {readonly typed: readonly (keyof A)[]; readonly file: readonly (keyof A)[]}[],
): A {
  const dropped = new Set<PropertyKey>(
    instead.flatMap((rule) => (rule.typed.some((key) => typed[key] !== undefined) ? rule.file : [])),
  )
  const rest = Object.fromEntries(Object.entries(file).filter(([key]) => !dropped.has(key)))
  return {...rest, ...defined(typed)} as A
}

/**
 * Builds the part of a request that VMs and containers have in common.
 * @returns a `usage` failure that names the flag
 */
export function guestRequest(
  type: GuestType,
  options: GuestFileOptions,
  {context, machineClass, password, waitFor}: InputEnvironment,
): Result<GuestCreateRequest, Failure> {
  const {bridge, cores, diskSize, memory, memoryCeiling = context.memoryCeiling, name, pool, storage, tags} = options
  const {vmid, vmids} = splitVmid(options.vmid)
  if (name === undefined) {
    return fail('usage', `missing ${guestNoun(type)} name`, {
      hint: 'Add NAME, or name: in the file',
    })
  }

  const requested: CreationDefaults = defined({
    bridge,
    cores,
    diskBytes: diskSize,
    memoryBytes: memory,
    pool,
    storage,
    tags,
    vmids,
  })
  return requestedNode(options, machineClass).map((node) => ({
    name,
    ...node,
    ...defined({vmid, memoryCeiling}),
    ...(options.overcommit === true && {overcommit: true}),
    layers: {
      requested,
      ...defined({machineClass}),
      nodeDefaults: context.nodes,
      defaults: context.defaults,
    },
    ...defined({password}),
    start: options.start ?? false,
    waitFor,
    removeOnFailure: options.rmOnFailure ?? false,
    rootLogin: context.login?.kind === 'password' && context.login.username === 'root@pam',
  }))
}

/** Returns the requested node. A machine class that names a node allows only that node. */
function requestedNode(
  options: GuestFileOptions,
  machineClass: MachineClass | undefined,
): Result<Pick<GuestCreateRequest, 'boundBy' | 'node'>, Failure> {
  const bound = machineClass?.node
  const open = options.node === undefined || options.node === 'auto'
  if (bound === undefined) return ok(open ? {} : {node: options.node})
  if (open) return ok({node: bound, boundBy: options.class ?? ''})
  if (options.node === bound) return ok({node: bound})
  return fail('usage', `the machine class "${options.class}" is bound to ${bound}, not ${options.node}`, {
    hint: 'Leave --node out, or use another class',
    details: {field: 'node', class: options.class, node: bound},
  })
}
