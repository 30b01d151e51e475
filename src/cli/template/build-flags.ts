import {Flags} from '@oclif/core'
import {ok, Result, safeTry, type ResultAsync} from 'neverthrow'
import type {ContextSettings} from '../../config/configuration.js'
import type {VmHardware} from '../../domain/create/vm-hardware.js'
import {defined} from '../../domain/defined.js'
import {numberedNets, parseNetSpec} from '../../domain/device/net-spec.js'
import {fail, type Failure} from '../../domain/failure.js'
import {parseChecksum} from '../../domain/file/image.js'
import {cloudInitValues} from '../../domain/guest-config/cloud-init.js'
import {withLoginUser} from '../../domain/guest-config/user-data-accounts.js'
import {splitVmid} from '../../domain/guest/vmid.js'
import type {CloudImage} from '../../domain/template/image-catalog.js'
import type {TemplateBoot} from '../../services/template/boot.js'
import {templateLayers, type TemplateBuildRequest} from '../../services/template/build.js'
import {cloudInitOptions} from '../create/cloud-init-flags.js'
import {toFlags, inGroup, typedOptions} from '../create/options.js'
import {readUserData} from '../create/user-data-flag.js'
import {parseFirstNic} from '../create/vm.js'
import {countFlag, diskSizeFlag, memoryFlag, parsedBy, textFlag as text, textsFlag as texts} from '../flags.js'
import type {FlagValues} from '../list-command.js'
import {vmidFlag} from '../placement-flags.js'
import type {Runtime} from '../process/runtime.js'
import {readSshKeys} from '../process/ssh-keys.js'
import type {WaitFlagValues} from '../terminal/wait-options.js'
import {localBuilder} from './builder.js'

/** Flags that decide whether the downloaded file is kept. */
export const imageFileFlags = {
  'image-storage': text(
    'Storage to download the image to. Default: local, or another storage with the "import" content type.',
    'STORAGE',
  ),
  'keep-image': Flags.boolean({
    allowNo: true,
    default: false,
    description:
      'Keep the downloaded cloud image after building the template. One that was already on the storage is never deleted.',
  }),
}

export const keepOldFlag = (options: {dependsOn?: string[]} = {}) =>
  Flags.boolean({description: 'After a rebuild, keep the old template and add its build date to its name.', ...options})

const addressOptions = inGroup('NETWORK', {
  ip: cloudInitOptions.ip,
  gateway: cloudInitOptions.gateway,
  ip6: cloudInitOptions.ip6,
  gateway6: cloudInitOptions.gateway6,
  dns: cloudInitOptions.dns,
  search: cloudInitOptions.search,
})

/** Flags of the boot that installs the guest agent. */
export const templateBootFlags = {
  agent: Flags.boolean({
    allowNo: true,
    default: true,
    description: 'Boot the image once to install the QEMU guest agent, unless it has one.',
  }),
  bridge: text('Bridge of the network interface.', 'BRIDGE', 'NETWORK'),
  vlan: text('VLAN tag of the network interface.', 'TAG', 'NETWORK'),
  net: texts('Define a network interface, e.g. bridge=vmbr0,vlan=20,mtu=1400; repeatable.', 'NET', 'NETWORK'),
  ...toFlags(addressOptions),
}

type BootFlags = FlagValues<typeof templateBootFlags> & WaitFlagValues

/** `all`, or names of nodes with commas. */
const nodesFlag = Flags.custom<'all' | readonly string[]>({
  helpValue: 'all|NODE,…',
  parse: parsedBy((value: string): Result<'all' | readonly string[], Failure> => {
    if (value === 'all') return ok('all')

    const names = value.split(',').map((name) => name.trim())
    return names.every((name) => name !== '')
      ? ok(names)
      : fail('usage', `invalid value "${value}"`, {hint: 'Use all, or pve1,pve2'})
  }),
})

export const templateBuildFlags = {
  name: text('Name of the template. Default: the image name.', 'NAME'),
  vmid: vmidFlag({
    description: 'VMID of the template, or a range such as 2000-2999 for its first free one. Default: a free VMID.',
  }),
  'if-not-exists': Flags.boolean({
    description: 'Keep an existing template with this name. Settings are not compared.',
    exclusive: ['print-native'],
  }),
  replace: Flags.boolean({
    description: 'After the build, take over the name, grants, pool and tags of an existing template with this name.',
    exclusive: ['if-not-exists', 'print-native'],
  }),
  'keep-old': keepOldFlag({dependsOn: ['replace']}),
  firmware: Flags.option({options: ['bios', 'uefi'] as const})({
    description: 'Firmware type; uefi has Secure Boot off. Default: that of the image.',
  }),
  user: text('Cloud-init user of the clones. Default: that of the image.', 'NAME'),
  'ssh-key': texts('Give the clones the SSH public keys in this file, or - for stdin; repeatable.', 'FILE'),
  nodes: nodesFlag({
    aliases: ['node'],
    description:
      'Nodes on which the template must be available. Nodes with shared storage share one template. Default: the node with the most free memory.',
  }),
  storage: text(
    "Storage for the template's disk. Default: the storage in your config file, or the disk pool with the most free space.",
    'STORAGE',
  ),
  ...imageFileFlags,
  checksum: text(
    "Verify the image against this checksum instead of the publisher's, e.g. sha256:9f86d0….",
    'ALGORITHM:DIGEST',
  ),
  'disk-size': diskSizeFlag({
    description: 'Size of the disk, e.g. 20GiB. Default: 10GiB, or the size of a larger image.',
  }),
  cores: countFlag({description: 'Number of CPU cores. Default: 2.', max: 128}),
  memory: memoryFlag({description: 'Amount of memory, e.g. 4GiB. Default: 2GiB.'}),
  pool: text('Add the template to this resource pool.', 'POOL'),
  tag: texts('Add a tag to the template, which its clones inherit; repeatable.', 'TAG'),
  'user-data': text('Apply this cloud-config file or script to the template, or - for stdin.', 'FILE'),
  ...templateBootFlags,
}

/** Reads the flags of the boot; undefined for `--no-agent`. Fails with `usage` for an invalid network interface. */
export function readTemplateBoot(flags: BootFlags): Result<TemplateBoot | undefined, Failure> {
  const cloudInit = typedOptions(addressOptions, flags)
  return readNics(flags).map((nics) => {
    const network = {bridge: flags.bridge, cloudInit, hardware: {...nics, options: {}}}
    return flags.agent ? {network, agentTimeoutMs: flags.timeout} : undefined
  })
}

function readNics({net = [], vlan}: BootFlags): Result<Pick<VmHardware, 'firstNic' | 'nets'>, Failure> {
  return safeTry(function* () {
    const nets = yield* Result.combine(net.map((spec) => parseNetSpec(spec, 'qemu')))
    return ok({nets: numberedNets(nets), ...defined({firstNic: yield* parseFirstNic({vlan})})})
  })
}

/** Builds the request. Flags override the defaults of the configuration. Fails with `usage` for an invalid flag or file. */
export function readTemplateBuild(
  image: CloudImage,
  flags: BootFlags & FlagValues<typeof templateBuildFlags>,
  {defaults, nodes}: Pick<ContextSettings, 'defaults' | 'nodes'>,
  runtime: Runtime,
  signal: AbortSignal,
): ResultAsync<TemplateBuildRequest, Failure> {
  const {bridge, cores, memory, pool, storage, tag} = flags
  const {vmid, vmids} = splitVmid(flags.vmid)
  const requested = defined({
    bridge,
    cores,
    memoryBytes: memory,
    pool,
    storage,
    tags: tag,
    vmids,
    diskBytes: flags['disk-size'],
  })
  return safeTry(async function* () {
    const checksum = flags.checksum === undefined ? undefined : yield* parseChecksum(flags.checksum)
    const boot = yield* readTemplateBoot(flags)
    const files = flags['ssh-key'] ?? []
    if (flags['user-data'] === '-' && files.includes('-')) {
      return fail('usage', 'stdin can only be used once', {hint: 'Use a file: --user-data FILE'})
    }

    const sshKeys = yield* readSshKeys({files, agent: false, urls: []}, runtime, signal)
    const file = yield* readUserData(flags, runtime)
    const userData = file && (yield* withLoginUser(file, flags.user))
    const login = yield* cloudInitValues(defined({user: userData?.loginUser ?? flags.user, sshKeys}))
    if (userData !== undefined && boot === undefined) {
      return fail('usage', '--user-data needs the boot that --no-agent skips', {hint: 'Omit one of the two flags'})
    }

    if (userData?.format === 'other') {
      return fail('usage', '--user-data: a template takes only a cloud-config file or a script', {
        hint: 'Start the file with #cloud-config or #!, or pass it to "vm create"',
      })
    }

    return ok({
      image: {...image, ...defined({firmware: flags.firmware})},
      ...(Object.keys(login).length > 0 && {login}),
      keepExisting: flags['if-not-exists'],
      replace: flags.replace ? {keepOld: flags['keep-old']} : undefined,
      name: flags.name ?? image.name,
      boot: boot && {...boot, userData},
      builder: localBuilder(),
      hardware: yield* readNics(flags),
      keepImage: flags['keep-image'],
      layers: templateLayers(requested, defaults, nodes),
      ...defined({checksum, vmid, nodes: flags.nodes, imageStorage: flags['image-storage']}),
    })
  })
}
