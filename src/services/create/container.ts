import {Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {checkContainerClone, containerCloneOptions} from '../../domain/create/container-clone.js'
import {countUpNic} from '../../domain/create/counted-addresses.js'
import {creationOn} from '../../domain/create/defaults.js'
import {containerSettings} from '../../domain/create/differences.js'
import {checkMemory} from '../../domain/create/memory.js'
import {containerRootOptions, needsDefaultStorage} from '../../domain/create/new-container.js'
import {defined} from '../../domain/defined.js'
import {findGuestsByName} from '../../domain/guest.js'
import {namedNeeds} from '../../domain/placement/needs.js'
import type {GuestKind, TemplateClone} from './kind.js'
import {optionStep, remainingTags} from './late-tags.js'
import {applicationOptions, findContainerFile} from './new-container.js'
import type {ContainerCreateRequest} from './request.js'
import {laterRootSteps} from './root-options.js'

/** What is specific to creating containers: from a template, a template file or an OCI image. */
export const CONTAINERS: GuestKind<ContainerCreateRequest> = {
  type: 'lxc',
  check: ({layers}) => checkMemory(creationOn(undefined, layers).memoryBytes),
  addresses: ({setup}) =>
    [setup.net, ...setup.nets].flatMap((net) =>
      compact([net.get('ip'), net.get('ip6'), net.get('hwaddr')]).filter((address) => /[/:]/.test(address)),
    ),
  countUp(request, offset) {
    const {setup} = request
    const others = Result.combine(setup.nets.map((nic) => countUpNic(nic, offset)))
    return Result.combine([countUpNic(setup.net, offset), others]).map(([net, nets]) => ({
      ...request,
      setup: {...setup, net, nets},
    }))
  },
  storages: ({fetch: {templateStorage}, setup: {mounts, rootDisk}}) => {
    const newDisks = compact([rootDisk, ...mounts]).filter((disk) => disk.source.kind !== 'volume')
    return compact([...newDisks.map((disk) => disk.storage), templateStorage])
  },
  templateToClone,
  findFiles: findContainerFile,
  needsDefaultStorage: ({layers, setup}) => needsDefaultStorage({creation: creationOn(undefined, layers), setup}),
  remainingSteps: (request, {guest}) =>
    laterRootSteps(
      containerRootOptions(request.setup),
      optionStep({...applicationOptions(request.setup.options), ...remainingTags(request, guest)}),
    ),
  settings: ({setup}) => containerSettings(setup),
}

/** The exact name or VMID of a template selects cloning. Any other name is the start of a template file's name. */
function templateToClone(
  {layers, password, setup, source}: ContainerCreateRequest,
  {guests}: ClusterResources,
): TemplateClone | undefined {
  if (source.kind !== 'appliance') return undefined
  if (!findGuestsByName(guests, source.name).some(({template, type}) => template && type === 'lxc')) return undefined

  // The description is sent with the clone request itself.
  const {description, ...options} = setup.options
  const changesOn = (node?: string) => ({
    setup: {...setup, options},
    creation: creationOn(node, layers),
    ...defined({password}),
  })
  return {
    type: 'lxc',
    template: source.name,
    linked: source.linked ?? false,
    description: description?.toString(),
    check: () => checkContainerClone(changesOn()),
    options: (node, config) => containerCloneOptions(changesOn(node), config),
    storages: (fallback) => namedNeeds(setup.mounts, 'rootdir', fallback),
  }
}
