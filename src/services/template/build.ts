import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {CreationDefaults, CreationLayers} from '../../domain/create/defaults.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import {defined} from '../../domain/defined.js'
import {bootDisk, parseStorageId} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Checksum} from '../../domain/file/image.js'
import {staticAddresses} from '../../domain/guest-config/cloud-init.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {checkNotNameless, namelessWarnings} from '../../domain/guest/nameless.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {requiredCpuLevel} from '../../domain/placement/cpu-level.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import {withProvenance} from '../../domain/template/provenance.js'
import {homelab, prose, type Advice, type Prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {GIB} from '../../domain/units.js'
import {ReleaseGate} from '../access/release.js'
import {nativeOptions} from '../create/native.js'
import {previewGuest} from '../create/report.js'
import {AddressCheck} from '../guest-config/address-check.js'
import {makePlan, type Plan} from '../operation/plan.js'
import {ReachCheck} from '../placement/reach.js'
import {Service} from '../service.js'
import {checksumWarnings, PublishedChecksums} from './checksum.js'
import {
  buildSteps,
  imageOf,
  type MadeTemplate,
  type PlacedTemplate,
  TemplateMaker,
  type TemplateRequest,
} from './make.js'
import {successorOf, TemplateReplacement, type OldTemplate, type PreviousTemplate} from './replace.js'
import {nameTaken, servedBy, buildTargets, withOldTemplates, type BuildTarget} from './targets.js'
import {unfinishedBuilds, type UnfinishedBuild} from './unfinished-builds.js'

/** Cloud images have 2 to 3.5 GiB, which the first package upgrade can fill. */
export const TEMPLATE_DISK_BYTES = 10 * GIB

export interface TemplateBuildRequest extends Pick<
  TemplateRequest,
  'boot' | 'builder' | 'handover' | 'login' | 'node' | 'vmid'
> {
  /** Skip the nodes that already have a template with this name, and with `vmid` if that is set. */
  readonly keepExisting?: boolean
  /** Take over the name of an existing template. */
  readonly replace?: {readonly keepOld: boolean} | undefined
  /** The same command with `--replace`. */
  readonly rebuildCommand?: Advice | undefined
  readonly image: CloudImage
  /** Expected checksum, instead of the published one. */
  readonly checksum?: Checksum
  readonly name: string
  /** Undefined: the only template with this name, on `node` or else on the best node. */
  readonly nodes?: 'all' | readonly string[]
  readonly imageStorage?: string
  readonly layers: CreationLayers
  /** The devices that the template keeps. */
  readonly hardware?: Partial<VmHardware>
  /** Leave the downloaded file on its storage. */
  readonly keepImage: boolean
}

export interface BuiltTemplate extends MadeTemplate {
  /** Nodes that can use the template's disks. */
  readonly serves: readonly string[]
  /** The template that was replaced. */
  readonly previous?: PreviousTemplate
}

/** The JSON output of `--dry-run`. Do not change the meaning of released fields. */
export interface TemplatePreview extends Pick<BuiltTemplate, 'image' | 'name' | 'node' | 'placement' | 'serves'> {
  /** A VMID that is free now, but not reserved. */
  readonly vmid: number
  readonly type: 'qemu'
  readonly storage: string
  readonly steps: readonly string[]
  readonly parameters: GuestOptions
  readonly warnings?: readonly Prose[]
}

/** A planned template, and the nodes that can use its disks. */
interface ServingTemplate extends PlacedTemplate {
  readonly serves: readonly string[]
  /** The template that it replaces, with the steps and warnings of that. */
  readonly swap?: {readonly old: OldTemplate; readonly steps: readonly string[]; readonly warnings: readonly string[]}
}

export type TemplatePlan = Plan<TemplatePreview, BuiltTemplate> & {readonly template: PlacedTemplate}

/**
 * Fails with `not-supported` if the server is older than 8.4 and cannot build templates from images. Passes on the
 * failures of API requests.
 */
export function requireImport(releases: ReleaseGate): ResultAsync<void, Failure> {
  return releases.require(
    'building a template from an image',
    '8.4',
    'Build the template in a shell on a node: qm create, qm importdisk, qm template',
  )
}

/** `template build`: builds one or more templates with the same name from a cloud image. */
export class TemplateBuildService extends Service {
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly checksums = this.pve.service(PublishedChecksums)
  private readonly maker = this.pve.service(TemplateMaker)
  private readonly replacement = this.pve.service(TemplateReplacement)

  /** Returns one plan per template. Fails if any of the templates cannot be built. */
  plan(request: TemplateBuildRequest, signal?: AbortSignal): ResultAsync<TemplatePlan[], Failure> {
    const {boot, builder, image, name, nodes} = request
    const {checksums, cluster, pve, releases} = this
    const placeAll = this.placeAll.bind(this)
    const placed = safeTry(async function* () {
      yield* checkGuestName(name)
      yield* requireImport(releases)
      const resources = yield* cluster.current({})
      const named = nodes === undefined ? undefined : yield* buildTargets({...request, nodes}, resources)
      const requested = request.replace === undefined ? named : yield* withOldTemplates(name, named, resources.guests)
      if (request.vmid !== undefined && requested !== undefined && requested.length > 1) {
        return fail('usage', `--vmid is for one template, but these nodes need ${requested.length}`, {
          hint: 'Omit --vmid, or name one node',
        })
      }

      const kept = keptTemplates(request, requested, resources)
      const targets = requested?.filter(({serves}) => !kept.some(({node}) => serves.includes(node)))
      if (kept.length > 0 && (targets ?? []).length === 0) return ok({templates: [], warnings: []})

      const builds = await unfinishedBuilds(pve, name, builder, resources.guests)
      yield* checkNoActiveBuild(builds, targets)
      const leaving = [...builds.map(({vm}) => vm.vmid), ...(targets ?? []).map(({old}) => old?.vmid)]
      const guests = resources.guests.filter(({vmid}) => !leaving.includes(vmid))
      yield* nameTaken(name, targets, guests, request.rebuildCommand)
      // Templates for different nodes may share a name.
      const rivals = guests.filter(({node}) => targets?.some(({serves}) => serves.includes(node)) ?? true)
      if (request.keepExisting === true) {
        yield* checkNotNameless({name, type: 'qemu', vmid: request.vmid}, rivals, 'add --vmid or omit --if-not-exists')
      }

      const addresses = staticAddresses(boot?.network.cloudInit ?? {})
      const unchecked = yield* await pve.service(AddressCheck).requireFree(addresses, resources)
      const checksum = request.checksum ?? (yield* await checksums.of(image, signal))
      const templates = yield* placeAll(request, checksum, targets, resources)
      const staying = request.replace === undefined ? [] : guests.filter((guest) => guest.name === name)
      const unreplaced = staying.map((guest) => `${guestLabel(guest)} on ${guest.node} is not replaced`)
      return ok({templates, warnings: [...unchecked, ...unreplaced, ...namelessWarnings(name, rivals)]})
    })
    return placed.map(({templates, warnings}) => templates.map((template) => this.planOf(template, request, warnings)))
  }

  /** The templates that `plan` skips because of `keepExisting`. */
  existing(request: TemplateBuildRequest): ResultAsync<Guest[], Failure> {
    const {keepExisting, nodes} = request
    const {cluster} = this
    return safeTry(async function* () {
      if (keepExisting !== true) return ok([])

      const resources = yield* cluster.current({})
      const targets = nodes === undefined ? undefined : yield* buildTargets({...request, nodes}, resources)
      return ok(keptTemplates(request, targets, resources))
    })
  }

  private planOf(
    {serves, swap, ...template}: ServingTemplate,
    {checksum, keepImage, name, replace}: TemplateBuildRequest,
    nameWarnings: readonly string[],
  ): TemplatePlan {
    const {order, storage, vm} = template
    const {node, parameters, placement, vmid} = previewGuest(vm)
    const warnings = [
      ...(checksum === undefined ? checksumWarnings(order.image) : []),
      ...nameWarnings,
      ...(swap?.warnings ?? []),
      ...vm.warnings,
    ]
    const image = imageOf(order)
    const builtAt = new Date(this.clock.now()).toISOString()
    const description = withProvenance(order.notes, {...image, image: image.name, vmid, builtAt})
    const downloaded = vm.source.kind === 'image' && vm.source.downloaded === true ? [vm.source.volume] : []
    const deleted = keepImage ? [] : downloaded
    const plan = makePlan<TemplatePreview, BuiltTemplate>({
      preview: {
        vmid,
        name,
        type: 'qemu',
        node,
        storage,
        serves,
        image,
        placement: swap ? {...placement, reason: `in place of VM ${swap.old.guest.vmid}`} : placement,
        parameters: {...parameters, ...order.login},
        steps: [...buildSteps(template), ...(swap?.steps ?? []), ...deleted.map((volume) => `delete ${volume}`)],
        ...(warnings.length > 0 && {warnings}),
      },
      warnings,
      commands: [
        ...vm.native(vmid),
        ...(vm.request.firstBoot === undefined
          ? []
          : [{node, command: '# Not shown: the boot that installs the guest agent'}]),
        {node, command: guestCommand('qemu', 'set', [vmid], {description})},
        ...(order.login === undefined ? [] : nativeOptions('qemu', node, 'set', [vmid], order.login)),
        {node, command: guestCommand('qemu', 'template', [vmid])},
        ...deleted.map((volume) => ({node, command: `pvesm free ${shellWord(volume)}`})),
      ],
      apply: (options) =>
        this.steps<BuiltTemplate>(async function* () {
          const made = yield* this.maker.make(template, options)
          const named =
            swap && (yield* await this.replacement.replace(swap.old, made, replace?.keepOld === true, options))
          return ok({...(named ?? made), serves})
        }),
    })
    return {...plan, template}
  }

  private placeAll(
    request: TemplateBuildRequest,
    checksum: Checksum,
    spots: readonly BuildTarget[] | undefined,
    resources: ClusterResources,
  ): ResultAsync<ServingTemplate[], Failure> {
    const {boot, builder, handover, hardware, image, imageStorage, layers, login, name, node, replace, vmid} = request
    const order = {
      name,
      image,
      checksum,
      layers,
      boot,
      builder,
      handover,
      minDiskBytes: TEMPLATE_DISK_BYTES,
      hardware: {...hardware, options: {agent: boot === undefined ? '0' : '1'}},
      notes: notesOf({...image, ...defined({user: login?.['ciuser']?.toString()})}),
      ...defined({imageStorage, login, node, vmid}),
    }
    return this.steps<ServingTemplate[]>(async function* () {
      const templates: ServingTemplate[] = []
      for (const spot of spots ?? [undefined]) {
        const old = spot?.old && {guest: spot.old, config: yield* this.guests.config(spot.old)}
        const swap = old && {old, ...(yield* this.replacement.check(old, replace?.keepOld === true))}
        const place = spot && {node: spot.node, conflicts: (other: Guest) => spot.serves.includes(other.node)}
        const succession = old && {...successorOf(old.guest), layers: inheriting(old, layers)}
        const placed = yield* this.maker.prepare({...order, ...place, ...succession})

        const {storage, vm} = placed
        // Placement only warns if the build needs no boot, but the clones could not start either.
        const lack = await this.pve.service(ReachCheck).lackOfCpuLevel(vm.node, requiredCpuLevel({cpu: image.cpu}))
        if (lack !== undefined) {
          return fail('refused', `${image.title} cannot run on ${vm.node}: ${lack}`, {
            hint: prose`Choose another node with --node, or an older release from: ${homelab`proxmox template catalog`}`,
            details: {node: vm.node, cpu: image.cpu},
          })
        }

        templates.push({...placed, ...defined({swap}), serves: servedBy(vm.node, storage, resources)})
      }

      return ok(templates)
    })
  }
}

/** The tags of an old template go with its name, and so do its pool and storage unless others are requested. */
function inheriting({config, guest}: OldTemplate, layers: CreationLayers): CreationLayers {
  const {requested} = layers
  const storage = parseStorageId(String(config[bootDisk(config) ?? ''] ?? ''))
  const tags = [...new Set([...guest.tags, ...(requested.tags ?? [])])]
  return {...layers, requested: {...defined({storage, pool: guest.pool}), ...requested, ...(tags.length > 0 && {tags})}}
}

/** The settings of a template. The default disk size is for guests, and a template's disk cannot shrink in its clones. */
export function templateLayers(
  requested: CreationDefaults,
  defaults: CreationDefaults,
  nodeDefaults: CreationLayers['nodeDefaults'],
): CreationLayers {
  const withoutDisk = ({diskBytes: _, ...rest}: CreationDefaults) => rest
  return {
    requested,
    defaults: withoutDisk(defaults),
    nodeDefaults: Object.fromEntries(Object.entries(nodeDefaults).map(([node, own]) => [node, withoutDisk(own)])),
  }
}

function keptTemplates(
  {keepExisting, name, vmid}: TemplateBuildRequest,
  targets: readonly BuildTarget[] | undefined,
  {guests}: ClusterResources,
): Guest[] {
  if (keepExisting !== true) return []

  const templates = guests
    .filter((guest) => guest.template && guest.type === 'qemu' && guest.name === name)
    .filter((guest) => vmid === undefined || guest.vmid === vmid)
  if (targets === undefined) return templates.slice(0, 1)
  return templates.filter(({node}) => targets.some(({serves}) => serves.includes(node)))
}

function checkNoActiveBuild(
  builds: readonly UnfinishedBuild[],
  targets: readonly BuildTarget[] | undefined,
): Result<void, Failure> {
  const isTarget = (node: string) => targets?.some(({serves}) => serves.includes(node)) ?? true
  const active = builds.find(({isAbandoned, vm}) => !isAbandoned && isTarget(vm.node))?.vm
  if (active === undefined) return ok()
  return fail('already-exists', `another command is building ${guestLabel(active)} on ${active.node}`, {
    hint: prose`Wait for it. If it no longer runs: ${homelab`proxmox vm delete ${active.vmid} --force`}`,
    details: {vmid: active.vmid, node: active.node},
  })
}

function notesOf({title, user}: CloudImage): string {
  return user === undefined ? `${title}, from its cloud image.` : `${title}, from its cloud image. Its user is ${user}.`
}
