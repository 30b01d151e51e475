import {ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {parseStorageId} from '../../domain/device/disks.js'
import {failure, type Failure} from '../../domain/failure.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {planDevices, type DeviceChoices} from '../../domain/import/devices.js'
import type {SourceVm} from '../../domain/import/metadata.js'
import type {ImportSource} from '../../domain/import/source.js'
import {planGuests, type GuestCreatePlan} from '../create/create.js'
import type {GuestKind} from '../create/kind.js'
import type {CreatedGuest, GuestPreview} from '../create/report.js'
import type {GuestCreateRequest} from '../create/request.js'
import type {Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {VmImportMaker, type CheckedImport} from './maker.js'

export interface VmImportRequest extends Omit<GuestCreateRequest, 'name'> {
  /** Undefined: the name of the source, reduced to a DNS name. */
  readonly name: string | undefined
  readonly source: ImportSource
  readonly vm: SourceVm
  readonly choices: DeviceChoices
  readonly workingStorage?: string | undefined
}

/** The devices of an imported VM, in the JSON output. */
interface ImportedDevices {
  readonly disks: readonly {
    readonly slot: string
    readonly storage: string
    /** Absent if it is unknown, and for the EFI disk. */
    readonly sizeBytes?: number
    /** Absent for the EFI disk, which is new. */
    readonly sourceVolume?: string
  }[]
  readonly nics: readonly {
    readonly slot: string
    readonly model: string
    /** Absent if Proxmox VE generates it. */
    readonly mac?: string
    readonly bridge: string
    readonly vlan?: number
  }[]
}

export type ImportPreview = GuestPreview & ImportedDevices
export type ImportedVm = CreatedGuest & ImportedDevices

/** `vm import`: creates VMs from ESXi hosts and OVA files, with the checks and the placement of `vm create`. */
export class VmImportService extends Service {
  /**
   * @returns `usage` if a bridge, a storage or a name is missing; `already-exists` or `conflict` if a guest has the name or a MAC
   * address; `refused` or `no-capacity` if no node can take the VM
   */
  planImport(request: VmImportRequest): ResultAsync<Plan<ImportPreview, ImportedVm>, Failure> {
    return checkedImport(request).asyncAndThen((checked) =>
      planGuests(this.pve, IMPORTS, [{request: checked}])
        .mapErr((failed) => withImportHint(failed, request))
        .map((plans) => {
          const plan = plans[0] as GuestCreatePlan
          const devices = devicesOf(checked, plan.preview)
          return {
            ...plan,
            preview: {...plan.preview, ...devices},
            apply: (options) => plan.apply(options).map((created) => ({...created, ...devices})),
          }
        }),
    )
  }
}

function checkedImport({choices, ...request}: VmImportRequest): Result<CheckedImport, Failure> {
  const {smbios1: _uuid, ...withoutUuid} = request.vm.options
  const vm = choices.isUnique ? {...request.vm, options: withoutUuid} : request.vm
  const name =
    request.name === undefined
      ? checkGuestName(vm.name ?? '').mapErr(() =>
          failure('usage', `cannot derive a valid VM name from "${request.source.name}"`, {
            hint: 'Choose one with --name NAME',
            details: {field: '--name'},
          }),
        )
      : ok<string, Failure>(request.name)
  return name.andThen((valid) => planDevices(vm, choices).map((devices) => ({...request, name: valid, vm, devices})))
}

const IMPORTS: GuestKind<CheckedImport> = {
  type: 'qemu',
  addresses: ({devices}) => compact(devices.nics.map(({spec}) => spec.get('macaddr'))),
  storages: ({devices, source, workingStorage}) => [
    source.storage,
    ...compact(devices.disks.map(({storage}) => storage)),
    ...(workingStorage === undefined ? [] : [workingStorage]),
  ],
  needsDefaultStorage: ({devices}) => devices.disks.some(({storage}) => storage === undefined),
  findFiles: (pve, request) =>
    okAsync({chooseNode: (guest, resources) => pve.service(VmImportMaker).chooseNode(request, guest, resources)}),
}

/** Replaces the hints of `vm create`, which assume that the user chose the name and the addresses. */
function withImportHint(failed: Failure, {name, source, vm}: VmImportRequest): Failure {
  if (failed.details?.reason === 'address-taken') {
    const hint = 'The VM may have been imported before. For a second copy with new MAC addresses, add --unique'
    return {...failed, hint}
  }

  if (failed.kind !== 'already-exists' || name !== undefined) return failed

  const isReduced = source.kind === 'esxi' && source.name !== vm.name
  const reason = isReduced ? `"${source.name}" becomes "${vm.name}" in Proxmox VE. ` : ''
  return {...failed, hint: `${reason}Choose another name with --name NAME`}
}

function devicesOf({devices}: CheckedImport, {parameters}: GuestPreview): ImportedDevices {
  const storageAt = (slot: string): string => parseStorageId(String(parameters[slot])) ?? ''
  const copies = devices.disks.map(({sizeBytes, slot, volume}) => ({
    slot,
    storage: storageAt(slot),
    ...defined({sizeBytes}),
    sourceVolume: volume,
  }))
  const efi = parameters['efidisk0'] === undefined ? [] : [{slot: 'efidisk0', storage: storageAt('efidisk0')}]
  return {
    disks: [...copies, ...efi],
    nics: devices.nics.map(({slot, spec}) => ({
      slot,
      model: spec.get('model') ?? '',
      ...defined({mac: spec.get('macaddr')}),
      bridge: spec.get('bridge') ?? '',
      ...(spec.has('tag') && {vlan: Number(spec.get('tag'))}),
    })),
  }
}
