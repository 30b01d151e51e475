import type {VmidSpan} from '../guest/vmid.js'

/** Values of a new guest that are not given on the command line. */
export interface CreationDefaults {
  readonly cores?: number
  readonly memoryBytes?: number
  readonly diskBytes?: number
  readonly bridge?: string
  readonly storage?: string
  readonly pool?: string
  readonly tags?: readonly string[]
  /** The range to choose VMIDs from. */
  readonly vmids?: VmidSpan
}

/** The sources of a new guest's values. The request (command line or file) overrides the machine class, which overrides the defaults. */
export interface CreationLayers {
  readonly requested: CreationDefaults
  /** The machine class of `--class`. */
  readonly machineClass?: CreationDefaults & {
    /** See `NodeRequirements.spread`. */
    readonly spread?: boolean
  }
  readonly nodeDefaults: Readonly<Record<string, CreationDefaults>>
  readonly defaults: CreationDefaults
}

/** Returns the creation values that apply on a node. Without a node, node-specific defaults are ignored. */
export function creationOn(node: string | undefined, layers: CreationLayers): CreationDefaults {
  const {requested, defaults, machineClass = {}, nodeDefaults} = layers
  const own = node !== undefined && Object.hasOwn(nodeDefaults, node) ? nodeDefaults[node] : undefined
  return {...defaults, ...own, ...given(machineClass), ...given(requested)}
}

/** Removes undefined values, which would otherwise hide those of the layer below. */
function given({
  cores,
  memoryBytes,
  diskBytes,
  bridge,
  storage,
  pool,
  tags,
  vmids,
}: CreationDefaults): CreationDefaults {
  return Object.fromEntries(
    Object.entries({cores, memoryBytes, diskBytes, bridge, storage, pool, tags, vmids}).filter(
      ([, value]) => value !== undefined,
    ),
  )
}
