import {MIB} from '../../domain/units.js'
import type {PropertyRecord} from '../kernel/state.js'

interface Appliance {
  readonly os: string
  readonly name: string
  readonly version: string
  readonly extension: string
  readonly size: number
  readonly headline: string
  /** Default: only `amd64`. */
  readonly architectures?: readonly string[]
}

const SYSTEM: readonly Appliance[] = [
  {
    os: 'alpine',
    name: 'alpine-3.20-default',
    version: '20240908',
    extension: 'tar.xz',
    size: 3 * MIB,
    headline: 'LXC default image for alpine 3.20 (20240908)',
  },
  {
    os: 'debian-11',
    name: 'debian-11-standard',
    version: '11.7-1',
    extension: 'tar.zst',
    size: 122 * MIB,
    headline: 'Debian 11 Bullseye (standard)',
  },
  {
    os: 'debian-12',
    name: 'debian-12-standard',
    version: '12.7-1',
    extension: 'tar.zst',
    size: 120 * MIB,
    headline: 'Debian 12 Bookworm (standard)',
  },
  {
    os: 'debian-13',
    name: 'debian-13-standard',
    version: '13.6-1',
    extension: 'tar.zst',
    size: 124 * MIB,
    headline: 'Debian 13 Trixie (standard)',
    // Every node lists both, in random order. This order exposes a client that takes the first.
    architectures: ['arm64', 'amd64'],
  },
  {
    os: 'fedora',
    name: 'fedora-41-default',
    version: '20241118',
    extension: 'tar.xz',
    size: 63 * MIB,
    headline: 'LXC default image for fedora 41 (20241118)',
  },
  {
    os: 'ubuntu-22.04',
    name: 'ubuntu-22.04-standard',
    version: '22.04-1',
    extension: 'tar.zst',
    size: 123 * MIB,
    headline: 'Ubuntu 22.04 Jammy (standard)',
  },
  {
    os: 'ubuntu-24.04',
    name: 'ubuntu-24.04-standard',
    version: '24.04-2',
    extension: 'tar.zst',
    size: 135 * MIB,
    headline: 'Ubuntu 24.04 Noble (standard)',
  },
]

const FILES = SYSTEM.flatMap(({architectures = ['amd64'], ...appliance}) =>
  architectures.map((architecture) => ({
    ...appliance,
    architecture,
    template: `${appliance.name}_${appliance.version}_${architecture}.${appliance.extension}`,
  })),
)

/** The downloadable container templates, as `GET /nodes/{node}/aplinfo` lists them. */
export function applianceList(): readonly PropertyRecord[] {
  return FILES.map(({architecture, os, name, version, template, headline}) => {
    return {
      type: 'lxc',
      section: 'system',
      architecture,
      os,
      package: name,
      version,
      headline,
      description: headline,
      infopage: 'https://pve.proxmox.com/wiki/Linux_Container#pct_supported_distributions',
      maintainer: 'Proxmox Support Team <support@proxmox.com>',
      source: 'http://download.proxmox.com/images/system',
      location: `http://download.proxmox.com/images/system/${template}`,
      template,
    }
  })
}

/** Size of a downloadable template in bytes; undefined for an unknown one. */
export function applianceSize(template: string): number | undefined {
  return FILES.find((file) => file.template === template)?.size
}
