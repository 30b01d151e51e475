import type {PackageSource} from './info.js'

/** The changes that switch a node from the enterprise repositories to the no-subscription repositories. */
interface RepositorySwitch {
  /** Handles of the standard repositories to add or enable, such as `no-subscription` or `ceph-squid-no-subscription`. */
  readonly enable: readonly string[]
  readonly disable: readonly PackageSource[]
}

/** The APT configuration of a node. */
export interface PackageSources {
  readonly sources: readonly PackageSource[]
  /** The repositories that Proxmox VE can add by their handle, and whether each is enabled. */
  readonly standard: ReadonlyMap<string, boolean>
}

/** True for an enabled repository that requires a subscription. */
export function isEnterprise({enabled, urls}: PackageSource): boolean {
  return enabled && urls.some((url) => url.includes('://enterprise.proxmox.com/'))
}

/**
 * Returns the changes that switch a node to the no-subscription repositories. Ceph stays on its release, because the repository of
 * another release would upgrade it. `unreplaced` lists enterprise repositories for which Proxmox VE offers no replacement.
 */
export function switchToNoSubscription({
  sources,
  standard,
}: PackageSources): RepositorySwitch & {readonly unreplaced: readonly string[]} {
  const disable = sources.filter((source) => isEnterprise(source))
  const urls = disable.flatMap((source) => source.urls)
  const handles = new Set(['no-subscription', ...urls.map((url) => replacementFor(url))])
  return {
    enable: [...handles].filter((handle) => standard.get(handle) === false),
    disable,
    unreplaced: urls.filter((url) => !standard.has(replacementFor(url))),
  }
}

/** Returns the handle of the no-subscription repository for the product in an enterprise URL, such as `…/debian/ceph-squid`. */
function replacementFor(url: string): string {
  const product = /([^/]+)\/*$/.exec(url)?.[1]
  return product === 'pve' ? 'no-subscription' : `${product}-no-subscription`
}
