import {Flags, type Interfaces} from '@oclif/core'
import {ok} from 'neverthrow'
import type {ContextSettings} from '../config/configuration.js'
import {creationOn} from '../domain/create/defaults.js'
import {parseVmidSpan, splitVmid, type VmidSpan} from '../domain/guest/vmid.js'
import type {NodeRequirements} from '../domain/placement/placement.js'
import {PLACEMENT_POLICY, type PlacementPolicy} from '../domain/placement/reach.js'
import {countFlag, parsedBy} from './flags.js'

/** The VMID of a new guest, or a range to take the first free one from. */
export const vmidFlag = Flags.custom<number | VmidSpan>({
  helpValue: 'N|FIRST-LAST',
  parse: parsedBy<number | VmidSpan>((text) => (/^\d+$/.test(text) ? ok(Number(text)) : parseVmidSpan(text))),
})

export const memoryCeilingFlag = {
  'memory-ceiling': countFlag({
    description:
      "Do not place a guest on a node if more than this percentage of the node's memory would be in use. Default: 100 to start a new guest, 90 to migrate one.",
    helpValue: 'PERCENT',
    min: 1,
    max: 1000,
  }),
}

export const placementFlags = {
  ...memoryCeilingFlag,
  'with-local-disks': Flags.boolean({description: 'Allow migrations that copy local disks to another node.'}),
}

export type PlacementFlags = Partial<Interfaces.InferredFlags<typeof placementFlags>>

/** The placement policy; flags override the context. */
export function policyOf(
  flags: PlacementFlags,
  {memoryCeiling}: Pick<ContextSettings, 'memoryCeiling'>,
): PlacementPolicy {
  return {
    memoryCeiling: ceilingOf(flags) ?? memoryCeiling ?? PLACEMENT_POLICY.memoryCeiling,
    localDisks: flags['with-local-disks'] ?? PLACEMENT_POLICY.localDisks,
  }
}

/** Placement settings for new guests: the memory limit and the VMID ranges. */
export function newGuestPlacement(
  flags: PlacementFlags & {readonly vmid?: number | VmidSpan | undefined},
  {defaults, memoryCeiling, nodes}: Pick<ContextSettings, 'defaults' | 'memoryCeiling' | 'nodes'>,
): Pick<NodeRequirements, 'memoryCeiling' | 'vmidsOn'> {
  const ceiling = ceilingOf(flags) ?? memoryCeiling
  const {vmids} = splitVmid(flags.vmid)
  return {
    ...(ceiling !== undefined && {memoryCeiling: ceiling}),
    vmidsOn: (node) => vmids ?? creationOn(node, {requested: {}, defaults, nodeDefaults: nodes}).vmids,
  }
}

/** The value of `--memory-ceiling` as a fraction. */
export function ceilingOf({'memory-ceiling': percent}: PlacementFlags): number | undefined {
  return percent === undefined ? undefined : percent / 100
}

/** For new and growing disks, which are never refused for their size on a thin storage that has free space. */
export const overcommitWarningFlag = {
  overcommit: Flags.boolean({
    description: 'Do not warn if the disk can outgrow the free space of a thin-provisioned storage.',
  }),
}

export const overcommitFlag = {
  overcommit: Flags.boolean({
    description:
      'Allow disks larger than the free space on thin-provisioned storage. If the storage fills up, all guests on it stop working.',
  }),
}

/** For restores, which compare their data with the free space, and not their disks. */
export const overcommitDataFlag = {
  overcommit: Flags.boolean({
    description:
      'Restore a Proxmox guest although its data does not fit on a thin-provisioned storage. If the storage fills up, all guests on it stop working.',
  }),
}
