import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {guestLabel, type Guest, type GuestType} from '../../domain/guest.js'
import {configuredName} from '../../domain/guest/identity.js'
import {newNonce, withOrigin, type Origin, type Unfinished} from '../../domain/guest/origin.js'
import type {GuestRequirements} from '../../domain/placement/new-guest.js'
import {GuestRepository, NewGuestRepository, type CloneOptions} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import type {ExpectedTask} from '../operation/repeat.js'
import type {TaskWrites} from '../storage/pool-guard.js'
import type {GuestMark} from './lost-reply.js'
import type {Handover} from './request.js'

interface NewGuestOptions {
  readonly name: string
  /** Requested VMID, which is never changed; undefined: choose a free one. */
  readonly vmid?: number
  /** The free VMID to try first. */
  readonly firstVmid?: number | undefined
  /** The VMID that a restored guest had. It is preferred to other free ones. */
  readonly ownVmid?: number | undefined
  /** Range of free VMIDs for a node. */
  readonly vmidsOn?: GuestRequirements['vmidsOn']
  /** Rules out a free VMID. It is not asked about a requested one. */
  readonly isUnsafeVmid?: (vmid: number) => Promise<boolean>
  /** Marks the guest as unfinished, because further steps follow. */
  readonly unfinished?: Unfinished | undefined
  readonly handover?: Handover | undefined
  /** The volumes that the task fills with data. */
  readonly writes: TaskWrites
}

/** A new guest with all its options but the VMID. */
export interface NewGuestRequest extends NewGuestOptions {
  readonly type: GuestType
  readonly parameters: GuestOptions
  /** Type of the task, if it is not `qmcreate` or `vzcreate`. */
  readonly taskType?: string
  readonly leavesRemains?: true
}

/** A clone with all its options but the VMID. */
export interface CloneRequest extends Pick<NewGuestOptions, 'writes'> {
  readonly source: Guest
  /** The notes of the source, which the clone inherits unless its options have others. */
  readonly sourceNotes: unknown
  /** See `MadeFrom.build`. */
  readonly sourceBuild?: string
  readonly options: Omit<CloneOptions, 'newid'>
}

/** How to start the Proxmox task that creates a guest, with any VMID. */
export interface CreationTask extends NewGuestOptions {
  readonly node: string
  /** Describes the operation for messages: `creation of web (VM 104)`. */
  describe(vmid: number): string
  send(vmid: number): ResultAsync<string, Failure>
  /** The task to search for if the response is lost. */
  task(vmid: number): ExpectedTask
  /** Absent for a restore, whose guest keeps the notes of its backup. */
  readonly mark?: GuestMark
  /** Without a mark: checks the guest after a task that was found following a lost response. */
  isOurs?(vmid: number): ResultAsync<boolean, Failure>
  /** True if only the task takes the VMID, so that an accepted request does not prove it ours. */
  readonly takesVmidLate?: true
  readonly leavesRemains?: true
  /** The container to clone, which is locked while another clone of it is running. */
  readonly clonedContainer?: Guest
}

/** The task of `POST /nodes/{node}/{type}`, which creates or restores a guest. */
export function createTask(pve: Pve, request: NewGuestRequest, node: string): CreationTask {
  const {name, parameters, taskType, type} = request
  const create = (vmid: number, options: GuestOptions) =>
    pve.repository(NewGuestRepository).create(type, node, vmid, name, options)
  const common = {
    ...request,
    node,
    describe: (vmid: number) =>
      `${taskType === undefined ? 'creation' : 'restore'} of ${guestLabel({type, vmid, name})}`,
    task: (vmid: number) => ({node, vmid, type: taskType ?? (type === 'qemu' ? 'qmcreate' : 'vzcreate')}),
  }
  if (taskType !== undefined) {
    const hasOurSettings = (config: Readonly<Record<string, unknown>>) =>
      configuredName(config) === name && (parameters['smbios1'] ?? config['smbios1']) === config['smbios1']
    return {
      ...common,
      send: (vmid) => create(vmid, parameters),
      isOurs: (vmid) => pve.repository(GuestRepository).config({type, vmid, node}).map(hasOurSettings),
    }
  }

  const mark = {type, nonce: newNonce(pve.clock.random()), pool: parameters['pool']?.toString()}
  const origin = {...originOf(request, mark), from: templateOf(parameters)}
  return {
    ...common,
    mark,
    send: (vmid) =>
      create(vmid, {...parameters, description: stampNotes(pve, parameters['description'], vmid, origin)}),
  }
}

/** The task of `POST /nodes/{node}/{type}/{vmid}/clone`. It runs on the node of the source. */
export function cloneTask(pve: Pve, request: CloneRequest & NewGuestOptions, target: string): CreationTask {
  const {options, source, sourceNotes} = request
  const {node, type} = source
  const mark = {type, nonce: newNonce(pve.clock.random()), pool: options.pool}
  const made = request.handover?.made && {...request.handover.made, build: request.sourceBuild}
  const origin = {...originOf(request, mark), made, from: source.template ? source.name : undefined}
  return {
    ...request,
    node: target,
    mark,
    describe: (vmid) => `clone of ${guestLabel(source)} to VMID ${vmid}`,
    send: (newid) => {
      const description = stampNotes(pve, options.description ?? sourceNotes, newid, origin)
      return pve.repository(GuestRepository).clone(source, {newid, ...options, description})
    },
    task: () => ({node, vmid: source.vmid, type: type === 'qemu' ? 'qmclone' : 'vzclone'}),
    ...(type === 'lxc' ? {clonedContainer: source} : {takesVmidLate: true}),
  }
}

/** Returns the name of a container's template file without its version, because the catalog drops old versions. */
function templateOf({ostemplate}: GuestOptions): string | undefined {
  return /:vztmpl\/([^_/]+)_\d[^_/]*_[^_/]+\.tar\.\w+$/.exec(String(ostemplate))?.[1]
}

function originOf({handover, unfinished}: NewGuestOptions, {nonce}: GuestMark): Omit<Origin, 'createdMs'> {
  return {nonce, unfinished, ...handover}
}

/** Adds the mark, with the current time, to the notes of a new guest. */
function stampNotes(pve: Pve, notes: unknown, vmid: number, origin: Omit<Origin, 'createdMs'>): string {
  return withOrigin(notes, vmid, {createdMs: pve.serverClock.now(), ...origin})
}
