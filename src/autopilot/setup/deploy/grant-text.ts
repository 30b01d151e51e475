import {wrapProse} from '../../../cli/output/wrap.js'
import {RESTORE_POOL, TEST_POOL} from '../../platforms/proxmox/deployed.js'
import type {ApiGrant} from './grants.js'

const WIDTH = 78
const MAX_NAMES = 4

/** Warnings about Proxmox VE privileges that are broader than the autopilot needs, but have no narrower alternative. */
const SIDE_EFFECTS: readonly (readonly [path: RegExp, privilege: RegExp, text: string])[] = [
  [
    /^\/vms/,
    /^VM\.Backup$/,
    'With VM.Backup on a guest, the token can also read and delete its backups on these storages, including protected ones. While the guest is stopped, the token can overwrite it with a backup.',
  ],
  [/^\/vms/, /^VM\.Allocate$/, 'With VM.Allocate on a container, the API token can also delete the container.'],
  [
    /^\/vms/,
    /^VM\.Config\.Options$/,
    'With VM.Config.Options on a container, the token can also change its entry point and its variables, and remove its protection.',
  ],
  [
    /^\/vms/,
    /^VM\.(?:Monitor|GuestAgent\.Unrestricted)$/,
    'With VM.GuestAgent.Unrestricted or VM.Monitor on a VM, the token can run any program in it as root.',
  ],
  [
    /^\/pool\//,
    /^VM\.Allocate$/,
    `With VM.Allocate on the pool ${TEST_POOL} or ${RESTORE_POOL}, the token can also create guests on the network bridges that it may use, and overwrite or take over any stopped guest that is not protected.`,
  ],
]

/**
 * Security warnings for Proxmox VE 8 and older, where the VM.Allocate privilege alone allows creating a privileged
 * container. Since version 9, that also takes Sys.Modify (see `create_vm` in pve-container).
 */
const BEFORE_RELEASE_9: typeof SIDE_EFFECTS = [
  [
    /^\/(?:pool\/|vms)/,
    /^VM\.Allocate$/,
    'EQUIVALENT TO ROOT on all nodes: before Proxmox VE 9, VM.Allocate also lets the token create a privileged container, which can take over its node.',
  ],
]

interface AccessChange {
  readonly grants: readonly ApiGrant[]
  readonly revoked: readonly Omit<ApiGrant, 'reasons'>[]
  readonly sideEffects: readonly string[]
}

/**
 * Returns warnings about granted privileges that are broader than necessary.
 * @param release major release of Proxmox VE
 */
export function sideEffects(grants: readonly ApiGrant[], release: number): string[] {
  const isGranted = (path: RegExp, privilege: RegExp): boolean =>
    grants.some((grant) => path.test(grant.path) && grant.privileges.some((name) => privilege.test(name)))

  const effects = release < 9 ? [...SIDE_EFFECTS, ...BEFORE_RELEASE_9] : SIDE_EFFECTS
  return effects.filter(([path, privilege]) => isGranted(path, privilege)).map(([, , text]) => text)
}

/**
 * Formats the privileges to be granted with their reasons, followed by the privileges to be revoked, for an 80-column
 * terminal.
 */
export function grantLines({grants, revoked, sideEffects: texts}: AccessChange): string[] {
  const granted = grants.flatMap(({path, reasons}) => [
    `  ${path}${path === '/vms' ? ' (all guests, including future ones)' : ''}`,
    ...(reasons.length === 0 ? ['    read-only, because the config file excludes this guest'] : []),
    ...reasons.flatMap(({privileges, purpose, services}) => {
      const owners = services.length === 0 ? '' : ` (${shortList(services)})`
      return wrapped(`${purpose}${owners}: ${privileges.join(', ')}`, 4)
    }),
  ])
  const lost = revoked.flatMap(({path, privileges}) => wrapped(`${path}: ${privileges.join(', ')}`, 2))
  const effects = texts.flatMap((text) => wrapped(text, 2))
  return [
    ...granted,
    ...(lost.length === 0 ? [] : ['privileges that will be revoked:', ...lost]),
    ...(effects.length === 0 ? [] : ['Proxmox VE has no narrower privileges for these operations:', ...effects]),
  ]
}

/** Shortens a list of names, e.g. `db, dns, mail, proxy and 3 more`. */
export function shortList(names: readonly string[]): string {
  const unique = [...new Set(names)]
  const more = unique.length > MAX_NAMES ? ` and ${unique.length - MAX_NAMES} more` : ''
  return unique.slice(0, MAX_NAMES).join(', ') + more
}

/** Word-wraps a text, with a hanging indent for the continuation lines. */
export function wrapped(text: string, indent: number): string[] {
  return wrapProse(' '.repeat(indent) + text, WIDTH).split('\n')
}
