import {placeholderOf, type HostModel, type HostVm} from './host.js'
import {elements, envelope, escapeXml, type Reply} from './simulator.js'

/** How the host differs from a licensed and healthy one. */
export interface Conditions {
  hasFreeLicense?: boolean
  freeBytes?: number
  /** Tasks that fail, by method, with the type of their fault. */
  failing?: Record<string, string>
  failsToQuiesce?: boolean
  /** Reports that a snapshot was removed, but keeps it. */
  keepsSnapshots?: boolean
  needsConsolidation?: boolean
  hidesDevices?: boolean
  /** A snapshot appears only after its task has been read this often. */
  snapshotPolls?: number
}

/** The methods that the free license allows. */
const READS = /^(?:Retrieve|ContinueRetrieve|Log(?:in|out)$|SearchDatastore)/

class Fault extends Error {}

interface Task {
  readonly method: string
  readonly vm: HostVm | undefined
  pollsLeft: number
  /** Returns the XML of the result. Throws a `Fault`. */
  readonly run: () => Promise<string>
  outcome?: Promise<string>
}

/** Answers `/sdk`. Most requests go to the simulator, and their effects are added to the model. */
export class Sdk {
  conditions: Conditions = {}
  /** The cookies of the sessions that have not ended. */
  readonly sessions = new Set<string>()
  private readonly tasks = new Map<string, Task>()

  constructor(private readonly host: HostModel) {}

  async expireSessions(): Promise<void> {
    for (const cookie of this.sessions) {
      await this.host.simulator.call('Logout', 'SessionManager', 'ha-sessionmgr', '', cookie)
    }

    this.sessions.clear()
  }

  async answer(method: string, body: string, cookie: string): Promise<Reply> {
    const {conditions, host} = this
    const [id = ''] = elements(body, '_this')
    const vm = this.owner(id)
    if (this.sessions.has(cookie)) {
      if (conditions.hasFreeLicense && !READS.test(method)) return faultReply('RestrictedVersion')
      if (method === 'ShutdownGuest' && vm?.hasTools === false) return faultReply('ToolsUnavailable')

      const task = this.tasks.get(elements(body, 'obj')[0] ?? '')
      if (task !== undefined) return this.poll(task, elements(body, 'obj')[0]!)

      const run = this.ownTask(method, body, vm)
      if (run !== undefined) return this.start(method, vm, run)
    }

    const reply = await host.simulator.post(body, cookie)
    if (reply.status !== 200) return reply
    if (method === 'Login') this.sessions.add(reply.cookie!)
    if (method === 'Logout') this.sessions.delete(cookie)
    if (vm !== undefined) await this.record(method, vm, id)
    return {...reply, body: reply.body.replaceAll(/<objects>.*?<\/objects>/gs, (object) => this.correct(object, body))}
  }

  private owner(id: string): HostVm | undefined {
    return [...this.host.vms.values()].find((vm) => vm.id === id || vm.snapshots.some((snapshot) => snapshot.id === id))
  }

  private async record(method: string, vm: HostVm, id: string): Promise<void> {
    if (/^(?:Power|ShutdownGuest)/.test(method)) vm.isRunning = method === 'PowerOnVM_Task'
    if (method === 'UnregisterVM') this.host.vms.delete(id)
    if (method === 'RemoveSnapshot_Task') vm.thaw(id)
    if (method !== 'RevertToSnapshot_Task') return

    // A snapshot without memory leaves the VM off.
    await this.host.setPower(vm, false)
    vm.revert(id)
  }

  /** Returns the work for a task that the simulator would get wrong. */
  private ownTask(method: string, body: string, vm: HostVm | undefined): Task['run'] | undefined {
    const {conditions, host} = this
    const value = (name: string): string => elements(body, name)[0]!
    const failing = (type: string) => () => Promise.reject(new Fault(type))
    const result = (type: string, id: string): string => `<result type="${type}">${id}</result>`
    if (conditions.failing?.[method] !== undefined) {
      const type = conditions.failing[method]
      delete conditions.failing[method]
      return failing(type)
    }

    if (method === 'RemoveSnapshot_Task' && conditions.keepsSnapshots) return async () => ''
    if (method === 'RegisterVM_Task') {
      return async () => result('VirtualMachine', (await host.register(value('path'), value('name'))).id)
    }

    if (method === 'CopyVirtualDisk_Task') {
      if (value('diskType') !== 'thin') return failing('InvalidArgument')
      return () => host.copyDisk(value('sourceName'), value('destName')).then(() => '', failing('FileFault'))
    }

    if (vm === undefined) return undefined

    const {settings} = vm
    const hasMoved = !vm.file.includes(`/${settings['uuid.location']}/`)
    if (method === 'PowerOnVM_Task' && hasMoved && settings['uuid.action'] === undefined) {
      return failing('QuestionPending')
    }

    if (method !== 'CreateSnapshot_Task') return undefined
    if (vm.isRunning && settings['pcipassthru0.present'] === 'TRUE') return failing('SnapshotIncompatibleDeviceInVm')
    if (value('quiesce') === 'true' && conditions.failsToQuiesce) return failing('FilesystemQuiesceFault')
    return async () => result('VirtualMachineSnapshot', await host.snapshot(vm, value('name')))
  }

  private async start(method: string, vm: HostVm | undefined, run: Task['run']): Promise<Reply> {
    const id = `haTask-${this.tasks.size}`
    const task: Task = {
      method,
      vm,
      run,
      pollsLeft: (method === 'CreateSnapshot_Task' && this.conditions.snapshotPolls) || 0,
    }
    this.tasks.set(id, task)
    if (task.pollsLeft === 0) await finish(task)

    const value = `<returnval type="Task">${id}</returnval>`
    return {status: 200, body: envelope(`<${method}Response xmlns="urn:vim25">${value}</${method}Response>`)}
  }

  private async poll(task: Task, id: string): Promise<Reply> {
    const state = task.pollsLeft-- > 0 ? '<state>running</state>' : await finish(task)
    const info = property('info', 'TaskInfo', `<descriptionId>${task.method}</descriptionId>${state}`)
    const value = `<returnval><objects><obj type="Task">${id}</obj>${info}</objects></returnval>`
    const name = 'RetrievePropertiesExResponse'
    return {status: 200, body: envelope(`<${name} xmlns="urn:vim25">${value}</${name}>`)}
  }

  /** Replaces the properties of an object that the simulator does not keep. */
  private correct(object: string, request: string): string {
    const {conditions, host} = this
    if (object.includes('NotAuthenticated')) return object

    const [id = ''] = elements(object, 'obj')
    const vm = this.owner(id)
    let xml = object
    const replace = (name: string, replacement: string): void => {
      if (!elements(request, 'pathSet').includes(name)) return

      const present = new RegExp(`<propSet><name>${name}</name>.*?</propSet>`, 's')
      xml = xml.replace(present, '').replace('</objects>', `${replacement}</objects>`)
    }

    if (conditions.hasFreeLicense) {
      const license = '<editionKey>esxBasic</editionKey><name>VMware vSphere 8 Hypervisor</name>'
      replace('licenses', property('licenses', 'ArrayOfLicenseManagerLicenseInfo', `<info>${license}</info>`))
    }

    xml = xml.replace(/<url>[^<]*(LocalDS_\d)[^<]*/, '<url>/vmfs/volumes/uuid-$1')
    xml = xml.replace(/<freeSpace>[^<]*/, `<freeSpace>${conditions.freeBytes ?? 2 ** 40}`)
    if (vm === undefined) return xml

    const frozen = vm.snapshots.find((snapshot) => snapshot.id === id)?.disks
    for (const slot of vm.slots) {
      const {file} = frozen?.get(slot) ?? vm.disk(slot)
      // The simulator crashes on raw device mappings.
      const type = file.endsWith('rdm.vmdk') ? 'RawDiskMappingVer1' : 'FlatVer2'
      xml = xml.replace(
        `FlatVer2BackingInfo"><fileName>${placeholderOf(vm.id, slot)}`,
        `${type}BackingInfo"><fileName>${escapeXml(host.datastorePath(file))}`,
      )
    }

    const tools = vm.hasTools ? 'guestToolsRunning' : 'guestToolsNotRunning'
    replace('guest.toolsRunningStatus', property('guest.toolsRunningStatus', 'xsd:string', tools))
    const tasks = [...this.tasks].filter(([, task]) => task.vm === vm).slice(-1)
    const refs = tasks.map(([key]) => `<ManagedObjectReference type="Task">${key}</ManagedObjectReference>`)
    replace('recentTask', property('recentTask', 'ArrayOfManagedObjectReference', refs.join('')))
    if (conditions.needsConsolidation) {
      replace(
        'runtime',
        property('runtime', 'VirtualMachineRuntimeInfo', '<consolidationNeeded>true</consolidationNeeded>'),
      )
    }

    if (conditions.hidesDevices) replace('config.hardware.device', '')
    if (vm.isInvalid) {
      for (const name of ['config.uuid', 'config.files.vmPathName']) replace(name, '')

      replace('runtime.connectionState', property('runtime.connectionState', 'xsd:string', 'invalid'))
    }

    return xml
  }
}

function finish(task: Task): Promise<string> {
  task.outcome ??= task.run().then(
    (result) => `<state>success</state>${result}`,
    (error: Error) => {
      if (!(error instanceof Fault)) throw error
      return `<state>error</state><error><fault xsi:type="${error.message}"/><localizedMessage>${error.message}</localizedMessage></error>`
    },
  )
  return task.outcome
}

function property(name: string, type: string, value: string): string {
  return `<propSet><name>${name}</name><val xsi:type="${type}">${value}</val></propSet>`
}

function faultReply(type: string): Reply {
  const detail = `<detail><${type}Fault xmlns="urn:vim25" xsi:type="${type}"/></detail>`
  const fault = `<faultcode>ServerFaultCode</faultcode><faultstring>${type}</faultstring>${detail}`
  return {status: 500, body: envelope(`<soapenv:Fault>${fault}</soapenv:Fault>`)}
}
