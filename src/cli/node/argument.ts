import {Args} from '@oclif/core'
import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import type {Pve} from '../../repositories/pve.js'
import {Inventory} from '../../services/lookup/inventory.js'

export const nodeArgument = {
  node: Args.string({description: 'Node name. The node name is optional if there is only one node.'}),
}

export interface NodeArgument {
  readonly node?: string | undefined
}

/**
 * Returns the given node, or the only node of the cluster. Without a given node, fails with `usage` if there are
 * several, or with an API failure.
 */
export function nodeOf({node}: NodeArgument, pve: Pve): ResultAsync<string, Failure> {
  return node === undefined
    ? pve
        .repository(Inventory)
        .resources('node')
        .andThen(({nodes}) => {
          const [only, ...others] = nodes.map((entry) => entry.node).sort(naturalOrder)
          return only !== undefined && others.length === 0
            ? ok(only)
            : fail('usage', 'missing NODE', {hint: `Use one of: ${[only, ...others].join(', ')}`})
        })
    : okAsync(node)
}
