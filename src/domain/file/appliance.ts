import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {naturalOrder} from '../text/natural-order.js'
import {closest} from '../text/suggest.js'

/** A container template, parsed from its file name, e.g. `debian-12-standard_12.7-1_amd64.tar.zst`. */
export interface ApplianceName {
  readonly file: string
  /** Package name, e.g. `debian-12-standard`. */
  readonly package: string
  /** Package version, e.g. `12.7-1`. May be empty. */
  readonly version: string
}

export function applianceName(file: string): ApplianceName {
  const [name = file, version = ''] = withoutExtension(file).split('_')
  return {file, package: name, version}
}

/**
 * Finds a template by its file, its package (`debian-12-standard`), or the start of the package (`debian-12`). Fails
 * with `not-found` if nothing matches, and with `ambiguous-name` if several packages match.
 * @returns all files of the newest version of the package
 */
export function findAppliances<A extends {readonly file: string}>(
  available: readonly A[],
  desired: string,
): Result<readonly A[], Failure> {
  const files = available.filter(({file}) => file === desired || withoutExtension(file) === desired)
  if (files.length > 0) return ok(files)
  const named = available.map((appliance) => ({appliance, ...applianceName(appliance.file)}))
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
  const near = closest(desired, [...new Set(named.map((entry) => entry.package))])
  return fail('not-found', `container template "${desired}" not found`, {
    ...(near !== undefined && {hint: `Did you mean "${near}"?`}),
    details: {template: desired},
  })
}

function withoutExtension(file: string): string {
  return file.replace(/\.tar(?:\.(?:gz|xz|zst|bz2))?$/, '')
}
