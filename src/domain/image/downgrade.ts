/** Decides whether an image is older than the running one. If the images cannot tell, it is not. */

import {parseImageReference} from './reference.js'
import {compareNumbers, compareVersions, isOtherNumbering, parseTagVersion, type TagVersion} from './tag-version.js'

export const VERSION_LABEL = 'org.opencontainers.image.version'

const YEAR_MS = 365 * 86_400_000
/** Reproducible builds claim a date from before Docker's time, such as 1970 or 1980. */
const EARLIEST_BUILD = Date.UTC(2014, 0)
const UBUNTU_RELEASE = /^\d\d\.(?:04|10)$/
/** These base images label themselves too, and an application inherits that unless it sets its own. */
const DISTRIBUTION = /^(?:almalinux|centos|fedora|opensuse|oracle ?linux|rocky|ubi\d)/i

export interface ImageBuild {
  readonly labels: Readonly<Record<string, string>>
  /** In ms since 1970. */
  readonly builtAt?: number | undefined
}

interface NamedBuild extends ImageBuild {
  /** For example `postgres:16`. */
  readonly name: string
}

/** Reads the `created` of an image. Returns undefined unless that is a real date. */
export function parseBuildTime(created: string | null | undefined): number | undefined {
  const time = Date.parse(created ?? '')
  return time >= EARLIEST_BUILD ? time : undefined
}

export function isBuiltYearBefore(builtAt: number | undefined, other: number | undefined): boolean {
  return builtAt !== undefined && other !== undefined && other - builtAt >= YEAR_MS
}

/** Returns why a pulled image is a downgrade, or undefined if it is none. */
export function whyDowngrade(pulled: NamedBuild, running: NamedBuild): string | undefined {
  const [to, from] = [pulled, running].map(
    ({name}) => parseImageReference(name) ?? parseImageReference(`${name}:latest`),
  )
  // The numbers and dates of two publishers are unrelated.
  if (to?.registry !== from?.registry || to?.repository !== from?.repository) return undefined
  if (isBuiltYearBefore(pulled.builtAt, running.builtAt)) {
    return `it was built on ${dayOf(pulled)}, and the running image on ${dayOf(running)}`
  }

  const [available, installed] = [pulled, running].map((image) => ownVersion(image))
  if (available === undefined || installed === undefined || available.shape !== installed.shape) return undefined
  if (isOtherNumbering(installed, available) || contradictsTag(installed, from?.tag)) return undefined

  const leavesStrayTag = to?.tag !== from?.tag && isBuiltYearBefore(running.builtAt, pulled.builtAt)
  if (leavesStrayTag || compareVersions(available, installed) >= 0) return undefined
  return `its version is lower than the running ${running.labels[VERSION_LABEL]}`
}

/** Returns the version label, unless it may be that of the base image. */
function ownVersion({labels}: ImageBuild): TagVersion | undefined {
  const label = labels[VERSION_LABEL] ?? ''
  const title = labels['org.opencontainers.image.title'] ?? labels['name'] ?? ''
  const base = parseImageReference(labels['org.opencontainers.image.base.name'] ?? '')
  if (UBUNTU_RELEASE.test(label) || DISTRIBUTION.test(title) || base?.tag === label) return undefined
  return parseTagVersion(label.replace(/\+.*/, ''))
}

/** A label with another version than the tag is that of something else in the image. */
function contradictsTag(label: TagVersion, tag = ''): boolean {
  const numbers = parseTagVersion(tag)?.parts.slice(0, label.parts.length).map(Number) ?? []
  return compareNumbers(numbers, label.parts.slice(0, numbers.length).map(Number)) !== 0
}

function dayOf({builtAt = 0}: ImageBuild): string {
  return new Date(builtAt).toISOString().slice(0, 10)
}
