import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {EsxiVmSettings} from '../settings.js'
import {ROOT_POOL, VM_FOLDER, type Esxi, type ObjectProperties} from './client.js'
import {formatPath, parsePath, type DatastorePath} from './datastores.js'
import type {Ref} from './soap.js'

const POWER_MS = 600_000

export interface Vm {
  readonly ref: Ref
  readonly name: string
  /** The VM's BIOS UUID, in lower case. */
  readonly uuid: string
  readonly vmx: DatastorePath
  /** The power state: `poweredOn`, `poweredOff` or `suspended`. */
  readonly power: string
  readonly isRunning: boolean
  /** True if VMware Tools are running in the guest. */
  readonly hasTools: boolean
  readonly isTemplate: boolean
}

export interface EsxiInventory {
  readonly vms: readonly Vm[]
  /** The names of the VMs whose configuration the host cannot read. Often, such a name is only the path of the `.vmx` file. */
  readonly invalid: readonly string[]
}

const PROPERTIES = [
  'name',
  'config.uuid',
  'config.template',
  'config.files.vmPathName',
  'runtime.connectionState',
  'runtime.powerState',
  'guest.toolsRunningStatus',
]

/** Lists the VMs of a host. Fails like any `Esxi` request. */
export function listVms(esxi: Esxi): ResultAsync<EsxiInventory, Failure> {
  return esxi.list('VirtualMachine', PROPERTIES).map((objects) => ({
    vms: compact(objects.map((object) => vmOf(object))),
    invalid: objects.filter((object) => vmOf(object) === undefined).map((object) => nameOf(object)),
  }))
}

/** Reads the present state of a VM. Fails with `not-found` if it was deleted or has become invalid. */
export function refresh(esxi: Esxi, {name, ref}: Pick<Vm, 'name' | 'ref'>): ResultAsync<Vm, Failure> {
  return esxi.properties(ref, PROPERTIES).andThen((values) => {
    const vm = vmOf({ref, values})
    return vm === undefined ? fail('not-found', `${esxi.name} reports the VM ${name} as invalid (unreadable)`) : ok(vm)
  })
}

function vmOf(object: ObjectProperties): Vm | undefined {
  const text = (path: string): string | undefined => object.values.get(path)?.text
  const uuid = text('config.uuid')?.toLowerCase()
  const vmx = parsePath(text('config.files.vmPathName'))
  if (text('runtime.connectionState') !== 'connected' || uuid === undefined || vmx === undefined) return undefined

  const power = text('runtime.powerState') ?? ''
  return {
    ref: object.ref,
    name: nameOf(object),
    uuid,
    vmx,
    power,
    isRunning: power === 'poweredOn',
    hasTools: text('guest.toolsRunningStatus') === 'guestToolsRunning',
    isTemplate: text('config.template') === 'true',
  }
}

/** Returns the name of a VM, after decoding the `%`, `/` and `\` that the API escapes. */
function nameOf({values}: ObjectProperties): string {
  return (values.get('name')?.text ?? '').replaceAll(/%(?:25|2f|5c)/gi, (escaped) => decodeURIComponent(escaped))
}

/**
 * Returns the VM of a service, or undefined. Fails with `ambiguous-name` if several VMs match, because ESXi allows
 * duplicate names and UUIDs.
 */
export function selectVm({vms}: EsxiInventory, {host, uuid, vm}: EsxiVmSettings): Result<Vm | undefined, Failure> {
  const candidates = vms.filter((other) => (uuid === undefined ? other.name === vm : other.uuid === uuid))
  const named = candidates.filter(({name}) => name === vm)
  if (candidates.length <= 1) return ok(candidates[0])
  if (named.length === 1) return ok(named[0])

  const list = candidates.map((other) => `${formatPath(other.vmx)} (uuid ${other.uuid})`).join(', ')
  return fail('ambiguous-name', `${host.name} has several VMs that match ${vm}: ${list}`, {
    hint:
      uuid === undefined
        ? 'Set the uuid of the service in the config file'
        : 'Give the VMs different names, and set "vm" in the config file to one of the names',
  })
}

/** Returns the VM of a service. Fails with `not-found` or `ambiguous-name`. */
export function findVm(esxi: Esxi, settings: EsxiVmSettings): ResultAsync<Vm, Failure> {
  const {uuid, vm: name} = settings
  return safeTry(async function* () {
    const inventory = yield* listVms(esxi)
    const vm = yield* selectVm(inventory, settings)
    if (vm !== undefined) return ok(vm)

    const namesake = inventory.vms.find((other) => other.name === name)
    if (namesake !== undefined) {
      return fail('not-found', `${name} on ${esxi.name} is not the VM with the uuid ${uuid}`, {
        hint: `If you recreated the VM, update its service in the config file with uuid: ${namesake.uuid}`,
      })
    }

    if (inventory.invalid.length === 0) return fail('not-found', `${esxi.name} has no VM named ${name}`)

    const invalid = inventory.invalid.join(', ')
    const message = `the state of ${name} is unknown; it may be one of the invalid (unreadable) VMs on ${esxi.name}: ${invalid}`
    return fail('not-found', message, {
      hint: 'Check the datastores of those VMs in the ESXi Host Client',
      details: {invalid: inventory.invalid},
    })
  })
}

/** Starts a VM, unless it is running. Fails like `Esxi.task`. */
export function powerOn(esxi: Esxi, vm: Vm): ResultAsync<unknown, Failure> {
  return changePower(esxi, vm, 'poweredOn', () =>
    esxi.task({action: `start ${vm.name}`, method: 'PowerOnVM_Task', target: vm.ref}),
  )
}

/** Cuts the power of a VM, unless it is off. Fails like `Esxi.task`. */
export function powerOff(esxi: Esxi, vm: Vm): ResultAsync<unknown, Failure> {
  return changePower(esxi, vm, 'poweredOff', () =>
    esxi.task({action: `power off ${vm.name}`, method: 'PowerOffVM_Task', target: vm.ref}),
  )
}

export const NO_TOOLS_HINT = 'Install VMware Tools (open-vm-tools) in the guest'

/**
 * Asks a running VM's operating system to shut down, and waits until the VM is off. Never cuts the power. Fails with
 * `timeout` if the VM keeps running. Also returns the failures of `Esxi.call`.
 */
export function shutDown(esxi: Esxi, vm: Vm): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const {hasTools, isRunning, name, ref} = yield* refresh(esxi, vm)
    if (!isRunning) return ok(undefined)

    const asked = await esxi.call({action: `shut down ${name}`, method: 'ShutdownGuest', target: ref})
    if (asked.isOk()) return awaitPower(esxi, vm, 'poweredOff')
    return err(hasTools ? asked.error : {hint: NO_TOOLS_HINT, ...asked.error})
  })
}

function changePower(
  esxi: Esxi,
  vm: Vm,
  wanted: string,
  change: () => ResultAsync<unknown, Failure>,
): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const {power} = yield* refresh(esxi, vm)
    if (power === wanted) return ok(undefined)

    yield* change()
    return awaitPower(esxi, vm, wanted)
  })
}

function awaitPower(esxi: Esxi, vm: Vm, wanted: string): ResultAsync<Vm, Failure> {
  const startedOrShutDown = wanted === 'poweredOn' ? 'started' : 'shut down'
  const late = `${vm.name} has not ${startedOrShutDown} within 10 minutes`
  return esxi.waitFor(POWER_MS, late, () => refresh(esxi, vm).map((now) => (now.power === wanted ? now : undefined)))
}

/** Returns the registered VM that has this `.vmx` file, or undefined. */
export function vmAt({vms}: EsxiInventory, vmx: DatastorePath): Vm | undefined {
  return vms.find((vm) => formatPath(vm.vmx) === formatPath(vmx))
}

/** Registers a VM on the ESXi host from its `.vmx` file. Fails if the host then reports the VM as invalid. */
export function register(esxi: Esxi, vmx: DatastorePath, name: string): ResultAsync<Vm, Failure> {
  const escaped = name.replaceAll(/[%/\\]/g, (character) => encodeURIComponent(character).toLowerCase())
  const parameters = {path: formatPath(vmx), name: escaped, asTemplate: false, pool: ROOT_POOL}
  return safeTry(async function* () {
    const created = yield* esxi.task({
      action: `register ${name}`,
      method: 'RegisterVM_Task',
      target: VM_FOLDER,
      parameters,
    })
    if (created === undefined) {
      return fail('protocol-error', `${esxi.name} did not return the ID of the newly registered VM`)
    }

    const vm = await refresh(esxi, {name, ref: created.ref})
    if (vm.isErr() && vm.error.kind === 'not-found') {
      ignoreFailure(
        await unregister(esxi, {name, ref: created.ref}),
        'at most an invalid inventory entry remains, and the registration fails anyway',
      )
    }

    return vm
  })
}

/**
 * Unregisters a VM, and keeps its files. Does not use ESXi's `Destroy_Task`, which deletes the VM's disks even if other
 * VMs share them. Returns the failures of `Esxi.call`.
 */
export function unregister(esxi: Esxi, {name, ref}: Pick<Vm, 'name' | 'ref'>): ResultAsync<unknown, Failure> {
  return esxi.call({action: `unregister ${name}`, method: 'UnregisterVM', target: ref})
}
