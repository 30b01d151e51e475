import {dictionary} from '../dictionary.js'
import {parsePropertyString} from '../text/property-string.js'

const V2 = ['pni', 'popcnt', 'sse4_1', 'sse4_2', 'ssse3']
const V2_AES = [...V2, 'aes']
const V3 = [...V2_AES, 'abm', 'avx', 'avx2', 'bmi1', 'bmi2', 'f16c', 'fma', 'movbe', 'xsave']
const V4 = [...V3, 'avx512bw', 'avx512cd', 'avx512dq', 'avx512f', 'avx512vl']

/** The flags of the built-in models in qemu-server's CPUConfig.pm, as `/proc/cpuinfo` spells them. */
const LEVEL_FLAGS = dictionary<readonly string[]>({
  'x86-64-v2': V2,
  'x86-64-v2-AES': V2_AES,
  'x86-64-v3': V3,
  'x86-64-v4': V4,
})

/** A CPU type such as `x86-64-v3`, and the flags that a node needs to start a VM with it. */
export interface CpuLevel {
  readonly type: string
  readonly flags: readonly string[]
}

/** The CPU level that a VM's options require. Undefined for other CPU types, and for an emulated CPU (`kvm: 0`). */
export function requiredCpuLevel({cpu = '', kvm}: Readonly<Record<string, unknown>>): CpuLevel | undefined {
  if (Number(kvm) === 0) return undefined

  const properties = parsePropertyString(String(cpu))
  const type = properties.get('cputype') ?? properties.get('') ?? ''
  const changes = properties.get('flags')?.split(';') ?? []
  const flags = LEVEL_FLAGS[type]?.filter((flag) => !changes.includes(`-${flag}`))
  return flags && {type, flags}
}
