import {execFile} from 'node:child_process'
import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {promisify} from 'node:util'
import {DiskLayer, SECTOR} from './disks.js'
import {elements, escapeXml, type Simulator} from './simulator.js'

/** A guest whose first sector starts with this boots, and then runs VMware Tools. */
const BOOT_SECTOR = Buffer.alloc(SECTOR, 'BOOT')

export type Settings = Record<string, string>

export interface HostSnapshot {
  readonly id: string
  readonly name: string
  /** The frozen layer of each slot. */
  readonly disks: Map<string, DiskLayer>
}

/** A registered VM. Its `.vmx` file says which disks it has. */
export class HostVm {
  isRunning = false
  isInvalid = false
  readonly snapshots: HostSnapshot[] = []

  constructor(
    private readonly host: HostModel,
    readonly id: string,
    public name: string,
    readonly file: string,
  ) {}

  /** Has its keys in lower case. */
  get settings(): Settings {
    const lines = fs.readFileSync(this.file, 'utf8').matchAll(/^(\S+) = "(.*)"$/gm)
    return Object.fromEntries([...lines].map(([, key, value]) => [key!.toLowerCase(), value!]))
  }

  get uuid(): string {
    const hex = this.settings['uuid.bios']!.replaceAll(/[ -]/g, '')
    return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  }

  get slots(): string[] {
    const {settings} = this
    return Object.keys(settings).flatMap((key) => (settings[key]!.endsWith('.vmdk') ? key.split('.')[0]! : []))
  }

  get hasTools(): boolean {
    return this.isRunning && this.disk().read(0).equals(BOOT_SECTOR)
  }

  /** Returns the layer that the VM writes to. */
  disk(slot = 'scsi0:0'): DiskLayer {
    const name = this.settings[`${slot}.filename`]!
    return new DiskLayer(name.startsWith('/') ? this.host.localPath(name) : path.join(path.dirname(this.file), name))
  }

  useDisk(slot: string, {file}: DiskLayer): void {
    const name = path.posix.join(path.posix.dirname(this.settings[`${slot}.filename`]!), path.basename(file))
    const text = fs.readFileSync(this.file, 'utf8')
    fs.writeFileSync(this.file, text.replace(new RegExp(`^(${slot}.filename) = .*`, 'im'), `$1 = "${name}"`))
  }

  write(text: string, sector = 1, slot?: string): void {
    this.disk(slot).write(sector, Buffer.from(text.padEnd(SECTOR, '\0')))
  }

  read(sector = 1, slot?: string): string {
    return this.disk(slot).read(sector).toString().replaceAll('\0', '')
  }

  freeze(id: string, name: string): void {
    const {settings} = this
    const slots = this.slots.filter((slot) => settings[`${slot}.mode`] === undefined)
    const disks = new Map(slots.map((slot) => [slot, this.disk(slot)]))
    for (const [slot, layer] of disks) this.useDisk(slot, layer.createChild())

    this.snapshots.push({id, name, disks})
  }

  /** Merges the layer above the frozen one into it, unless the tree of snapshots branches there. */
  thaw(id: string): void {
    const index = this.snapshots.findIndex((snapshot) => snapshot.id === id)
    for (const [slot, frozen] of this.snapshots.splice(index, 1)[0]!.disks) {
      const used = [this.disk(slot), ...this.snapshots.map(({disks}) => disks.get(slot)!)].flatMap(({chain}) => chain)
      const childrenOf = ({file}: DiskLayer) => used.filter(({parent}) => parent?.file === file)
      const [child, ...others] = childrenOf(frozen)
      if (child === undefined || others.some(({file}) => file !== child.file)) continue

      for (const above of childrenOf(child)) above.set('parentFileNameHint', `"${path.basename(frozen.file)}"`)

      for (const {disks} of this.snapshots) if (disks.get(slot)!.file === child.file) disks.set(slot, frozen)
      if (this.disk(slot).file === child.file) this.useDisk(slot, frozen)

      child.mergeIntoParent()
    }
  }

  revert(id: string): void {
    for (const [slot, frozen] of this.snapshots.find((snapshot) => snapshot.id === id)!.disks) {
      this.disk(slot).delete()
      this.useDisk(slot, frozen.createChild())
    }
  }
}

export interface NewVm {
  readonly sizeBytes?: number
  readonly folder?: string
  /** Further settings. A disk that they name is created with 64 KiB. */
  readonly settings?: Settings
  readonly isRunning?: boolean
}

/** Adds to the simulator what it lacks: disks with contents, snapshots with delta files, and VMs that follow their `.vmx` file. */
export class HostModel {
  readonly vms = new Map<string, HostVm>()

  constructor(readonly simulator: Simulator) {}

  vm(name: string): HostVm {
    const [vm, second] = [...this.vms.values()].filter((other) => other.name === name)
    if (vm === undefined || second !== undefined) throw new Error(`there is not exactly one VM named ${name}`)
    return vm
  }

  get names(): string[] {
    return [...this.vms.values()].map(({name}) => name)
  }

  /** The folders at the top of all datastores. */
  get folders(): string[] {
    const all = [...this.simulator.datastores.values()].flatMap((folder) => fs.readdirSync(folder))
    return all.filter((name) => !name.startsWith('.'))
  }

  /** Converts `[LocalDS_0] web/web.vmx` and `/vmfs/volumes/uuid-LocalDS_0/web/web.vmx`. */
  localPath(text: string): string {
    const [, datastore, rest] = /^(?:\[|\/vmfs\/volumes\/uuid-)(\w+)(?:\] ?|\/)(.*)$/.exec(text)!
    return path.join(this.simulator.datastores.get(datastore!)!, rest!)
  }

  datastorePath(file: string): string {
    const [name, folder] = [...this.simulator.datastores].find(([, root]) => file.startsWith(root))!
    return `[${name}] ${path.relative(folder, file)}`
  }

  async create(name: string, options: NewVm = {}): Promise<HostVm> {
    const {folder = name, isRunning = true, sizeBytes = 2 ** 18} = options
    const bytes = randomUUID().replaceAll('-', '').match(/../g)!
    const settings: Settings = {
      '.encoding': 'UTF-8',
      displayName: name,
      memSize: '64',
      nvram: `${name}.nvram`,
      'uuid.bios': `${bytes.slice(0, 8).join(' ')}-${bytes.slice(8).join(' ')}`,
      'uuid.location': folder,
      'vc.uuid': bytes.join(' '),
      'scsi0.present': 'TRUE',
      'scsi0.virtualDev': 'pvscsi',
      'scsi0:0.present': 'TRUE',
      'scsi0:0.fileName': `${name}.vmdk`,
      'ethernet0.present': 'TRUE',
      'ethernet0.networkName': 'VM Network',
      'ethernet0.addressType': 'static',
      'ethernet0.address': `00:50:56:00:${bytes[0]}:${bytes[1]}`,
      ...options.settings,
    }
    const file = this.localPath(`[LocalDS_0] ${folder}/${name}.vmx`)
    fs.mkdirSync(path.dirname(file))
    const lines = Object.entries(settings).map(([key, value]) => `${key} = "${value}"\n`)
    fs.writeFileSync(file, lines.join(''))
    fs.writeFileSync(file.replace(/vmx$/, 'nvram'), `NVRAM of ${name}`)
    const draft = new HostVm(this, '', name, file)
    for (const slot of draft.slots) {
      fs.mkdirSync(path.dirname(draft.disk(slot).file), {recursive: true})
      DiskLayer.createBase(draft.disk(slot).file, slot === 'scsi0:0' ? sizeBytes : 2 ** 16)
    }

    draft.disk().write(0, BOOT_SECTOR)
    const vm = await this.register(this.datastorePath(file), name)
    if (isRunning) await this.setPower(vm, true)
    return vm
  }

  async register(vmx: string, name: string): Promise<HostVm> {
    const {simulator} = this
    const file = this.localPath(vmx)
    // The simulator insists on these files.
    const stubs = [`${name}.nvram`, 'vmware.log'].map((stub) => path.join(path.dirname(file), stub))
    const missing = stubs.filter((stub) => !fs.existsSync(stub))
    for (const stub of missing) fs.writeFileSync(stub, '')

    const parameters = `<path>${escapeXml(vmx)}</path><name>${escapeXml(name)}</name><asTemplate>false</asTemplate><pool type="ResourcePool">ha-root-pool</pool>`
    const id = await simulator.resultOf(await simulator.call('RegisterVM_Task', 'Folder', 'ha-folder-vm', parameters))
    for (const stub of missing) if (stub.endsWith('.nvram')) fs.rmSync(stub)
    if (id === undefined) throw new Error(`cannot register ${vmx}`)

    const vm = new HostVm(this, id, name, file)
    const changes = devicesOf(vm).map((device) => `<deviceChange><operation>add</operation>${device}</deviceChange>`)
    await this.reconfigure(vm, `<uuid>${vm.uuid}</uuid>${changes.join('')}`)
    this.vms.set(id, vm)
    return vm
  }

  async reconfigure({id}: HostVm, spec: string): Promise<void> {
    const response = await this.simulator.call('ReconfigVM_Task', 'VirtualMachine', id, `<spec>${spec}</spec>`)
    if ((await this.simulator.resultOf(response)) === undefined) throw new Error(`cannot apply ${spec}`)
  }

  async setPower(vm: HostVm, isRunning: boolean): Promise<void> {
    await this.simulator.call(isRunning ? 'PowerOnVM_Task' : 'PowerOffVM_Task', 'VirtualMachine', vm.id)
    vm.isRunning = isRunning
  }

  async snapshot(vm: HostVm, name: string): Promise<string> {
    const parameters = `<name>${escapeXml(name)}</name><memory>false</memory><quiesce>false</quiesce>`
    const response = await this.simulator.call('CreateSnapshot_Task', 'VirtualMachine', vm.id, parameters)
    const id = (await this.simulator.resultOf(response))!
    vm.freeze(id, name)
    return id
  }

  /** Asks the simulator, not this model. */
  async snapshotNames({id}: HostVm): Promise<string[]> {
    return elements(await this.simulator.property('VirtualMachine', id, 'snapshot'), 'name').slice(1)
  }

  async delete(vm: HostVm): Promise<void> {
    await this.setPower(vm, false)
    await this.simulator.call('UnregisterVM', 'VirtualMachine', vm.id)
    this.vms.delete(vm.id)
    fs.rmSync(path.dirname(vm.file), {recursive: true})
  }

  /** Deletes all VMs and files. */
  async clear(): Promise<void> {
    for (const vm of this.vms.values()) await this.delete(vm)

    for (const root of this.simulator.datastores.values()) {
      for (const name of fs.readdirSync(root)) fs.rmSync(path.join(root, name), {recursive: true})
    }
  }

  /** Does what `vmkfstools -i` does. qemu-img reads the chain, so that a wrong descriptor cannot go unnoticed. */
  async copyDisk(source: string, target: string): Promise<void> {
    const file = this.localPath(target)
    const data = file.replace(/\.vmdk$/, '-flat.vmdk')
    await promisify(execFile)('qemu-img', ['convert', '-f', 'vmdk', '-O', 'raw', this.localPath(source), data])
    DiskLayer.createBase(file, fs.statSync(data).size)
  }
}

/** The simulator gets a placeholder for each disk, which the proxy replaces with the layer that is in use. */
export const placeholderOf = (vmId: string, slot: string): string =>
  `[LocalDS_0] .${vmId}-${slot.replace(':', '-')}.vmdk`

function devicesOf(vm: HostVm): string[] {
  const {settings} = vm
  const device = (type: string, key: number, rest = ''): string =>
    `<device xsi:type="${type}"><key>${key}</key>${rest}</device>`
  const disks = vm.slots.map((slot) => {
    const unit = Number(slot.split(':')[1])
    const mode = settings[`${slot}.mode`]?.replace('-', '_') ?? 'persistent'
    const backing = `<backing xsi:type="VirtualDiskFlatVer2BackingInfo"><fileName>${placeholderOf(vm.id, slot)}</fileName><diskMode>${mode}</diskMode></backing>`
    const position = `<controllerKey>1000</controllerKey><unitNumber>${unit}</unitNumber><capacityInKB>1</capacityInKB>`
    return `<fileOperation>create</fileOperation>${device('VirtualDisk', 2000 + unit, backing + position)}`
  })
  const network = `<backing xsi:type="VirtualEthernetCardNetworkBackingInfo"><deviceName>VM Network</deviceName></backing>`
  const others = [
    ['ethernet0', device('VirtualVmxnet3', 4000, network)],
    ['serial0', device('VirtualSerialPort', 9000)],
    ['pcipassthru0', device('VirtualPCIPassthrough', 13_000)],
    ['vtpm', device('VirtualTPM', 11_000)],
  ] as const
  return [
    device('ParaVirtualSCSIController', 1000, '<busNumber>0</busNumber><sharedBus>noSharing</sharedBus>'),
    ...disks,
    ...others.flatMap(([name, xml]) => (settings[`${name}.present`] === 'TRUE' ? xml : [])),
  ]
}
