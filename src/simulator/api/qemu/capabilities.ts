import {dictionary} from '../../../domain/dictionary.js'
import {isAtLeast} from '../../../schema/release.js'
import type {Routes} from '../../kernel/call.js'
import type {Json} from '../../kernel/pve-error.js'
import type {World} from '../../kernel/world.js'
import {qemuVersion} from '../../qemu/config/identity.js'

const BASE = '/nodes/{node}/capabilities/qemu'

/** Machine versions, newest first: `major.first-last`. */
const MACHINES: readonly (readonly [number, readonly string[]])[] = [
  [10, ['1', '0+pve1', '0']],
  [9, ['2+pve1', '2', '1', '0']],
  [8, ['2', '1', '0']],
  [7, ['2', '1', '0']],
  [6, ['2', '1', '0']],
  [5, ['2', '1', '0']],
  [4, ['2', '1+pve2', '1+pve1', '1', '0.1', '0']],
  [3, ['1', '0']],
  [2, ['12', '11', '10', '9', '8', '7', '6', '5', '4']],
]
const CHANGES = dictionary<string>({
  '4.1+pve1': 'Introduction of pveX versioning, no changes.',
  '4.1+pve2': 'Increases the number of SCSI drives supported.',
  '9.2+pve1': 'Disables S3/S4 power states by default.',
  '10.0+pve1': 'Set host_mtu vNIC option even with default value for migration compat.',
})
const VENDORS: readonly (readonly [RegExp, string])[] = [
  [/^(?:EPYC|Opteron|athlon|phenom)/, 'AuthenticAMD'],
  [/^(?:host|max|kvm|qemu|x86-64-)/, 'default'],
]
/** CPU types that Proxmox VE defines itself since 8.0. */
const LEVELS = ['x86-64-v2', 'x86-64-v2-AES', 'x86-64-v3', 'x86-64-v4']

/** Flags that the `cpu` option of a VM may set. */
const VM_FLAGS = dictionary<string>({
  'nested-virt': 'Nested virtualization: svm on AMD CPUs, vmx on Intel CPUs.',
  aes: 'AES instructions.',
  'amd-no-ssb': 'Tells guests that the host is not vulnerable to Spectre on AMD CPUs.',
  'amd-ssbd': 'Faster protection against Spectre on AMD CPUs, with virt-ssbd.',
  'hv-evmcs': 'Faster nested virtualization on Intel CPUs.',
  'hv-tlbflush': 'Faster Windows guests on hosts with too little CPU time.',
  ibpb: 'Protection against Spectre on AMD CPUs.',
  'md-clear': 'Tells guests whether the protection against MDS works.',
  pcid: 'Cheaper protection against Meltdown on older Intel CPUs.',
  pdpe1gb: 'Pages of 1 GB, if the host has them.',
  'spec-ctrl': 'Protection against Spectre on Intel CPUs.',
  ssbd: 'Protection against Speculative Store Bypass on Intel CPUs.',
  'virt-ssbd': 'Protection against Speculative Store Bypass on AMD CPUs.',
})
/** Some of the flags that only custom CPU models may set. */
const MODEL_FLAGS = ['avx', 'avx2', 'fpu', 'popcnt', 'sse4.1', 'sse4.2', 'svm', 'vmx']

/** CPU types and machine versions that QEMU supports on a node. */
export const qemuCapabilitiesRoutes: Routes = {
  [`GET ${BASE}`]: (call) =>
    [
      'cpu',
      ...(isAtLeast(call.world.release, '9.2') ? ['cpu-flags'] : []),
      'machines',
      ...(isAtLeast(call.world.release, '9.2') ? ['migration'] : []),
    ].map((name) => ({name})),
  [`GET ${BASE}/cpu`]: (call) => cpuModels(call.world),
  [`GET ${BASE}/machines`]: (call) => machines(call.world),
  [`GET ${BASE}/cpu-flags`]: ({world}) => cpuFlags(world, Object.keys(VM_FLAGS)),
  'GET /cluster/qemu/cpu-flags': ({world}) => cpuFlags(world, [...Object.keys(VM_FLAGS), ...MODEL_FLAGS]),
  [`GET ${BASE}/migration`]: () => ({'has-dbus-vmstate': true}),
}

function cpuModels(world: World): Json {
  const models = world.schema.formats['pve-vm-cpu-conf']?.['reported-model']?.enum ?? []
  return [...models.map(String), ...LEVELS].map((name) => ({
    name,
    custom: 0,
    ...(isAtLeast(world.release, '9.2') && LEVELS.includes(name) && {abstract: 1}),
    vendor: VENDORS.find(([pattern]) => pattern.test(name))?.[1] ?? 'GenuineIntel',
  }))
}

function cpuFlags(world: World, names: readonly string[]): Json {
  const nodes = world.members().map(({node}) => node)
  return names.map((name) => ({
    name,
    ...(VM_FLAGS[name] !== undefined && {description: VM_FLAGS[name]}),
    'supported-on': nodes,
  }))
}

function machines(world: World): Json {
  const [major = 0, minor = 0] = qemuVersion(world).split('.').map(Number)
  const versions = MACHINES.flatMap(([number, minors]) => minors.map((rest) => `${number}.${rest}`)).filter(
    (version) => {
      const [ownMajor = 0, ownMinor = 0] = version.split(/[.+]/).map(Number)
      return ownMajor < major || (ownMajor === major && ownMinor <= minor)
    },
  )
  return (['q35', 'i440fx'] as const).flatMap((type) =>
    versions.map((version) => ({
      id: `pc-${type}-${version}`,
      type,
      version,
      ...(CHANGES[version] !== undefined && {changes: CHANGES[version]}),
    })),
  )
}
