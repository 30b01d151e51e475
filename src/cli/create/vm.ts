import {err, ok, Result, ResultAsync, safeTry} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import {compact} from '../../domain/compact.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import {windowsOn} from '../../domain/create/windows.js'
import {defined} from '../../domain/defined.js'
import {parseDiskSpec} from '../../domain/device/disk-spec.js'
import {numberedNets, parseNetSpec, type NetSpec} from '../../domain/device/net-spec.js'
import {fail, type Failure} from '../../domain/failure.js'
import {parseChecksum, parseImage, type Checksum} from '../../domain/file/image.js'
import type {UnresolvedImage} from '../../domain/file/published-image.js'
import {cloudInitValues, type CloudInitSpec} from '../../domain/guest-config/cloud-init.js'
import {formatPropertyString} from '../../domain/text/property-string.js'
import {GIB} from '../../domain/units.js'
import type {VmCreateRequest, VmSourceRequest} from '../../services/create/request.js'
import {readPairs} from '../guest-config/pairs.js'
import type {FlagValues} from '../list-command.js'
import {readCloudInit} from './cloud-init-flags.js'
import {guestRequest, mergeOptions, type InputEnvironment} from './description.js'
import {typedGuest, type GuestArgs} from './guest-options.js'
import {fieldNames, sentOptions} from './options.js'
import {keysOfFile, readBatches, type GuestCreateInput, type GuestBatches, type ReadFlags} from './read.js'
import {checkOverlap, parseSetOptions} from './set-flag.js'
import {readUserData, withUserData} from './user-data-flag.js'
import {checkImagePath, typedImages, unresolvedImages, type TypedImages} from './vm-images.js'
import {cloudInitKeys, vmOptions, vmSpec, type VmOptions, type vmFlags} from './vm-options.js'

/** Values of a request that are not options of the VM. */
export interface VmInputEnvironment extends InputEnvironment, TypedImages {
  /** Options of `--set`, which override `options` in a file. */
  readonly options: Readonly<Record<string, string>>
  /** Cloud-init settings of the command line, which override those of a file. */
  readonly cloudInit: CloudInitSpec
}

const IMAGE_DISK_BYTES = 32 * GIB
const SOURCES = ['template', 'iso', 'image', 'empty'] as const

/** Command line options override the file. A source on the command line replaces that of the file. */
export function mergeVmOptions(typed: VmOptions, file: VmOptions): VmOptions {
  return mergeOptions(typed, file, [{typed: SOURCES, file: [...SOURCES, 'checksum']}])
}

/**
 * Builds the request.
 * @returns a `usage` failure that names the flag
 */
export function vmRequest(options: VmOptions, environment: VmInputEnvironment): Result<VmCreateRequest, Failure> {
  return guestRequest('qemu', options, environment).andThen((request) =>
    Result.combine([chooseSource(options, environment), parseHardware(options, environment.options)]).map(
      ([source, hardware]) =>
        withNumberedNets({
          ...request,
          minDiskBytes: IMAGE_DISK_BYTES,
          ...source,
          hardware: {...hardware, ...defined({cdroms: environment.cdroms})},
          cloudInit: {...defined(options.cloudInit ?? {}), ...environment.cloudInit},
        }),
    ),
  )
}

/** The only source on the command line or in the file, or else that of the machine class. */
function chooseSource(
  options: VmOptions,
  environment: VmInputEnvironment,
): Result<Pick<VmCreateRequest, 'images' | 'source'>, Failure> {
  const given = compact([
    options.template !== undefined && 'TEMPLATE',
    options.iso !== undefined && '--iso',
    options.image !== undefined && '--image',
    options.empty && '--empty',
  ])
  if (given.length > 1) {
    return fail('usage', `a VM has one source, but you gave ${given.join(' and ')}`, {hint: 'Use only one of them'})
  }

  const {cdroms, machineClass} = environment
  const chosen =
    given.length === 0 ? {...options, template: machineClass?.template, image: machineClass?.image} : options
  const checked = checkSourceFlags(chosen, cdroms !== undefined)
  if (checked.isErr()) return err(checked.error)

  const {linked = false, template} = chosen
  if (template !== undefined) return ok({source: {kind: 'template', template, linked}})

  return unresolvedImages(chosen, environment).andThen((images) =>
    parseFileSource(chosen, images).map((source) => ({source, ...(images.length > 0 && {images})})),
  )
}

/** Refuses flags that only apply to another kind of source. */
function checkSourceFlags(options: VmOptions, hasCdroms: boolean): Result<void, Failure> {
  const isClone = options.template !== undefined
  const hasFile = options.image !== undefined || options.iso !== undefined
  const needs = (flag: string, what: string): Result<never, Failure> =>
    fail('usage', `${flag} needs ${what}`, {hint: 'Leave it out', details: {field: flag}})

  if (options.linked && !isClone) return needs('--linked', 'a template')
  if (options.linked && options.diskFormat !== undefined) return needs('--disk-format', 'a full clone')
  if (options.checksum !== undefined && !hasFile) return needs('--checksum', '--image or --iso')
  if (options.imageStorage !== undefined && !hasFile) return needs('--image-storage', '--image or --iso')
  if (hasCdroms && isClone) return needs('--cdrom', '--iso, --image or --empty')
  return ok(undefined)
}

function parseFileSource(
  {checksum, empty, image, imageStorage, iso}: VmOptions,
  images: readonly UnresolvedImage[],
): Result<VmSourceRequest, Failure> {
  if (image !== undefined) {
    const source = {kind: 'image' as const, ...defined({imageStorage})}
    if (images.some(({text}) => text === image)) return ok({...source, image: {kind: 'volume', volume: image}})

    const digest: Result<Checksum | undefined, Failure> =
      checksum === undefined ? ok(undefined) : parseChecksum(checksum)
    return digest.andThen((desired) => parseImage(image, desired)).map((ref) => ({...source, image: ref}))
  }

  if (iso !== undefined) return ok({kind: 'iso', volume: iso})
  if (empty === true) return ok({kind: 'empty'})
  return fail('usage', 'no source given', {
    hint: 'Name a template, or use --iso, --image or --empty',
  })
}

function parseHardware(options: VmOptions, set: Readonly<Record<string, string>>): Result<VmHardware, Failure> {
  const {boot, diskFormat, disks = [], firmware, nets = [], secureBoot, serial, tpm} = options
  const none = (values: readonly string[]): boolean => values.length === 1 && values[0] === 'none'
  return Result.combine([
    none(disks) ? ok([]) : Result.combine(disks.map((spec) => parseDiskSpec(spec, 'qemu'))),
    none(nets) ? ok([]) : Result.combine(nets.map((spec) => parseNetSpec(spec, 'qemu'))),
    sentOptions(vmOptions, {osType: windowsOn(options.iso ?? ''), ...options}),
    parseSetOptions('qemu', {...options.options, ...set}),
    parseFirstNic(options),
  ]).map(([diskSpecs, netSpecs, sent, others, firstNic]) => ({
    disks: diskSpecs,
    nets: netSpecs,
    options: {...sent, ...others},
    ...(none(disks) && {diskless: true}),
    ...(none(nets) && {netless: true}),
    ...defined({boot, diskFormat, firmware, firstNic, secureBoot, serial, tpm}),
  }))
}

/** The settings of `--mac`, `--nic-model` and `--vlan`. Fails with `usage` for an invalid value. */
export function parseFirstNic({mac, nicModel, vlan}: VmOptions): Result<NetSpec | undefined, Failure> {
  const parts = Object.entries(defined({model: nicModel, mac, vlan}))
  return parts.length === 0 ? ok(undefined) : parseNetSpec(formatPropertyString(parts), 'qemu')
}

/** Disks, and NICs without a slot, cannot conflict with `--set`, because they take free slots. */
function checkSet(
  set: object,
  typed: VmOptions,
  {cloudInit, hardware, source}: VmCreateRequest,
): Result<void, Failure> {
  return checkOverlap(set, typed, {
    ...sentOptions(vmOptions, typed).unwrapOr({}),
    ...cloudInitValues(cloudInit).unwrapOr({}),
    bios: typed.firmware,
    boot: typed.boot,
    efidisk0: typed.secureBoot,
    serial0: typed.serial,
    ...(source.kind === 'template' && {net0: hardware.firstNic ?? typed.bridge}),
    ...Object.fromEntries(hardware.nets.filter((nic) => nic.has('slot')).map((nic) => [nic.get('slot'), nic])),
  })
}

/** The first `--net` means net0, also for a clone. Other VMs fill their slots in that order anyway. */
function withNumberedNets(request: VmCreateRequest): VmCreateRequest {
  const {hardware, source} = request
  return source.kind === 'template' ? {...request, hardware: {...hardware, nets: numberedNets(hardware.nets)}} : request
}

/**
 * Reads the request from the flags and their sources: a file, a machine class, keys, stdin. Fails with `usage` for
 * invalid or conflicting options, and otherwise like `readBatches` and `readAccess`.
 */
export function readVmCreate(
  args: GuestArgs,
  flags: ReadFlags & Partial<Pick<FlagValues<typeof vmFlags>, 'cdrom' | 'set'>>,
  context: ContextSettings,
  input: GuestCreateInput,
): ResultAsync<GuestBatches<VmCreateRequest>, Failure> {
  const typed = typedGuest(vmOptions, args, flags) as VmOptions
  const fieldName = fieldNames({'': vmOptions, 'cloudInit.': cloudInitKeys}, {...flags}, flags.file)
  const readInputs = () =>
    ResultAsync.combine([
      readCloudInit(flags, input),
      readPairs(flags.set ?? [], input.runtime),
      readUserData(flags, input.runtime),
    ])

  const sources = {typed, schema: vmSpec, merge: mergeVmOptions, flags}
  return readBatches(sources, input, readInputs, ({options, machineClass}, [cloudInit, set, userData]) =>
    safeTry(function* () {
      const sshKeys = yield* keysOfFile(options.cloudInit?.sshKeys, 'cloudInit.sshKeys')
      const described = yield* vmRequest(options, {
        ...typedImages(typed, flags.cdrom, input.runtime.cwd),
        context,
        options: set,
        waitFor: flags['wait-for'] ?? [],
        cloudInit: {...defined({sshKeys}), ...cloudInit.spec},
        ...defined({machineClass, password: cloudInit.password}),
      })
      yield* checkImagePath(typed, described)

      const request = yield* withUserData(described, userData, flags.timeout)
      yield* checkSet(set, typed, request)

      return ok({...request, fieldName})
    }),
  )
}
