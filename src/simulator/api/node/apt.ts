import {createHash} from 'node:crypto'
import {dictionary} from '../../../domain/dictionary.js'
import {isAtLeast} from '../../../schema/release.js'
import {assertDigest} from '../../config/sections.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die, type Json} from '../../kernel/pve-error.js'
import type {World} from '../../kernel/world.js'

const PATH = '/nodes/{node}/apt'
const CODENAMES = {'7.4': 'bullseye', '8.4': 'bookworm', '9.2': 'trixie', '9.3': 'trixie'} as const
const KERNELS = {'7.4': '5.15.143-1-pve', '8.4': '6.8.12-9-pve', '9.2': '6.17.4-1-pve', '9.3': '6.17.4-1-pve'} as const

interface Repository {
  readonly handle: string
  readonly name: string
  /** Name of the repository's file, without its extension. */
  readonly list: string
  readonly description: string
  readonly uri: string
  readonly component: string
}

const PVE: readonly Repository[] = [
  {
    handle: 'enterprise',
    name: 'Enterprise',
    list: 'pve-enterprise',
    description: 'The stable repository, for nodes with a subscription.',
    uri: 'https://enterprise.proxmox.com/debian/pve',
    component: 'pve-enterprise',
  },
  {
    handle: 'no-subscription',
    name: 'No-Subscription',
    list: 'proxmox',
    description: 'For testing and use at home, without a subscription.',
    uri: 'http://download.proxmox.com/debian/pve',
    component: 'pve-no-subscription',
  },
  {
    handle: 'test',
    name: 'Test',
    list: 'proxmox',
    description: 'The latest packages, hardly tested.',
    uri: 'http://download.proxmox.com/debian/pve',
    component: 'pvetest',
  },
]
/** The Ceph releases that each Proxmox VE release offers repositories for. Since version 8, the installer configures the first. */
const CEPH_RELEASES = {'7.4': [], '8.4': ['quincy', 'reef', 'squid'], '9.2': ['squid'], '9.3': ['squid']} as const

function standard({release}: World): readonly Repository[] {
  const ceph = CEPH_RELEASES[release].flatMap((codename) =>
    PVE.map(({description, handle, name, uri}) => ({
      handle: `ceph-${codename}-${handle}`,
      name: `Ceph ${codename[0]?.toUpperCase()}${codename.slice(1)} ${name}`,
      list: 'ceph',
      description,
      uri: uri.replace(/pve$/, `ceph-${codename}`),
      component: handle,
    })),
  )
  return [...PVE, ...ceph]
}

/** The installer enables the enterprise repositories of Proxmox VE and Ceph. */
function initialStates({release}: World): Readonly<Record<string, number>> {
  const [ceph] = CEPH_RELEASES[release]
  return dictionary<number>({enterprise: 1, ...(ceph !== undefined && {[`ceph-${ceph}-enterprise`]: 1})})
}

/** Packages of Proxmox VE with their titles. */
const PACKAGES: readonly (readonly [name: string, title: string])[] = [
  ['proxmox-ve', 'Proxmox Virtual Environment'],
  ['pve-manager', 'Proxmox Virtual Environment Management Tools'],
  ['qemu-server', 'Qemu Server Tools'],
  ['pve-container', 'Proxmox VE Container management tool'],
  ['pve-cluster', '"pmxcfs" distributed cluster filesystem for Proxmox Virtual Environment.'],
  ['pve-firewall', 'Proxmox VE Firewall'],
  ['pve-ha-manager', 'Proxmox VE HA Manager'],
  ['libpve-storage-perl', 'Proxmox VE storage management library'],
]

/** Packages and repositories of a node. There are never any updates. */
export const nodeAptRoutes: Routes = {
  [`GET ${PATH}/update`]: () => [],

  [`POST ${PATH}/update`]: (call) =>
    call.startTask('aptupdate', '', async (task) => {
      task.log('starting apt-get update')
      for (const [index, {uri, component}] of enabled(call).entries()) {
        await task.sleep(0.5)
        task.log(`Hit:${index + 1} ${uri} ${CODENAMES[call.world.release]} InRelease [${component}]`)
      }

      task.log('Reading package lists...')
    }),

  [`GET ${PATH}/versions`]: ({world}) =>
    PACKAGES.map(([name, title]) => {
      const {version, repoid} = world.meta.version
      return {
        Package: name,
        Title: title,
        Description: title,
        Version: name === 'proxmox-ve' ? `${version.split('.', 2).join('.')}.0` : version,
        OldVersion: name === 'proxmox-ve' ? `${version.split('.', 2).join('.')}.0` : version,
        CurrentState: 'Installed',
        Arch: 'all',
        Origin: 'Proxmox',
        Priority: 'optional',
        Section: 'admin',
        ...(name === 'proxmox-ve' && {RunningKernel: KERNELS[world.release]}),
        ...(name === 'pve-manager' && {ManagerVersion: `${version}/${repoid}`}),
      }
    }),

  [`GET ${PATH}/changelog`](call) {
    const name = call.required('name')
    const known = PACKAGES.some(([known]) => known === name) ? name : die(`changelog for ${name} not available`)
    const {version} = call.world.meta.version
    return `${known} (${version}) ${CODENAMES[call.world.release]}; urgency=medium\n\n  * release\n\n -- Proxmox Support Team <support@proxmox.com>\n`
  },

  [`GET ${PATH}/repositories`]: (call) => repositories(call),

  /** Adds a standard repository, or enables an existing one. */
  [`PUT ${PATH}/repositories`](call) {
    assertDigest(call.text('digest'), digest(call))
    const handle = call.required('handle')
    if (!standard(call.world).some((repository) => repository.handle === handle)) die(`unknown handle: ${handle}`)

    set(call, handle, true)
    return null
  },

  [`POST ${PATH}/repositories`](call) {
    assertDigest(call.text('digest'), digest(call))
    const path = call.required('path')
    const inFile = configured(call).filter((repository) => pathOf(call.world, repository) === path)
    const found = inFile[call.number('index') ?? 0]
    if (!found) die(`invalid index - ${call.required('index')}`)

    const isEnabled = call.flag('enabled')
    if (isEnabled !== undefined) set(call, found.handle, isEnabled)
    return null
  },
}

/**
 * Since 9.0 each repository has a separate file in the newer format. Before, all repositories that the installer has not created
 * are in the main list.
 */
function pathOf({release}: World, {handle, list}: Repository): string {
  if (isAtLeast(release, '9.2')) return `/etc/apt/sources.list.d/${list}.sources`
  return handle === 'enterprise' || list === 'ceph' ? `/etc/apt/sources.list.d/${list}.list` : '/etc/apt/sources.list'
}

function states({world, node}: Pick<Call, 'node' | 'world'>): Readonly<Record<string, number>> {
  return (
    (world.store.of('nodeConfig').get(`${node}/apt`) as Readonly<Record<string, number>> | undefined) ??
    initialStates(world)
  )
}

function set(call: Call, handle: string, isEnabled: boolean): void {
  call.world.store.of('nodeConfig').put(`${call.node}/apt`, {...states(call), [handle]: isEnabled ? 1 : 0})
}

/** Returns the node's repositories in the order in which they were added, because Proxmox VE appends new entries to a file. */
const configured = (call: Call): readonly Repository[] =>
  Object.keys(states(call)).flatMap((added) => standard(call.world).filter(({handle}) => handle === added))
const enabled = (call: Call): readonly Repository[] => configured(call).filter(({handle}) => states(call)[handle] === 1)

const digest = (call: Call): string =>
  createHash('sha256')
    .update(JSON.stringify(states(call)))
    .digest('hex')

function repositories(call: Call): Json {
  const state = states(call)
  const {world} = call
  const format = isAtLeast(world.release, '9.2') ? 'sources' : 'list'
  const paths = [...new Set(configured(call).map((repository) => pathOf(world, repository)))]
  const entry = ({handle, uri, component}: Repository): Json => ({
    Enabled: state[handle] ?? 0,
    FileType: format,
    Types: ['deb'],
    URIs: [uri],
    Suites: [CODENAMES[world.release]],
    Components: [component],
  })
  return {
    digest: digest(call),
    errors: [],
    files: paths.map((path) => ({
      path,
      'file-type': format,
      digest: [...createHash('sha256').update(path).digest()],
      repositories: configured(call)
        .filter((repository) => pathOf(world, repository) === path)
        .map((repository) => entry(repository)),
    })),
    infos: paths.map((path) => ({path, index: '0', kind: 'origin', message: 'Proxmox'})),
    'standard-repos': standard(world).map(({handle, name, description}) => ({
      handle,
      name,
      description,
      status: state[handle] ?? null,
    })),
  }
}
