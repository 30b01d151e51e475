import {ok, type Result} from 'neverthrow'
import {defined} from '../defined.js'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'
import type {Checksum} from '../file/image.js'
import {homelab, prose, type Prose} from '../text/advice.js'
import {closest} from '../text/suggest.js'

/** Where the checksum of an image comes from. */
type PublishedChecksum =
  /** `list`: a file that the publisher provides with the image; it has the checksum of this image, or of many. */
  {readonly kind: 'list'; readonly url: string} | {readonly kind: 'value'; readonly checksum: Checksum}

/** A cloud image that is always available at the same URL, and the settings that a VM needs for it. */
export interface CloudImage {
  /** Name of the image and of its template, e.g. `ubuntu-24.04`. */
  readonly name: string
  readonly title: string
  readonly url: string
  readonly checksum: PublishedChecksum
  /** Guest OS type of Proxmox VE, e.g. `l26`. */
  readonly osType: string
  /** The default user that the image's cloud-init creates. */
  readonly user?: string
  /** CPU type, if the image does not support the default one. */
  readonly cpu?: string
  readonly firmware?: 'bios' | 'uefi'
  /** True if the image includes the guest agent, so that a build need not boot it. */
  readonly hasAgent?: boolean
  /** The last month with free security updates, including Debian's LTS, as `YYYY-MM`. Absent if unknown. */
  readonly endOfLife?: string
}

interface Source {
  readonly title: string
  readonly folder: string
  readonly file: string
  /** File with the checksums, in the same folder. */
  readonly sums: string
  readonly user: string
  readonly hasAgent?: boolean
  readonly cpu?: string
  readonly endOfLife?: string
}

const ENTERPRISE_10 = {cpu: 'x86-64-v3', endOfLife: '2035-05'} as const

/**
 * Official images for x86-64. Debian's are the "generic" ones, because the kernel of its "genericcloud" images lacks drivers for
 * SATA and for most passed-through devices.
 */
const SOURCES = dictionary<Source>({
  'ubuntu-22.04': {...ubuntu('22.04', 'jammy'), endOfLife: '2027-04'},
  'ubuntu-24.04': {...ubuntu('24.04', 'noble'), endOfLife: '2029-05'},
  'ubuntu-26.04': {...ubuntu('26.04', 'resolute'), endOfLife: '2031-04'},
  'debian-12': {...debian('12', 'bookworm'), endOfLife: '2028-06'},
  'debian-13': {...debian('13', 'trixie'), endOfLife: '2030-06'},
  'fedora-44': {...fedora('44', '1.7'), endOfLife: '2027-06'},
  'fedora-45': fedora('45', '1.4'),
  'rocky-9': {...rocky('9'), endOfLife: '2032-05'},
  'rocky-10': {...rocky('10'), ...ENTERPRISE_10},
  'alma-9': {...alma('9'), endOfLife: '2032-05'},
  'alma-10': {...alma('10'), ...ENTERPRISE_10},
  'opensuse-16.0': {...leap('16.0'), endOfLife: '2027-10'},
  'opensuse-16.1': leap('16.1'),
})

const ALPINE_REASON = 'its image file reportedly lacks a security fix'

/** Former built-in images, with the reason for their removal. The notes of existing templates and VMs still name them. */
export const REMOVED_IMAGES = dictionary<{readonly reason: string; readonly user: string}>({
  'alpine-3.22': {user: 'alpine', reason: ALPINE_REASON},
  'alpine-3.23': {user: 'alpine', reason: ALPINE_REASON},
  'fedora-43': {user: 'fedora', reason: 'it reached its end of life in 2026-12'},
  'opensuse-15.6': {user: 'opensuse', reason: 'it reached its end of life in 2026-04'},
})

function ubuntu(version: string, codename: string): Source {
  return {
    title: `Ubuntu ${version} LTS`,
    folder: `https://cloud-images.ubuntu.com/releases/${codename}/release`,
    file: `ubuntu-${version}-server-cloudimg-amd64.img`,
    sums: 'SHA256SUMS',
    user: 'ubuntu',
  }
}

function debian(version: string, codename: string): Source {
  return {
    title: `Debian ${version}`,
    folder: `https://cloud.debian.org/images/cloud/${codename}/latest`,
    file: `debian-${version}-generic-amd64.qcow2`,
    sums: 'SHA512SUMS',
    user: 'debian',
  }
}

function fedora(version: string, compose: string): Source {
  return {
    title: `Fedora ${version}`,
    folder: `https://dl.fedoraproject.org/pub/fedora/linux/releases/${version}/Cloud/x86_64/images`,
    file: `Fedora-Cloud-Base-Generic-${version}-${compose}.x86_64.qcow2`,
    sums: `Fedora-Cloud-${version}-${compose}-x86_64-CHECKSUM`,
    user: 'fedora',
    hasAgent: true,
  }
}

function rocky(version: string): Source {
  const file = `Rocky-${version}-GenericCloud-Base.latest.x86_64.qcow2`
  return {
    title: `Rocky Linux ${version}`,
    folder: `https://dl.rockylinux.org/pub/rocky/${version}/images/x86_64`,
    file,
    sums: `${file}.CHECKSUM`,
    user: 'rocky',
    hasAgent: true,
  }
}

function alma(version: string): Source {
  return {
    title: `AlmaLinux ${version}`,
    folder: `https://repo.almalinux.org/almalinux/${version}/cloud/x86_64/images`,
    file: `AlmaLinux-${version}-GenericCloud-latest.x86_64.qcow2`,
    sums: 'CHECKSUM',
    user: 'almalinux',
    hasAgent: true,
  }
}

function leap(version: string): Source {
  const file = `Leap-${version}-Minimal-VM.x86_64-Cloud.qcow2`
  return {
    title: `openSUSE Leap ${version}`,
    folder: `https://download.opensuse.org/distribution/leap/${version}/appliances`,
    file,
    sums: `${file}.sha256`,
    user: 'opensuse',
    hasAgent: true,
  }
}

/** The built-in images. */
export function officialImages(): CloudImage[] {
  return Object.entries(SOURCES).map(([name, {cpu, endOfLife, file, folder, hasAgent, sums, title, user}]) => ({
    name,
    title,
    url: `${folder}/${file}`,
    checksum: {kind: 'list', url: `${folder}/${sums}`},
    osType: 'l26',
    user,
    ...defined({cpu, endOfLife, hasAgent}),
  }))
}

/** All images by name. The user's own images replace built-in ones of the same name. */
export function imageCatalog(own: Readonly<Record<string, CloudImage>>): CloudImage[] {
  const all = new Map(officialImages().map((image) => [image.name, image]))
  for (const image of Object.values(own)) all.set(image.name, image)
  return [...all.values()].sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}))
}

/** The image with this name, or a `not-found` failure that explains a removal or suggests a similar name. */
export function imageNamed(catalog: readonly CloudImage[], name: string): Result<CloudImage, Failure> {
  const found = catalog.find((image) => image.name === name)
  if (found !== undefined) return ok(found)

  const names = catalog.map((image) => image.name)
  const near = closest(name, names)
  return fail('not-found', removalNotice(name) ?? `image "${name}" not found`, {
    hint: prose`${near === undefined ? '' : `Did you mean "${near}"? `}See: ${homelab`proxmox template catalog`}; you can add others under images in the configuration`,
    details: {reason: 'image-unknown', image: name, images: names},
  })
}

/** Explains why an image is no longer built in; undefined for any other name. */
export function removalNotice(name: string): string | undefined {
  const removed = REMOVED_IMAGES[name]
  return removed && `image "${name}" was removed from the catalog, because ${removed.reason}`
}

/** One warning if the image's last supported month (UTC) is over at `nowMs`, and otherwise none. */
export function endOfLifeWarnings({endOfLife, title}: CloudImage, nowMs: number): Prose[] {
  const currentMonth = new Date(nowMs).toISOString().slice(0, 'YYYY-MM'.length)
  if (endOfLife === undefined || currentMonth <= endOfLife) return []
  return [
    prose`${title} reached its end of life in ${endOfLife}, and no longer gets regular security updates. For other releases, see: ${homelab`proxmox template catalog`}`,
  ]
}
