import {hashPassword, passwordMatches} from '../access/secrets.js'
import {die} from '../kernel/pve-error.js'
import type {StorageRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

declare module '../kernel/state.js' {
  interface State {
    /** ESXi hosts on the network of the cluster, by address. */
    esxiHosts: EsxiHost
  }
}

/** An ESXi host that a storage of the type `esxi` can connect to. */
export interface EsxiHost {
  readonly server: string
  readonly username: string
  readonly password: string
  /** True if the nodes trust its certificate. A new ESXi installation has a self-signed one. */
  readonly isTrusted?: boolean
  readonly vms: readonly EsxiVm[]
}

export interface EsxiVm {
  readonly name: string
  /** `DATASTORE/FOLDER/FILE.vmx` */
  readonly path: string
  readonly power: 'poweredOff' | 'poweredOn' | 'suspended'
  /** The guest OS under its name in Proxmox VE, e.g. `l26` or `win11`. */
  readonly ostype: string
  readonly firmware?: 'bios' | 'efi'
  readonly cores: number
  readonly memoryMib: number
  readonly uuid: string
  readonly controller?: 'lsilogic' | 'lsisas1068' | 'pvscsi'
  readonly drives: readonly EsxiDrive[]
  readonly nics: readonly {readonly model?: string; readonly mac: string}[]
  readonly serialPorts?: number
}

interface EsxiDrive {
  /** Bus, controller and unit, e.g. `scsi0:1`. */
  readonly slot: string
  /** Relative to the folder of the VM. An absolute path stands for a datastore that the importer cannot find. */
  readonly file: string
  /** Absent for a CD-ROM drive. */
  readonly sizeBytes?: number
}

const DATACENTER = 'ha-datacenter'

/**
 * Logs in to the host of an `esxi` storage, and records the result in the storage. Other storages are returned unchanged.
 * @param password a new password; undefined keeps the stored one
 */
export function withEsxiLogin(world: World, storage: StorageRecord, password: string | undefined): StorageRecord {
  if (storage.type !== 'esxi') return storage

  const {activationError: _error, missingOn: _nodes, ...rest} = storage
  const passwordHash = password === undefined ? storage.passwordHash : hashPassword(password)
  const record = {...rest, ...(passwordHash !== undefined && {passwordHash})}
  const activationError = loginError(world, record)
  if (activationError === undefined) return record
  return {...record, activationError, missingOn: [...world.store.of('nodes').keys()]}
}

function loginError(world: World, {config, passwordHash, storage}: StorageRecord): string | undefined {
  const host = world.store.of('esxiHosts').get(String(config['server']))
  if (host === undefined || Number(config['port'] ?? 443) !== 443) return `storage '${storage}' is not online`
  if (host.isTrusted !== true && config['skip-cert-verification'] !== 1) {
    return 'Failed to verify certificate - add the CA of your ESXi to the system trust store or skip verification'
  }

  // The storages of a fixture have no stored password, and need none.
  const isAccepted = passwordHash === undefined || passwordMatches(host.password, passwordHash)
  if (isAccepted && config['username'] === host.username) return undefined
  return 'failed to login due to an incorrect username or password'
}

/** The VMs on the host of an `esxi` storage. */
export function esxiVms(world: World, {config}: StorageRecord): readonly EsxiVm[] {
  return world.store.of('esxiHosts').get(String(config['server']))?.vms ?? []
}

/** The volume name of a VM's `.vmx` file. */
export function vmxName({path}: EsxiVm): string {
  return `${DATACENTER}/${path}`
}

/** The volume name of a drive's file; undefined if its datastore is unknown. */
export function driveName(vm: EsxiVm, {file}: EsxiDrive): string | undefined {
  return file.startsWith('/') ? undefined : vmxName(vm).replace(/[^/]+$/, () => file)
}

/**
 * The size of a disk on an `esxi` storage, in bytes.
 * @throws PveError 500 if the disk does not exist, or if its VM is running, because ESXi locks the disk then
 */
export function esxiDiskSize(world: World, storage: StorageRecord, volname: string): number {
  const path = `/run/pve/import/esxi/${storage.storage}/mnt/${volname}`
  for (const vm of esxiVms(world, storage)) {
    const sizeBytes = vm.drives.find((drive) => driveName(vm, drive) === volname)?.sizeBytes
    if (sizeBytes === undefined) continue
    return vm.power === 'poweredOn' ? die(`qemu-img: Could not open '${path}': Input/output error`) : sizeBytes
  }

  return die(`qemu-img: Could not open '${path}': No such file or directory`)
}
