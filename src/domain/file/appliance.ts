import {err, ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'
import type {ClusterNode} from '../node/node.js'
import {naturalOrder} from '../text/natural-order.js'
import {closest} from '../text/suggest.js'

/** A container template, parsed from its file name, e.g. `debian-12-standard_12.7-1_amd64.tar.zst`. */
interface ApplianceName {
  readonly file: string
  /** Package name, e.g. `debian-12-standard`. */
  readonly package: string
  /** Package version, e.g. `12.7-1`. May be empty. */
  readonly version: string
}

interface Appliance {
  readonly file: string
  /** Only the catalog reports it. For a file on a storage, the name tells. */
  readonly architecture?: string
}

/** The kernel's names of architectures, which nodes report, by the names that templates use. */
const ARCHITECTURES = dictionary<string>({
  aarch64: 'aarch64',
  amd64: 'x86_64',
  arm64: 'aarch64',
  armhf: 'aarch64',
  i386: 'x86_64',
  riscv64: 'riscv64',
})

/** True unless the template is known to be built for another architecture than the node's. */
export function runsOn({architecture, file}: Appliance, node: Pick<ClusterNode, 'architecture'>): boolean {
  const words = architecture === undefined ? file.replace('x86_64', 'amd64').split(/[_.-]/) : [architecture]
  const needed = words.map((word) => ARCHITECTURES[word]).findLast((known) => known !== undefined)
  return needed === undefined || needed === (node.architecture ?? 'x86_64')
}

export function applianceName(file: string): ApplianceName {
  const [name = file, version = ''] = withoutExtension(file).split('_')
  return {file, package: name, version}
}

/**
 * Finds a template by its file, its package (`debian-12-standard`), or the start of the package (`debian-12`). Fails
 * with `not-found` if nothing matches, and with `ambiguous-name` if several packages match. A package stands only for
 * files that run on the node, whereas a named file may have any architecture.
 * @returns all files of the newest version of the package
 */
export function findAppliances<A extends Appliance>(
  available: readonly A[],
  desired: string,
  node: Pick<ClusterNode, 'architecture'>,
): Result<readonly A[], Failure> {
  const files = available.filter(({file}) => file === desired || withoutExtension(file) === desired)
  if (files.length > 0) return ok(files)

  const named = available
    .filter((appliance) => runsOn(appliance, node))
    .map((appliance) => ({appliance, ...applianceName(appliance.file)}))
  const exact = named.filter((entry) => entry.package === desired)
  const found = exact.length > 0 ? exact : named.filter((entry) => entry.package.startsWith(`${desired}-`))
  const packages = [...new Set(found.map((entry) => entry.package))].sort(naturalOrder)
  if (packages.length > 1) {
    return fail('ambiguous-name', `"${desired}" matches ${packages.length} container templates`, {
      hint: `Choose one of them: ${packages.join(', ')}`,
      details: {template: desired, candidates: packages},
    })
  }

  const newest = found
    .map((entry) => entry.version)
    .sort(naturalOrder)
    .at(-1)
  if (newest !== undefined) return ok(found.filter((entry) => entry.version === newest).map((entry) => entry.appliance))

  const foreign = available.find(({file}) => `${applianceName(file).package}-`.startsWith(`${desired}-`))
  if (foreign !== undefined) {
    return fail('not-found', `container template "${desired}" not found for ${node.architecture ?? 'x86_64'}`, {
      hint: `${foreign.file} is for another architecture.`,
      details: {template: desired},
    })
  }

  const near = closest(desired, [...new Set(named.map((entry) => entry.package))])
  return fail('not-found', `container template "${desired}" not found`, {
    ...(near !== undefined && {hint: `Did you mean "${near}"?`}),
    details: {template: desired},
  })
}

/**
 * Like `findAppliances`, for nodes that may differ in their architecture. Fails only if it fails for every node.
 * @returns the files by the name of the node; nodes without a match are left out
 */
export function findAppliancesByNode<A extends Appliance>(
  available: readonly A[],
  desired: string,
  nodes: readonly Pick<ClusterNode, 'architecture' | 'node'>[],
): Result<ReadonlyMap<string, readonly A[]>, Failure> {
  const files = new Map<string, readonly A[]>()
  let failed: Failure | undefined
  for (const node of nodes) {
    const found = findAppliances(available, desired, node)
    if (found.isOk()) files.set(node.node, found.value)
    else if (failed?.kind !== 'ambiguous-name') failed = found.error
  }

  return failed === undefined || files.size > 0 ? ok(files) : err(failed)
}

function withoutExtension(file: string): string {
  return file.replace(/\.tar(?:\.(?:gz|xz|zst|bz2))?$/, '')
}
