import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {nodePathIn, privilegeFor, type RootOptions} from '../../domain/guest-config/root-options.js'
import type {GuestOnNode} from '../../domain/guest.js'
import {nodeCommand} from '../../domain/shell/node-commands.js'
import {homelab, prose, runOn, type Prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {isDigestStale} from '../../repositories/failure.js'
import type {Pve} from '../../repositories/pve.js'
import {missingPath, setArgv, shellObstacle, withSshHint, type NodeShell} from '../node/node-shell.js'

/** A change of options that Proxmox VE reserves for root@pam with a password. */
export interface RootChange {
  readonly guest: GuestOnNode
  readonly set: RootOptions
  readonly remove?: readonly string[]
  /** The pool that a guest will join, if the guest does not exist yet. */
  readonly pool?: string | undefined
}

/** The keys that a change sets or removes. */
export function rootKeys({remove = [], set}: RootChange): string[] {
  return [...Object.keys(set), ...remove]
}

/** Tells the user that SSH will be used. */
export function rootNote(change: RootChange): string {
  return `changing ${rootKeys(change).join(', ')} as root over SSH to ${change.guest.node}`
}

/** The `permission` failure for a change that cannot use SSH. Its hint has the command for the node. */
export function rootRefusal(change: RootChange, obstacle: string, sshHint?: Prose): Failure {
  const {node} = change.guest
  const keys = rootKeys(change)
  const command = runOn('node', node)`${commandFor(change)}`
  return failure('permission', `only root@pam can set ${keys.join(', ')}, and ${obstacle}`, {
    hint: withSshHint(
      sshHint,
      prose`Log in as root@pam with a password, or omit the option and run this on ${node}: ${command}`,
    ),
    details: {node, rootOnly: keys, native: String(command)},
  })
}

/** The `permission` failure for a file that changes root-only options without the user's consent. */
export function fileRefusal(keys: readonly string[]): Failure {
  return failure('permission', `a file may change ${keys.join(', ')} only with --allow-root-options`, {
    hint: 'Review the file first: root-only options give its author root access to the node',
    details: {rootOnly: keys},
  })
}

/**
 * The `permission` failure for a file that creates a privileged container without the user's consent.
 * @param template the label of the privileged template, for a clone
 */
export function privilegedRefusal(template?: string): Failure {
  const action = template === undefined ? 'create a privileged container' : `clone the privileged template ${template}`
  return failure('permission', `a file may ${action} only with --allow-root-options`, {
    hint: 'Review the file first: root in a privileged container can take over its node',
    details: {rootOnly: ['privileged']},
  })
}

/**
 * Checks a change without making it. Fails with `permission` if the API login may not configure the guest or SSH gives
 * no root shell, with `usage` for a control character or a hook script that is not a snippet, and with `refused` if a
 * folder to mount is missing or the hook script cannot run.
 */
export function checkAsRoot(pve: Pve, ssh: NodeShell, change: RootChange): ResultAsync<void, Failure> {
  const {node} = change.guest
  return safeTry(async function* () {
    // A line break would start another setting in the guest's configuration file.
    for (const [key, value] of Object.entries(change.set)) {
      if (/\p{Cc}/u.test(value)) return fail('usage', `${key} contains a control character`, {details: {field: key}})
    }

    yield* checkPrivileges(pve, change)
    const obstacle = await shellObstacle(node, ssh)
    if (obstacle !== undefined) return err(rootRefusal(change, obstacle.reason, obstacle.hint))

    for (const [key, value] of Object.entries(change.set)) {
      const path = /^mp\d+$/.test(key) ? nodePathIn(value) : undefined
      if (path !== undefined && (await ssh(node, nodeCommand('testPath', path))).isErr()) {
        return err(missingPath(key, path, node))
      }
    }

    const script = change.set['hookscript']
    return script === undefined ? ok() : checkHookScript(ssh, node, script)
  })
}

function checkHookScript(ssh: NodeShell, node: string, volume: string): ResultAsync<void, Failure> {
  const help = {
    hint: prose`Upload a script that starts with #!, and use the printed volume: ${homelab`proxmox snippet upload FILE`}`,
    details: {field: 'hookscript'},
  }
  return safeTry(async function* () {
    if (!/^[A-Za-z][\w.-]*:snippets\/[^/]+$/.test(volume)) {
      return fail('usage', `hookscript must be STORAGE:snippets/NAME, not "${volume}"`, help)
    }

    const found = yield* await ssh(node, nodeCommand('inspectSnippet', volume))
    if (/^executable$/m.test(found)) return ok()

    const problem = /^[\da-f]{64}/m.test(found) ? 'is not executable' : 'does not exist'
    return fail('refused', `the hook script ${volume} ${problem} on ${node}`, help)
  })
}

/**
 * Runs `qm set` or `pct set` over SSH. It checks again, because a new guest may get another VMID or node than planned.
 * Fails like `checkAsRoot`, with `digest-changed`, or with the error of the command.
 */
export function setAsRoot(pve: Pve, ssh: NodeShell, change: RootChange, digest?: string): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    yield* checkAsRoot(pve, ssh, change)
    const {node, type, vmid} = change.guest
    const path = `/nodes/${node}/${type}/${vmid}/config`
    const report = await ssh.beforeWrite?.({method: 'put', path, parameters: change.set})
    const done = await ssh(node, commandFor(change, digest))
    report?.(done.isOk() ? 'done' : 'unknown')
    if (done.isOk()) return ok()

    return isDigestStale(done.error) ? fail('digest-changed', done.error.message) : err(done.error)
  })
}

/** The node checks nothing for root, so an SSH key would otherwise extend a limited token to all guests. */
function checkPrivileges(pve: Pve, change: RootChange): ResultAsync<void, Failure> {
  const {guest, pool} = change
  const paths = [`/vms/${guest.vmid}`, ...(pool === undefined ? [] : [`/pool/${pool}`])]
  return safeTry(async function* () {
    const permissions = {}
    for (const path of paths) Object.assign(permissions, yield* pve.repository(AccessRepository).permissions(path))

    for (const key of rootKeys(change)) {
      const privilege = privilegeFor(guest.type, key)
      if (paths.some((path) => hasPrivilege(permissions, path, privilege))) continue
      return fail('permission', `changing ${key} needs ${privilege} on ${paths[0]}, also over SSH`, {
        details: {path: paths[0], privilege},
      })
    }

    return ok()
  })
}

function commandFor({guest, remove = [], set}: RootChange, digest?: string) {
  return setArgv(guest.type, guest.vmid, {
    ...set,
    ...(remove.length > 0 && {delete: remove.join(',')}),
    ...defined({digest}),
  })
}
