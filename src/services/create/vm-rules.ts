import {ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {cloudInitValues} from '../../domain/guest-config/cloud-init.js'
import {creationOn} from '../../domain/create/defaults.js'
import {vmSettings, type RequestedSettings} from '../../domain/create/differences.js'
import {fail, type Failure} from '../../domain/failure.js'
import {needsStorage} from '../../domain/create/new-vm.js'
import {checkHardware} from '../../domain/create/vm-hardware.js'
import {checkConditionByStatus} from '../../domain/guest/wait-condition.js'
import type {GuestCreation} from './prepare.js'
import type {GuestMaker} from './sources.js'
import {ReleaseGate} from '../access/release.js'
import type {VmCreateRequest} from './request.js'
import {sourceOn, VmNewMaker} from './new-vm.js'
import type {Pve} from '../../repositories/pve.js'
import {Service} from '../service.js'

/** The steps of creating a guest that are specific to VMs. */
export class VmCreation extends Service implements GuestCreation<VmCreateRequest> {
  readonly type = 'qemu'

  /** @param fromTemplates creates VMs by cloning templates */
  constructor(
    pve: Pve,
    private readonly fromTemplates: GuestMaker<VmCreateRequest>,
  ) {
    super(pve)
  }

  makerOf({source}: VmCreateRequest): GuestMaker<VmCreateRequest> {
    return source.kind === 'template' ? this.fromTemplates : this.pve.service(VmNewMaker)
  }

  settings({cloudInit, hardware}: VmCreateRequest): Omit<RequestedSettings, 'creation'> {
    return vmSettings(hardware, cloudInit)
  }

  checkRelease({cloudInit}: VmCreateRequest): ResultAsync<void, Failure> {
    return cloudInit.upgrade === undefined
      ? okAsync(undefined)
      : this.pve.service(ReleaseGate).require('--upgrade', '8.0', 'Omit the option, or use a file with --cicustom')
  }

  addresses({cloudInit, hardware}: VmCreateRequest): string[] {
    const fixed = [...(cloudInit.ip ?? []), ...(cloudInit.ip6 ?? [])].filter((address) => address.includes('/'))
    return [...fixed, ...[hardware.firstNic, ...hardware.nets].flatMap((net) => net?.get('macaddr') ?? [])]
  }

  storages({hardware, source}: VmCreateRequest): string[] {
    const named = source.kind === 'image' ? source.imageStorage : undefined
    return [
      ...hardware.disks.flatMap((disk) => (disk.source.kind === 'volume' ? [] : (disk.storage ?? []))),
      ...(named === undefined ? [] : [named]),
    ]
  }

  needsDefaultStorage({cloudInit, hardware, layers, source}: VmCreateRequest): boolean {
    if (source.kind === 'template') return !source.linked
    const values = cloudInitValues(cloudInit).unwrapOr({})
    const creation = creationOn(undefined, layers)
    return needsStorage({cloudInit: values, creation, hardware, source: sourceOn(source, undefined)})
  }

  check({hardware, layers, source, waitFor}: VmCreateRequest): Result<void, Failure> {
    return checkHardware(hardware, creationOn(undefined, layers)).andThen(() => {
      const {agent = source.kind === 'template' ? undefined : '0'} = hardware.options
      // The template may have enabled the agent.
      const agentEnabled = agent === undefined ? undefined : !/^(?:enabled=)?0/.test(String(agent))
      const now = {
        status: 'running',
        template: false,
        haManaged: false,
        ...(agentEnabled !== undefined && {agentEnabled}),
      }
      const hopeless = waitFor.find((condition) => checkConditionByStatus(condition, now)?.state === 'impossible')
      if (hopeless === undefined) return ok(undefined)
      const message = `--wait-for ${hopeless.text} needs the guest agent`
      return fail('usage', message, {
        hint: 'Add --agent if the guest agent is installed on the disk, or use another condition',
        details: {field: 'wait-for', value: hopeless.text},
      })
    })
  }
}
