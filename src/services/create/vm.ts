import {ok, okAsync, type Result} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {countUpCloudInit} from '../../domain/create/counted-addresses.js'
import {creationOn} from '../../domain/create/defaults.js'
import {vmSettings} from '../../domain/create/differences.js'
import {needsStorage} from '../../domain/create/new-vm.js'
import {checkClone, cloneOptions, dependentNotes} from '../../domain/create/vm-clone.js'
import {checkHardware} from '../../domain/create/vm-hardware.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {cloudInitValues, staticAddresses} from '../../domain/guest-config/cloud-init.js'
import {rootOptionsIn} from '../../domain/guest-config/root-options.js'
import {checkConditionByStatus} from '../../domain/guest/wait-condition.js'
import {namedNeeds} from '../../domain/placement/needs.js'
import {ReleaseGate} from '../access/release.js'
import type {GuestKind, TemplateClone} from './kind.js'
import {optionStep, remainingTags} from './late-tags.js'
import {findVmFiles, imageGrowth, sourceOn} from './new-vm.js'
import type {VmCreateRequest} from './request.js'
import {laterRootSteps} from './root-options.js'

/** What is specific to creating VMs: from a template, a cloud image, an ISO image or without a source. */
export const VMS: GuestKind<VmCreateRequest> = {
  type: 'qemu',
  check: (request) =>
    checkHardware(request.hardware, creationOn(undefined, request.layers)).andThen(() => checkAgent(request)),
  checkRelease: (pve, {cloudInit}) =>
    cloudInit.upgrade === undefined
      ? okAsync(undefined)
      : pve.service(ReleaseGate).require('--upgrade', '8.0', 'Omit the option, or use a file with --cicustom'),
  addresses: ({cloudInit, hardware}) => [
    ...staticAddresses(cloudInit),
    ...compact([hardware.firstNic, ...hardware.nets].map((net) => net?.get('macaddr'))),
  ],
  countUp: (request, offset) =>
    countUpCloudInit(request.cloudInit, offset).map((cloudInit) => ({...request, cloudInit})),
  storages: ({hardware, source}) => {
    const newDisks = hardware.disks.filter((disk) => disk.source.kind !== 'volume')
    return compact([...newDisks.map((disk) => disk.storage), source.kind === 'image' && source.imageStorage])
  },
  templateToClone,
  findFiles: findVmFiles,
  needsDefaultStorage: ({cloudInit, hardware, layers, source}) =>
    source.kind !== 'template' &&
    needsStorage({
      cloudInit: cloudInitValues(cloudInit).unwrapOr({}),
      creation: creationOn(undefined, layers),
      hardware,
      source: sourceOn(source, undefined),
    }),
  remainingSteps: (request, {guest, mark}) => ({
    expected: mark.devices,
    ...imageGrowth(request, guest.node),
    ...laterRootSteps(rootOptionsIn('qemu', request.hardware.options), optionStep(remainingTags(request, guest))),
  }),
  settings: ({cloudInit, hardware}) => vmSettings(hardware, cloudInit),
}

function templateToClone({
  cloudInit,
  firstBoot,
  hardware,
  layers,
  password,
  source,
}: VmCreateRequest): TemplateClone | undefined {
  if (source.kind !== 'template') return undefined

  // The description is sent with the clone request itself.
  const {description, ...options} = hardware.options
  const changesOn = (node?: string) => ({
    hardware: {...hardware, options},
    creation: creationOn(node, layers),
    cloudInit,
    hasUserData: firstBoot !== undefined,
    ...defined({password}),
  })
  return {
    type: 'qemu',
    template: source.template,
    linked: source.linked,
    description: description?.toString(),
    format: hardware.diskFormat,
    check: () => checkClone(changesOn()),
    options: (node, config) => cloneOptions(changesOn(node), config),
    dependentNotes: (node, config) => dependentNotes(changesOn(node), config),
    storages: (fallback) => namedNeeds(hardware.disks, 'images', fallback),
  }
}

/** Refuses to wait for a condition that needs the guest agent, if the VM will not have one. */
function checkAgent({firstBoot, hardware, source, waitFor}: VmCreateRequest): Result<void, Failure> {
  if (firstBoot?.installsAgent === true) return ok(undefined)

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
}
