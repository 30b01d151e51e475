import {err, ok, safeTry, type Result} from 'neverthrow'
import {compact} from '../compact.js'
import {diskValue} from '../device/disk-spec.js'
import {parseStorageId} from '../device/disks.js'
import {checkGateways, netValue, numberedNets, type NetSpec} from '../device/net-spec.js'
import {netOptions} from '../device/nics.js'
import {fail, type Failure} from '../failure.js'
import {staleGateways} from '../guest-config/gateway.js'
import type {GuestOptions} from '../guest-config/options.js'
import {parsePropertyString, formatPropertyString} from '../text/property-string.js'
import type {Secret} from '../text/secret.js'
import type {ContainerSetup} from './container-setup.js'
import type {CreationDefaults} from './defaults.js'
import {withInheritedTags} from './inherited.js'
import {plainOptions} from './memory.js'

/** The maximum number of mount points and NICs of a container. */
const MAX_DEVICES = {mp: 256, net: 32}

/** What to change in the clone of a container. */
interface ContainerChanges {
  readonly setup: ContainerSetup
  readonly creation: CreationDefaults
  readonly password?: Secret
}

type Config = Readonly<Record<string, unknown>>

/** Fails with `usage` for options that a clone cannot change, because it inherits them from its template. */
export function checkContainerClone({password, setup}: ContainerChanges): Result<void, Failure> {
  const {netless, privileged, rootDisk, sshKeys} = setup
  const wrong = (field: string, why: string): Result<never, Failure> =>
    fail('usage', `--${field} cannot be used for a clone: ${why}`, {
      hint: 'Leave it out, or use a template file or an image',
      details: {field},
    })
  if (rootDisk !== undefined) {
    return wrong('rootfs', 'the root disk comes from the template; to grow it, use --disk-size')
  }

  if (privileged !== undefined) return wrong('privileged', 'this depends on the files of the template')
  if (netless === true) return wrong('no-net', 'the NICs come from the template')

  const inside = 'the accounts come from the template'
  if (password !== undefined) return wrong('password-stdin', inside)
  return sshKeys === undefined ? ok(undefined) : wrong('ssh-key', inside)
}

/**
 * The options to set in a clone. Mount points, and NICs without a slot, are added to those of the template; settings of other NICs
 * and of features change the existing ones.
 * @param config the configuration of the clone, or of its template if the clone does not exist yet
 * @returns a `usage` failure if there is no free slot for a device
 */
export function containerCloneOptions(
  {creation, setup}: ContainerChanges,
  config: Config,
): Result<GuestOptions, Failure> {
  const {mounts} = setup
  const nics = changedNics({creation, setup}, config)
  if (nics.isErr()) return err(nics.error)

  const storage = creation.storage ?? parseStorageId(String(config['rootfs'] ?? '').split(',')[0] ?? '') ?? ''
  const mountKeys = freeKeys('mp', mounts.length, new Set(Object.keys({...config, ...setup.options})))
  if (mountKeys.isErr()) return err(mountKeys.error)
  return ok({
    ...plainOptions(setup.options, withInheritedTags(creation, config)),
    ...nics.value,
    ...Object.fromEntries(mounts.map((spec, index) => [mountKeys.value[index] ?? '', diskValue(spec, storage)])),
    ...mergeFeatures(setup, config),
  })
}

/** The values of the NICs to change or add, by their keys. */
function changedNics(
  {creation: {bridge}, setup}: ContainerChanges,
  config: Config,
): Result<Record<string, string>, Failure> {
  const changesFirst = setup.net.size > 0 || (bridge !== undefined && config['net0'] !== undefined)
  const requested = changesFirst ? [...numberedNets([setup.net]), ...setup.nets] : setup.nets
  return safeTry(function* () {
    const values: Record<string, string> = {}
    for (const net of requested) {
      const current = {...config, ...values}
      const key = net.get('slot') ?? (yield* freeKeys('net', 1, new Set(Object.keys(current))))[0] ?? ''
      const {[key]: inherited, ...others} = current
      const names = interfaces(others)
      const name = net.get('name')
      if (name !== undefined && names.has(name)) {
        return fail('usage', `the template already has a NIC ${name}`, {
          hint: `Use another name=… for ${key}`,
          details: {field: 'net', name},
        })
      }

      const before = netOptions('lxc', String(inherited ?? `name=${freeName(names)}`))
      if (key === 'net0' || inherited === undefined) before.set('bridge', bridge ?? inheritedBridge(config))

      values[key] = yield* changedNic(before, net)
    }

    return ok(values)
  })
}

function changedNic(before: NetSpec, net: NetSpec): Result<string, Failure> {
  const changed = new Map([...before, ...net])
  for (const stale of staleGateways(before, net)) changed.delete(stale)

  return checkGateways(changed, `network "${netValue(net, 'lxc')}"`).map((read) => netValue(read, 'lxc'))
}

function mergeFeatures({features, nesting}: ContainerSetup, config: Config): {features?: string} {
  if (features.length === 0 && nesting === undefined) return {}

  const own = nesting === undefined ? [] : [`nesting=${Number(nesting)}`]
  const all = new Map([
    ...parsePropertyString(String(config['features'] ?? '')),
    ...parsePropertyString([...own, ...features].join(',')),
  ])
  return {features: formatPropertyString(all)}
}

function inheritedBridge(config: Config): string {
  return netOptions('lxc', String(config['net0'] ?? '')).get('bridge') ?? 'vmbr0'
}

/** The names of the interfaces inside the container. */
function interfaces(config: Config): Set<string> {
  const nicKeys = Object.keys(config).filter((key) => /^net\d+$/.test(key))
  const names = nicKeys.map((key) => netOptions('lxc', String(config[key])).get('name'))
  return new Set(compact(names))
}

function freeName(names: ReadonlySet<string>): string {
  let index = 0
  while (names.has(`eth${index}`)) index++
  return `eth${index}`
}

function freeKeys(kind: 'mp' | 'net', count: number, taken: ReadonlySet<string>): Result<string[], Failure> {
  const free = Array.from({length: MAX_DEVICES[kind]}, (_, index) => `${kind}${index}`).filter((key) => !taken.has(key))
  return free.length >= count
    ? ok(free.slice(0, count))
    : fail('usage', `a container has at most ${MAX_DEVICES[kind]} ${kind === 'mp' ? 'mount points' : 'NICs'}`, {
        hint: `Use fewer with --${kind === 'mp' ? 'mount' : 'net'}`,
      })
}
