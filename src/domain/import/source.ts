import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {homelab, prose} from '../text/advice.js'
import {shellWord} from '../text/shell-words.js'
import {didYouMean} from '../text/suggest.js'

/** A VM that Proxmox VE can import: one on an ESXi host, or an OVA or OVF file on a storage. */
export interface ImportSource {
  readonly kind: 'esxi' | 'ova' | 'ovf'
  /** The name of the VM on the ESXi host, or the name of the file. */
  readonly name: string
  readonly storage: string
  /** Volume ID, e.g. `old-host:ha-datacenter/datastore1/wiki/wiki.vmx` or `local:import/appliance.ova`. */
  readonly volume: string
  /** The online nodes that can read the source; at least one. */
  readonly nodes: readonly string[]
  /** Size of the file. */
  readonly sizeBytes?: number
}

/** The first release of Proxmox VE that imports each kind of source. */
export const IMPORT_SINCE = {esxi: '8.2', ova: '8.3', ovf: '8.3'} as const

/**
 * Finds a source by its name, by `STORAGE:NAME` or by its volume ID. Fails with `usage` if no name is given, and with
 * `not-found` or `ambiguous-name`. Each failure lists the candidates.
 * @param wanted undefined if the user has named none
 */
export function chooseSource(
  sources: readonly ImportSource[],
  wanted: string | undefined,
): Result<ImportSource, Failure> {
  const found = sources.filter(({name, storage, volume}) => [name, `${storage}:${name}`, volume].includes(wanted ?? ''))
  const [only, another] = found
  if (only !== undefined && another === undefined) return ok(only)

  const candidates = (only === undefined ? sources : found).map(({name, nodes, volume}) => ({name, volume, nodes}))
  const details = {candidates}
  if (only !== undefined) {
    const labels = found.map(({kind, nodes, volume}) => (kind === 'esxi' ? volume : `${volume} on ${nodes.join(', ')}`))
    return fail('ambiguous-name', `"${wanted}" matches ${found.length} sources: ${labels.join('; ')}`, {
      hint: 'Use the volume ID as SOURCE, and add --node if several nodes have that volume',
      details,
    })
  }

  const names = [...new Set(sources.map(({name}) => name))]
  const available =
    names.length === 0
      ? prose`No storage has a VM to import. Name a local OVA file, or add an ESXi host: ${homelab`proxmox storage add esxi`}`
      : `VMs to import: ${names.map((name) => shellWord(name)).join(', ')}`
  return wanted === undefined
    ? fail('usage', 'missing SOURCE', {hint: available, details})
    : fail('not-found', `no VM or OVA file "${wanted}" found to import`, {
        hint: prose`${didYouMean(wanted, names)}${available}`,
        details,
      })
}
