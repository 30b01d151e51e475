import {err, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {CreationDefaults} from '../../domain/create/defaults.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import {defined} from '../../domain/defined.js'
import {bootDisk, readDisk, parseStorageId} from '../../domain/device/disks.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Checksum} from '../../domain/file/image.js'
import {guestLabel, findGuestsByName, type Guest} from '../../domain/guest.js'
import {namelessHint} from '../../domain/guest/nameless.js'
import {hasAgent} from '../../domain/restore-test/boot-watch.js'
import type {TaskReport} from '../../domain/task/task.js'
import {checkRebuildable} from '../../domain/template/carry-over.js'
import {endOfLifeWarnings, imageNamed, type CloudImage} from '../../domain/template/image-catalog.js'
import {readProvenance, type Provenance} from '../../domain/template/provenance.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import {isInFuture} from '../../domain/time/clock.js'
import {ReleaseGate} from '../access/release.js'
import type {FinishStep} from '../create/finish.js'
import {fanOut} from '../operation/fan-out.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {requireImport} from './build.js'
import {checksumWarnings, PublishedChecksums} from './checksum.js'
import {
  buildSteps,
  checksumText,
  imageOf,
  TemplateMaker,
  type TemplateRequest,
  type PlacedTemplate,
  type MadeTemplate,
} from './make.js'
import {successorOf, TemplateReplacement, type PreviousTemplate} from './replace.js'

type Config = Readonly<Record<string, unknown>>

interface TemplateRefreshRequest extends Pick<TemplateRequest, 'boot' | 'builder'> {
  /** Names or VMIDs of templates; if empty, all that `template build` has created. */
  readonly names: readonly string[]
  /** Also rebuild templates that are at least this old. */
  readonly olderThanMs?: number
  readonly catalog: readonly CloudImage[]
  readonly imageStorage?: string
  /** Keep the old template under another name. */
  readonly keepOld: boolean
}

/** Why a template is rebuilt. */
export type RefreshReason = 'image-changed' | 'too-old'

interface TemplateFacts extends Pick<
  MadeTemplate,
  'builtAt' | 'image' | 'name' | 'node' | 'type' | 'vmid' | 'warnings'
> {
  /** Absent if the template is up to date. */
  readonly reason?: RefreshReason
}

export interface RefreshedTemplate extends TemplateFacts {
  readonly template: true
  readonly changed: boolean
  /** The template that was replaced. */
  readonly previous?: PreviousTemplate & {readonly builtAt: string}
  readonly task?: TaskReport
  readonly steps?: readonly FinishStep[]
}

export interface RefreshPreview extends TemplateFacts {
  readonly steps: readonly string[]
}

type RefreshPlan = Plan<RefreshPreview, RefreshedTemplate>

/** A template that `template build` may have created, and its configuration. */
interface FoundTemplate {
  readonly guest: Guest
  readonly read: Result<BuiltHere, Failure>
}

interface BuiltHere {
  readonly guest: Guest & {readonly name: string}
  readonly config: Config
  readonly provenance: Provenance
}

/** A template, and the current image. */
interface Judged extends BuiltHere {
  readonly image: CloudImage
  readonly checksum: Checksum
  readonly reason?: RefreshReason
}

/** `template refresh`: rebuilds templates that are out of date. The old one is deleted only after the new one has its name. */
export class TemplateRefreshService extends Service {
  private readonly releases = this.pve.service(ReleaseGate)
  private readonly checksums = this.pve.service(PublishedChecksums)
  private readonly maker = this.pve.service(TemplateMaker)
  private readonly replacement = this.pve.service(TemplateReplacement)

  /** The templates to check. Those that `template build` has not created are ignored, unless they were named. */
  find(names: readonly string[]): ResultAsync<FoundTemplate[], Failure> {
    return requireImport(this.releases)
      .andThen(() => this.cluster.current({type: 'qemu', ...(names.length > 0 && {names})}))
      .andThen(({guests}) => choose(guests, names))
      .map(async (templates) => {
        const read = await fanOut(
          templates,
          ({vmid}) => String(vmid),
          async (guest) =>
            ok({guest, read: await this.guests.config(guest).andThen((config) => builtHere(guest, config))}),
          {parallel: 4, failFast: false},
        )
        return read.flatMap((result) =>
          result.ok &&
          (names.length > 0 || result.value.read.isOk() || result.value.read.error.details?.reason !== NOT_OURS)
            ? [result.value]
            : [],
        )
      })
  }

  plan(
    {read}: FoundTemplate,
    request: TemplateRefreshRequest,
    signal?: AbortSignal,
  ): ResultAsync<RefreshPlan, Failure> {
    return read
      .asyncAndThen((built) => new ResultAsync(this.checkOutdated(built, request, signal)))
      .andThen((judged): ResultAsync<RefreshPlan, Failure> => {
        const endOfLife = endOfLifeWarnings(judged.image, this.clock.now())
        const facts = factsOf(judged, [...checksumWarnings(judged.image), ...endOfLife])
        if (judged.reason === undefined) {
          const apply = () => okAsync<RefreshedTemplate, Failure>({...facts, template: true, changed: false})
          return okAsync(makePlan({preview: {...facts, steps: []}, changes: false, warnings: endOfLife, apply}))
        }

        return this.steps<RefreshPlan>(async function* () {
          const swap = yield* this.replacement.check(judged, request.keepOld)
          const placed = yield* this.maker.prepare(this.orderOf(judged, request))
          return ok(
            makePlan({
              preview: {...facts, steps: [...buildSteps(placed), ...swap.steps]},
              warnings: [...(facts.warnings ?? []), ...swap.warnings],
              apply: (options) => new ResultAsync(this.replace(judged, placed, request, options)),
            }),
          )
        })
      })
  }

  private async replace(
    judged: Judged,
    placed: PlacedTemplate,
    {keepOld}: TemplateRefreshRequest,
    options: ApplyOptions,
  ): Promise<Result<RefreshedTemplate, Failure>> {
    const made = await this.maker.make(placed, options)
    if (made.isErr()) return err(made.error)

    const replaced = await this.replacement.replace(judged, made.value, keepOld, options)
    return replaced.map(({placement: _placement, previous, storage: _storage, warnings = [], ...template}) => {
      const all = [...checksumWarnings(judged.image), ...warnings]
      return {
        ...template,
        changed: true,
        ...defined({reason: judged.reason, warnings: all.length > 0 ? all : undefined}),
        previous: {...previous, builtAt: judged.provenance.builtAt},
      }
    })
  }

  private orderOf(
    {checksum, config, guest, image}: Judged,
    {boot, builder, imageStorage}: TemplateRefreshRequest,
  ): TemplateRequest {
    return {
      image,
      checksum,
      ...successorOf(guest),
      layers: {requested: creationLike(guest, config), nodeDefaults: {}, defaults: {}},
      hardware: hardwareLike(config),
      notes: String(config['description'] ?? ''),
      previous: config,
      boot: hasAgent(config) ? boot : undefined,
      builder,
      ...defined({imageStorage}),
    }
  }

  private async checkOutdated(
    built: BuiltHere,
    {catalog, olderThanMs}: TemplateRefreshRequest,
    signal: AbortSignal | undefined,
  ): Promise<Result<Judged, Failure>> {
    const {config, guest, provenance} = built
    const image = imageNamed(catalog, provenance.image)
    if (image.isErr()) return err(image.error)

    const checksum = await this.checksums.of(image.value, signal)
    if (checksum.isErr()) return err(checksum.error)

    const [builtAt, now] = [Date.parse(provenance.builtAt), this.pve.serverClock.now()]
    // A build date in the future comes from a wrong clock, so the template may have any age.
    const isOld = olderThanMs !== undefined && (isInFuture(builtAt, now) || now - builtAt >= olderThanMs)
    const hasImageChanged = checksumText(checksum.value) !== provenance.checksum
    const judged = {...built, image: image.value, checksum: checksum.value}
    if (!hasImageChanged && !isOld) return ok(judged)

    const reason = hasImageChanged ? 'image-changed' : 'too-old'
    if (config['lock'] !== undefined) {
      return fail('locked', `${guestLabel(guest)} is locked (${String(config['lock'])})`, {
        hint: prose`To see running tasks: ${homelab`proxmox task list`}`,
        details: {vmid: guest.vmid, node: guest.node},
      })
    }

    if (provenance.hasUserData === true) {
      return fail(
        'refused',
        `${guestLabel(guest)} cannot be rebuilt: it was built with --user-data, which is not stored`,
        {
          hint: prose`To rebuild it, pass its file again: ${homelab`proxmox template build ${provenance.image} --name ${guest.name} --user-data FILE --replace`}`,
          details: {reason: 'has-user-data', vmid: guest.vmid, node: guest.node},
        },
      )
    }

    return checkRebuildable(config)
      .map(() => ({...judged, reason}) as const)
      .mapErr((failed): Failure => ({
        ...failed,
        message: `${guestLabel(guest)} cannot be rebuilt: ${failed.message}`,
        details: {...failed.details, vmid: guest.vmid, node: guest.node},
      }))
  }
}

function choose(guests: readonly Guest[], names: readonly string[]): Result<Guest[], Failure> {
  const templates = guests.filter(({template, type}) => template && type === 'qemu')
  if (names.length === 0) return ok(templates)

  const chosen = new Map<number, Guest>()
  for (const name of names) {
    const called = findGuestsByName(templates, name)
    if (called.length === 0) {
      return fail('not-found', `VM template "${name}" not found`, {
        hint: namelessHint(guests, 'qemu') ?? prose`See: ${homelab`proxmox template list`}`,
        details: {template: name},
      })
    }

    for (const guest of called) chosen.set(guest.vmid, guest)
  }

  return ok([...chosen.values()])
}

const NOT_OURS = 'not-built-here'

function builtHere(guest: Guest, config: Config): Result<BuiltHere, Failure> {
  const provenance = readProvenance(String(config['description'] ?? ''))
  const {name, vmid} = guest
  if (provenance?.vmid === vmid && provenance.replacedAt === undefined && name !== undefined) {
    return ok({guest: {...guest, name}, config, provenance})
  }

  const why = whyNotRebuildable(provenance)
  return fail('refused', `cannot rebuild ${guestLabel(guest)}: ${why}`, {
    hint: prose`To give its name to a new template: ${homelab`proxmox template build IMAGE --name ${name ?? 'NAME'} --replace`}`,
    details: {reason: NOT_OURS, vmid, node: guest.node},
  })
}

function whyNotRebuildable(provenance: Provenance | undefined): string {
  if (provenance === undefined) return 'it was not built by "template build"'
  if (provenance.replacedAt !== undefined) return 'a newer template has replaced it'
  return `it is a copy of VM ${provenance.vmid}, and may contain more than the image`
}

/** Copies storage and size of the disk, pool and bridge from an existing template. */
function creationLike({pool}: Guest, config: Config): CreationDefaults {
  const key = bootDisk(config)
  const {sizeBytes, volume = ''} = key === undefined ? {} : readDisk('qemu', key, String(config[key]))
  const storage = parseStorageId(volume)
  const bridge = parsePropertyString(String(config['net0'] ?? '')).get('bridge')
  return {
    ...defined({storage, diskBytes: sizeBytes, pool, bridge}),
  }
}

/** Hardware that must be set when the VM is created; everything else is set afterwards. */
export function hardwareLike(config: Config): Partial<VmHardware> {
  const efi = config['efidisk0'] === undefined ? undefined : parsePropertyString(String(config['efidisk0']))
  return {
    firmware: config['bios'] === 'ovmf' ? 'uefi' : 'bios',
    ...(efi !== undefined && config['bios'] === 'ovmf' && {secureBoot: efi.get('pre-enrolled-keys') === '1'}),
    tpm: config['tpmstate0'] !== undefined,
  }
}

function factsOf({guest, image, checksum, provenance, reason}: Judged, warnings: readonly Prose[]): TemplateFacts {
  const {builtAt} = provenance
  return {
    vmid: guest.vmid,
    name: guest.name,
    type: 'qemu',
    node: guest.node,
    builtAt,
    ...defined({reason}),
    image: imageOf({image, checksum}),
    ...(warnings.length > 0 && {warnings}),
  }
}
