import {Args, Flags} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {previewGuestFile} from '../../../cli/create/plan-description.js'
import {textFlag} from '../../../cli/flags.js'
import {placementTable} from '../../../cli/node/placement-table.js'
import {parseLocalPath} from '../../../cli/parser-input.js'
import {placementFlags, policyOf, type PlacementFlags} from '../../../cli/placement-flags.js'
import {guestLabel} from '../../../domain/guest.js'
import type {PlacementReport} from '../../../services/create/placement.js'
import {PlacementService, type GuestPlacement} from '../../../services/placement/explain.js'

type SpecPlacement = PlacementReport & {readonly name: string}
type Outcome = GuestPlacement | readonly SpecPlacement[]

export default class PlacementExplain extends BaseCommand<Outcome> {
  static override summary = 'Show which node is best for a guest, and why.'
  static override description = `The command scores each node that can run the guest, and explains why the other nodes cannot. Pass a guest file instead of a name to see where "vm create -f" would put a new VM. Add --type lxc if the guest file defines a container.

A node cannot run the guest if:
- the node is offline or in maintenance mode
- the node lacks a storage, bridge or mapped device that the guest needs
- an HA rule keeps the guest off the node
- the guest would push the node's memory usage over the memory limit

Only memory in use counts, not the limits of other guests. The limit on a node's memory usage is 90% for an existing guest, and 100% for a new guest that starts, unless you set --memory-ceiling, or placement.memoryCeiling in your context.

A node's placement score combines five weighted factors:
- memory (100): free memory after placing the guest
- spread (30): separation from guests with the same tags or similar names, such as web-1 and web-2
- affinity (20): an HA rule prefers the node
- cpu (20): idle CPU capacity
- stay (10): the guest is already on the node`

  static override args = {
    name: Args.string({
      parse: parseLocalPath,
      description: 'Name or VMID of an existing guest, or a .yaml or .json file that defines a new guest.',
      required: false,
      ignoreStdin: true,
    }),
  }

  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    {
      description: 'Check whether a guest fits on one node',
      command: '<%= config.bin %> <%= command.id %> web --to pve2',
    },
    '<%= config.bin %> <%= command.id %> db --with-local-disks --memory-ceiling 80',
    {description: 'Show where a new VM would be created', command: '<%= config.bin %> <%= command.id %> web.yaml'},
    '<%= config.bin %> <%= command.id %> web --jq ".rejected[].reason"',
  ]

  static override flags = {
    file: Flags.string({
      char: 'f',
      description: 'Read the definition of a new guest from this file, or - for stdin.',
      helpValue: 'FILE',
    }),
    to: textFlag('Check only this node, and fail if the guest cannot run there.', 'NODE'),
    type: Flags.option({
      description: 'Type of guest that the guest file defines.',
      options: ['vm', 'lxc'] as const,
      default: 'vm',
    })(),
    ...placementFlags,
  }

  async run(): Promise<Outcome> {
    const {args, flags} = await this.parse(PlacementExplain)
    const file = flags.file ?? (isSpec(args.name) ? args.name : undefined)
    if ((args.name === undefined) === (flags.file === undefined)) {
      this.fail('usage', 'missing guest or spec file', {
        hint: 'Use NAME or -f FILE, but not both',
        details: {field: 'name'},
      })
    }

    return file === undefined ? this.explainGuest(args.name ?? '', flags) : this.explainSpec(file, flags)
  }

  private async explainGuest(name: string, flags: PlacementFlags & {readonly to?: string | undefined}) {
    const service = await this.use(PlacementService)
    const found = await this.unwrap(service.explain(name, policyOf(flags, await this.settings()), flags.to))
    const {guest, node, ranked, reason, rejected} = found
    const verdict = node === guest.node ? `already on the best node, ${node}` : `best on ${node}`
    return this.present(found, {
      nameKey: 'node',
      text: `${placementTable(ranked, rejected)}\n${guestLabel(guest)}: ${flags.to === undefined ? verdict : `can go to ${node}`} (${reason})`,
    })
  }

  private async explainSpec(
    file: string,
    {to: node, type, ...flags}: PlacementFlags & {readonly to?: string | undefined; readonly type: 'lxc' | 'vm'},
  ): Promise<Outcome> {
    const {prompt, runtime, signal, environment} = this
    const input = {prompt, runtime, signal, environment}
    const spec = {file, node, type: type === 'vm' ? ('qemu' as const) : type, ceilingPercent: flags['memory-ceiling']}
    const plans = await this.unwrap(previewGuestFile(spec, await this.settings(), input, await this.pve()))
    const placements = plans.map(({name, placement}): SpecPlacement => ({name, ...placement}))
    return this.present<Outcome, never>(placements, {
      text: placements.map((placement) => specText(placement)).join('\n\n'),
    })
  }
}

/** True if the argument is a file that describes guests. A guest whose name ends like that of a file can be given by its VMID. */
function isSpec(name: string | undefined): boolean {
  return /\.(?:json|ya?ml)$/.test(name ?? '')
}

function specText({name, node, ranked = [], reason, rejected}: SpecPlacement): string {
  return [...(ranked.length > 0 ? [placementTable(ranked, rejected)] : []), `${name}: on ${node} (${reason})`].join(
    '\n',
  )
}
