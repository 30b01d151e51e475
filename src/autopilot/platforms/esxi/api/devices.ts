import {ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Prose} from '../../../../domain/text/advice.js'
import type {Esxi} from './client.js'
import {parsePath, type DatastorePath} from './datastores.js'
import type {Ref, XmlNode} from './soap.js'

export interface VirtualDisk {
  /** The disk's slot as the `.vmx` file names it, such as `scsi0:1`. */
  readonly slot: string
  /** The VMDK descriptor file that the VM currently writes to, at the top of the disk's snapshot chain. */
  readonly file: DatastorePath | undefined
  /** Why the disk cannot be backed up: it is excluded from snapshots, or its data is not in a file. */
  readonly leftOut?: {readonly reason: string; readonly remedy: Prose}
}

export interface Hardware {
  readonly disks: readonly VirtualDisk[]
  /** True if the VM or one of its disks is encrypted, or if it has a virtual TPM. */
  readonly needsKeys: boolean
  readonly hasPciPassthrough: boolean
  /** The types of the VM's devices that connect it to a network or to the host's hardware. */
  readonly connections: readonly string[]
}

const CONNECTION = /Ethernet|E1000|Vmxnet|PCNet|Passthrough|SerialPort|ParallelPort|^VirtualUSB$/

/** Reads the virtual hardware of an ESXi VM or snapshot. Fails with `conflict` if the host does not report it. */
export function readHardware(esxi: Esxi, ref: Ref): ResultAsync<Hardware, Failure> {
  return esxi.properties(ref, ['config.hardware.device', 'config.keyId']).andThen((values) => {
    const devices = values.get('config.hardware.device')?.all()
    // Fail if the host reports no device list, because an empty list would make a test VM look isolated.
    if (devices === undefined) {
      return fail('conflict', `${esxi.name} does not report the devices of ${ref.type} ${ref.id}`)
    }

    const disks = devices.filter(({type}) => type === 'VirtualDisk')
    const types = devices.map(({type}) => type)
    return ok({
      disks: disks.map((disk) => diskOf(disk, devices)),
      needsKeys:
        values.has('config.keyId') || types.includes('VirtualTPM') || disks.some((disk) => disk.find('backing.keyId')),
      hasPciPassthrough: types.some((type) => /^Virtual(?:PCIPassthrough|SriovEthernetCard)$/.test(type)),
      connections: types.filter((type) => CONNECTION.test(type)),
    })
  })
}

function diskOf(disk: XmlNode, devices: readonly XmlNode[]): VirtualDisk {
  const controller = devices.find((device) => device.textAt('key') === disk.textAt('controllerKey'))
  const bus = `${busOf(controller?.type ?? '')}${Number(controller?.textAt('busNumber') ?? 0)}`
  const slot = `${bus}:${Number(disk.textAt('unitNumber') ?? 0)}`
  const file = parsePath(disk.textAt('backing.fileName'))
  if (/RawDisk/.test(disk.find('backing')?.type ?? '')) {
    return {
      slot,
      file,
      leftOut: {
        reason: 'the disk is a raw device mapping (a physical disk)',
        remedy: 'back up its files from inside the guest',
      },
    }
  }

  if (disk.textAt('backing.diskMode')?.startsWith('independent') !== true) return {slot, file}

  const reason = 'this is an independent disk, which ESXi snapshots do not include'
  return {slot, file, leftOut: {reason, remedy: 'change its disk mode to Dependent in the ESXi Host Client'}}
}

function busOf(controllerType: string): string {
  if (controllerType.includes('IDE')) return 'ide'
  if (/AHCI|SATA/.test(controllerType)) return 'sata'
  return controllerType.includes('NVME') ? 'nvme' : 'scsi'
}
