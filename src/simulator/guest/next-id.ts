import {parseVmidRange, type VmidRange} from '../../domain/guest/vmid.js'
import {parsePropertyString} from '../../domain/text/property-string.js'
import type {World} from '../kernel/world.js'

const TRUE = /^(?:1|on|yes|true)$/i

/** The datacenter option `next-id`. */
interface NextIdOption extends VmidRange {
  readonly enforce: boolean
  /** The VMIDs of deleted guests if `unique` is set; otherwise empty. */
  readonly retired: ReadonlySet<number>
}

export function nextIdOption({store}: World): NextIdOption {
  const text = String(store.of('datacenter').get('options')?.['next-id'] ?? '')
  const parts = parsePropertyString(text)
  const tasks = TRUE.test(parts.get('unique') ?? '') ? [...store.of('tasks').values()] : []
  const deletions = tasks.filter(({type}) => type === 'qmdestroy' || type === 'vzdestroy')
  return {
    ...parseVmidRange(text),
    enforce: TRUE.test(parts.get('enforce') ?? ''),
    retired: new Set(deletions.map(({id}) => Number(id))),
  }
}

/** Why an enforced `next-id` option forbids this VMID for a new guest; undefined if it does not. */
export function vmidRefusal(world: World, vmid: number): string | undefined {
  const {enforce, lower, retired, upper} = nextIdOption(world)
  if (!enforce) return undefined
  if (vmid < lower) return `guest ID ${vmid} is below the lower boundary ${lower} of the next-id range`
  if (vmid >= upper) return `guest ID ${vmid} is not below the upper boundary ${upper} of the next-id range`
  return retired.has(vmid) ? `guest ID ${vmid} was used before` : undefined
}
