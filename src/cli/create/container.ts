import {ok, Result, ResultAsync, safeTry} from 'neverthrow'
import type {ContextSettings, MachineClass} from '../../config/configuration.js'
import type {ContainerSetup} from '../../domain/create/container-setup.js'
import {defined} from '../../domain/defined.js'
import {parseDiskSpec, withBackupDefault, type DiskSpec} from '../../domain/device/disk-spec.js'
import {numberedNets, parseNetSpec, type NetSpec} from '../../domain/device/net-spec.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {fail, type Failure} from '../../domain/failure.js'
import {taggedImage} from '../../domain/file/oci-reference.js'
import {FEATURE_SWITCHES} from '../../domain/guest-config/keys.js'
import {normalBoolean, splitPropertyString} from '../../domain/text/property-string.js'
import {Secret} from '../../domain/text/secret.js'
import type {ContainerSource} from '../../services/create/container-source.js'
import type {ContainerCreateRequest} from '../../services/create/request.js'
import {readPairs} from '../guest-config/pairs.js'
import type {FlagValues} from '../list-command.js'
import {keyOption, readAccess} from './access-flags.js'
import {containerOptions, containerSpec, type ContainerOptions, type containerFlags} from './container-options.js'
import {guestRequest, mergeOptions, type InputEnvironment} from './description.js'
import {typedGuest, type GuestArgs} from './guest-options.js'
import {fieldNames, sentOptions} from './options.js'
import {keysOfFile, readBatches, type GuestCreateInput, type GuestBatches, type ReadFlags} from './read.js'
import {checkOverlap, parseSetOptions} from './set-flag.js'

/** Values of a request that are not options of the container. */
interface ContainerInputEnvironment extends InputEnvironment {
  /** Public SSH keys for root, one per line. */
  readonly sshKeys?: readonly string[]
}

const SOURCES = ['template', 'oci'] as const
/**
 * The short flags that describe the first NIC. The bridge is not included, because it is also the default for other
 * NICs.
 */
const SHORT = ['vlan', 'mac', 'ip', 'gateway', 'ip6', 'gateway6', 'firewall'] as const

/** Command line options override the file. A source, complete NICs or a complete disk replace those of the file. */
export function mergeContainerOptions(typed: ContainerOptions, file: ContainerOptions): ContainerOptions {
  return mergeOptions(typed, file, [
    {typed: SOURCES, file: SOURCES},
    {typed: ['template'], file: ['pull']},
    {typed: ['nets'], file: SHORT},
    {typed: ['rootfs'], file: ['diskSize']},
  ])
}

/**
 * Builds the request.
 * @returns a `usage` failure that names the flag
 */
export function containerRequest(
  options: ContainerOptions,
  environment: ContainerInputEnvironment,
): Result<ContainerCreateRequest, Failure> {
  const {download = 'auto' as const, pull, templateStorage} = options
  return guestRequest('lxc', options, environment).andThen((request) =>
    Result.combine([
      chooseSource(options, environment.machineClass),
      parseSetup(options, environment.sshKeys),
      checkPassword(environment),
    ]).map(([source, setup]) => ({
      ...request,
      source,
      setup: {
        ...setup,
        nets: numberedNets(setup.nets),
        mounts: setup.mounts.map(withBackupDefault),
      },
      fetch: {download, ...defined({pull, templateStorage})},
    })),
  )
}

/** The source on the command line, or that of the machine class. Machine classes with a disk image are only for VMs. */
function chooseSource(
  options: ContainerOptions,
  machineClass: MachineClass | undefined,
): Result<ContainerSource, Failure> {
  const {linked = false, oci, template} = options
  if (template !== undefined && oci !== undefined) {
    return fail('usage', `cannot combine a template ("${template}") with --oci`, {
      hint: 'Leave one of them out',
      details: {field: 'oci'},
    })
  }

  const onlyGuests = (source: ContainerSource): Result<ContainerSource, Failure> =>
    linked
      ? fail('usage', '--linked needs a container that was converted to a template', {
          hint: 'Leave it out',
          details: {field: 'linked'},
        })
      : ok(source)
  if (oci !== undefined) {
    const {repository, tag} = taggedImage(oci.replace(/^(?:docker|oci):(?:\/\/)?/, ''))
    return onlyGuests({kind: 'oci', reference: `${repository}:${tag}`})
  }

  if (options.pull === true) {
    return fail('usage', '--pull needs --oci', {hint: 'Leave it out', details: {field: 'pull'}})
  }

  const name = template ?? machineClass?.template
  if (name?.includes(':') === true) return onlyGuests({kind: 'volume', volume: name})
  if (name !== undefined) {
    const namedBy = template === undefined ? options.class : undefined
    return ok({kind: 'appliance', name, linked, ...(namedBy !== undefined && {namedBy})})
  }

  const hint = 'Name a template, e.g. debian-12, or use --oci'
  return machineClass?.image === undefined
    ? fail('usage', 'no template given', {hint})
    : fail('usage', `the machine class "${options.class}" uses a disk image, which works only for VMs`, {
        hint,
        details: {field: 'class', class: options.class, image: machineClass.image},
      })
}

function parseSetup(
  options: ContainerOptions,
  sshKeys: readonly string[] | undefined,
): Result<ContainerSetup, Failure> {
  const {privileged} = options
  return Result.combine([
    parseDisks(options),
    parseNicOptions(options),
    parseFeatures(options),
    sentOptions(containerOptions, options),
  ]).map(([disks, nets, features, sent]) => ({
    ...disks,
    ...nets,
    ...features,
    options: sent,
    ...defined({privileged, sshKeys}),
  }))
}

function parseDisks(options: ContainerOptions): Result<Pick<ContainerSetup, 'mounts' | 'rootDisk'>, Failure> {
  const {diskSize, mounts = [], rootfs} = options
  if (rootfs !== undefined && diskSize !== undefined) {
    return fail('usage', '--rootfs and --disk-size describe the same disk', {
      hint: 'Add the size to --rootfs: local-lvm:16GiB',
      details: {field: 'disk-size'},
    })
  }

  const root: Result<DiskSpec | undefined, Failure> =
    rootfs === undefined ? ok(undefined) : parseDiskSpec(rootfs, 'lxc')
  return Result.combine([root, Result.combine(mounts.map((spec) => parseMount(spec)))]).map(([rootDisk, disks]) => ({
    mounts: disks,
    ...(rootDisk !== undefined && {rootDisk}),
  }))
}

function parseMount(spec: string): Result<DiskSpec, Failure> {
  return parseDiskSpec(spec, 'lxc').andThen((disk) =>
    disk.options.has('mp') ? ok(disk) : fail('usage', `--mount: "${spec}" has no mount path`, {hint: 'Add mp=/PATH'}),
  )
}

/** The NICs: a single one from the short flags, or any number from `--net`. */
function parseNicOptions(options: ContainerOptions): Result<Pick<ContainerSetup, 'net' | 'netless' | 'nets'>, Failure> {
  const {firewall, gateway: gw, gateway6: gw6, ip, ip6, mac: hwaddr, nets = [], vlan: tag} = options
  const given = {ip, gw, ip6, gw6, tag, hwaddr, firewall: firewall === undefined ? undefined : Number(firewall)}
  const short = Object.entries(given).flatMap(([key, value]) => (value === undefined ? [] : [`${key}=${value}`]))
  if (nets.length > 0 && short.length > 0) {
    return fail('usage', `--net and the short flags (${short.join(',')}) describe the same NIC`, {
      hint: 'Write everything into --net: name=eth0,bridge=vmbr0,ip=192.0.2.5/24,gw=192.0.2.1',
      details: {field: 'net'},
    })
  }

  const nothing: NetSpec = new Map()
  if (nets.length === 1 && nets[0] === 'none') return ok({net: nothing, nets: [], netless: true})

  const net = short.length === 0 ? ok<NetSpec, Failure>(nothing) : parseNetSpec(short.join(','), 'lxc')
  return Result.combine([net, Result.combine(nets.map((text) => parseNetSpec(text, 'lxc')))]).map(([first, all]) => ({
    net: first,
    nets: all,
  }))
}

/** Also accepts the lists of `pct`, such as `keyctl=1,nesting=1`. Nesting is separate, because it has a default. */
function parseFeatures(options: ContainerOptions): Result<Pick<ContainerSetup, 'features' | 'nesting'>, Failure> {
  const features: string[] = []
  let {nesting} = options
  for (const {key, value} of (options.features ?? []).flatMap(splitPropertyString)) {
    const feature = (key === undefined ? `${value}=1` : `${key}=${normalBoolean(value)}`).trim()
    const details: FailureDetails = {field: 'feature', value: feature}
    const isSwitch = FEATURE_SWITCHES.includes(/^(\w+)=[01]$/.exec(feature)?.[1] ?? '')
    if (!isSwitch && !/^mount=[\w; ]+$/.test(feature)) {
      const hint = 'Use nesting, fuse, keyctl, mknod, force_rw_sys or mount=nfs'
      return fail('usage', `invalid value for --feature: "${feature}"`, {hint, details})
    }

    if (feature.startsWith('nesting=')) {
      const isOn = feature === 'nesting=1'
      if (nesting === !isOn) {
        return fail('usage', 'nesting is turned both on and off', {hint: 'Set it only once', details})
      }

      nesting = isOn
    } else {
      features.push(feature)
    }
  }

  return ok({features, ...defined({nesting})})
}

function checkSet(set: object, typed: ContainerOptions): Result<void, Failure> {
  return parseSetup(typed, undefined).andThen(({mounts, net, nets, options}) =>
    checkOverlap(set, typed, {
      ...options,
      features: typed.features ?? typed.nesting,
      rootfs: typed.rootfs ?? typed.diskSize,
      unprivileged: typed.privileged,
      net0: net.size > 0 ? net : typed.bridge,
      ...Object.fromEntries(numberedNets(nets).map((nic) => [nic.get('slot'), nic])),
      ...Object.fromEntries(mounts.map((mount, index) => [mount.slot ?? `mp${index}`, mount])),
    }),
  )
}

function checkPassword({password}: InputEnvironment): Result<void, Failure> {
  return password === undefined || password.reveal().length >= 5
    ? ok(undefined)
    : fail('usage', '--password-stdin: the password is too short', {hint: 'Use at least 5 characters'})
}

/**
 * Reads the request from the flags and their sources: a file, a machine class, keys, stdin. Fails with `usage` for
 * invalid or conflicting options, and otherwise like `readBatches` and `readAccess`.
 */
export function readContainerCreate(
  args: GuestArgs,
  flags: ReadFlags & Partial<Pick<FlagValues<typeof containerFlags>, 'no-net' | 'set'>>,
  context: ContextSettings,
  input: GuestCreateInput,
): ResultAsync<GuestBatches<ContainerCreateRequest>, Failure> {
  const given = typedGuest(containerOptions, args, flags) as ContainerOptions
  const typed = flags['no-net'] === true ? {...given, nets: ['none']} : given
  const fieldName = fieldNames({'': {...containerOptions, ...keyOption}}, {...flags}, flags.file)
  const readInputs = () =>
    ResultAsync.combine([
      readAccess(flags, input),
      readPairs(flags.set ?? [], input.runtime)
        .andThen((pairs) => parseSetOptions('lxc', pairs))
        .andThrough((set) => checkSet(set, typed)),
    ])

  const sources = {typed, schema: containerSpec, merge: mergeContainerOptions, flags}
  return readBatches(sources, input, readInputs, ({options, machineClass}, [access, {env, ...set}]) =>
    safeTry(function* () {
      const fileKeys = yield* keysOfFile(options.sshKeys, 'sshKeys')
      const request = yield* containerRequest(options, {
        context,
        waitFor: flags['wait-for'] ?? [],
        ...defined({machineClass, password: access.password, sshKeys: access.sshKeys ?? fileKeys}),
      })

      const setup = {
        ...request.setup,
        options: {...request.setup.options, ...set, ...(env !== undefined && {env: new Secret(env)})},
      }
      return ok({...request, setup, fieldName})
    }),
  )
}
