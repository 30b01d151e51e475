import {errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {ProcessEnd} from '../../../cli/process/run.js'
import type {Ssh} from '../../../cli/shell/ssh.js'
import {compact} from '../../../domain/compact.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import type {SshSettings, SshTarget} from '../../../domain/shell/ssh-command.js'
import {runOn, type Advice} from '../../../domain/text/advice.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import type {Pve} from '../../../repositories/pve.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {NodeSshService} from '../../../services/node/ssh.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {deployAllows, type AutopilotSettings} from '../../core/settings/settings.js'
import {nodeGrants} from './gate/policy.js'
import {shortList, wrapped} from './grant-text.js'
import type {AccessNeeds} from './needs.js'
import authorizeKey from './scripts/authorize-key.sh'
import removeOldKeys from './scripts/remove-old-keys.sh'
import revokeKey from './scripts/revoke-key.sh'

const KEY = /^(?:ssh|ecdsa)-[\w@.-]+ [\w+/=]+/
/**
 * Valid characters of a node address. Addresses come from the server and are written to the container's SSH config, so
 * they are checked.
 */
const ADDRESS = /^[\w:][\w.:%-]*$/

const IS_NODE = 'homelab:node'
const AUTHORIZE_KEY = shellScript([removeOldKeys, authorizeKey], {IS_NODE})
const REVOKE_KEY = shellScript([removeOldKeys, revokeKey])

/** A host that the autopilot logs in to, with the address that ssh on this machine uses for it. */
export interface ReachedHost {
  /** The SSH destination, e.g. `root@docker1` or a host alias from the OpenSSH config. */
  readonly label: string
  readonly target: SshTarget
  /** The node name, if the host is a cluster node. */
  readonly node?: string
}

export interface GrantedHost extends ReachedHost {
  /** The access that the SSH key has on the host: only the forced command, only SFTP, or any command. */
  readonly access: 'gate' | 'sftp' | 'shell'
}

/** The hosts that must accept the deployed autopilot's SSH key. */
interface SshGrants {
  /**
   * The hosts on which to install the SSH key, ordered from least to most access. Two hosts may share one
   * `authorized_keys` file. The last write wins, so the key ends up with enough access for both.
   */
  readonly hosts: readonly GrantedHost[]
  /** The names and addresses of all nodes. */
  readonly nodeNames: readonly string[]
  /** One message for each node that is needed but unreachable. */
  readonly problems: readonly string[]
}

/** Identifies an autopilot's SSH key on a host: its comment in `authorized_keys`, and its folder in `~/.ssh`. */
export interface KeyNames {
  readonly comment: string
  /**
   * The folder in `~/.ssh` that holds the key's forced command, a script that limits what the key can run. Unlike
   * `authorized_keys`, it is not shared between cluster nodes.
   */
  readonly folder: string
}

export interface Acceptance {
  /** The `authorized_keys` line that lets the autopilot's SSH key log in. */
  readonly line: string
  /**
   * The `authorized_keys` line to use instead of `line` if the host is a Proxmox VE node. It does not restrict the key
   * to SFTP, because the autopilot also runs commands on nodes.
   */
  readonly lineOnNode?: string
  readonly gate?: {readonly file: string; readonly program: string}
}

/**
 * Returns the hosts that need the SSH key: those in the config file, and all nodes if any run needs SSH to them. Fails
 * with the API's failure if the cluster status cannot be read.
 */
export function sshGrants(pve: Pve, needs: AccessNeeds, ssh: SshSettings | undefined): ResultAsync<SshGrants, Failure> {
  return safeTry(async function* () {
    const hosts: GrantedHost[] = []
    const problems: string[] = []
    const {members} = yield* pve.repository(Inventory).status()
    for (const {node} of needs.nodes.length === 0 ? [] : members) {
      const found = await nodeHost(pve, node, ssh)
      if (found.isOk()) hosts.push({...found.value, access: 'gate'})
      else problems.push(`SSH to ${node} is not set up: ${found.error.message}`)
    }

    for (const host of needs.sftpHosts) hosts.push({...reachedHost(host), access: 'sftp'})

    for (const host of needs.hosts) hosts.push({...reachedHost(host), access: 'shell'})

    const nodeNames = [...members.flatMap(({ip, node}) => [node, ip ?? node]), ...Object.values(ssh?.hosts ?? {})]
    return ok({hosts, nodeNames, problems})
  })
}

/** Describes everything that the autopilot's SSH key may do, for the deployment plan. */
export function sshPlan(settings: AutopilotSettings, needs: AccessNeeds, {hosts, nodeNames}: SshGrants): string[] {
  if (hosts.length === 0) return ['the container needs no SSH access']

  const on = (access: GrantedHost['access']): string[] =>
    hosts.filter((host) => host.access === access).map(({label}) => label)
  const from = ["the container's address (or its subnet, if it uses DHCP)", ...(settings.deploy?.ssh_from ?? [])]
  const grants = nodeGrants(settings, needs).flatMap(({isRootBecause, text}) => [
    ...wrapped(text, 4),
    ...(isRootBecause === undefined ? [] : wrapped(`EQUIVALENT TO ROOT on all nodes: ${isRootBecause}`, 6)),
  ])
  const nameOf = (label: string): string => label.replace(/^.*@/, '')
  const isNode = (name: string): boolean => nodeNames.some((node) => name === node || name.startsWith(`${node}.`))
  const onNodes = [...on('sftp'), ...on('shell')].filter((label) => isNode(nameOf(label)))
  const restored = needs.nodes.filter(({purpose}) => purpose === 'copies' || purpose === 'root-only restores')
  const withheld = [...new Set(compact(restored.map(({service}) => service)))].filter(
    (name) => !deployAllows(settings, 'restore_as_root', {name}),
  )
  const withheldText = `the SSH key cannot restore ${shortList(withheld)} as root, or from backup copies in folders or repositories. For those restores, add --local or set deploy.restore_as_root`
  const others = [
    ...(withheld.length === 0 ? [] : [withheldText]),
    ...on('sftp').map(
      (label) =>
        `on ${label}: the key may only use SFTP, but can access all files of the SSH user, including private keys`,
    ),
    ...on('shell').map(
      (label) =>
        `on ${label}: the key may run ANY COMMAND as the SSH user, because file backups, hooks and Docker need a full shell`,
    ),
    ...needs.hosts
      .filter(({sudo}) => sudo)
      .map(({destination}) => `${destination} has sudo without a password, so the SSH key is EQUIVALENT TO ROOT there`),
    ...onNodes.map((label) => `${label} is a cluster node, so the SSH key is EQUIVALENT TO ROOT on all nodes`),
  ]
  return [
    'SSH key of the container (cannot use forwarding or open a terminal):',
    ...wrapped(`accepted only from ${from.join(', ')}`, 2),
    ...(grants.length === 0 ? [] : wrapped(`on the nodes ${on('gate').join(', ')}, the key may only:`, 2)),
    ...grants,
    ...others.flatMap((text) => wrapped(text, 2)),
  ]
}

/**
 * Returns the SSH address that the deployed autopilot uses for a node. Fails with `refused` if the address is invalid,
 * or with the failure of the node lookup.
 */
export function nodeHost(pve: Pve, node: string, ssh: SshSettings | undefined): ResultAsync<ReachedHost, Failure> {
  return new NodeSshService(pve, ssh)
    .target(node)
    .andThen(({host, user, ...options}) =>
      ADDRESS.test(host)
        ? ok({...reachedHost({destination: `${user}@${host}`, ...options}), node})
        : errAsync(failure('refused', `the address of node ${node} is invalid: ${JSON.stringify(host)}`)),
    )
}

export function reachedHost({destination, sudo: _sudo, ...options}: RemoteHost): ReachedHost {
  return {label: destination, target: {host: destination, ...options}}
}

export function isSameHost(first: ReachedHost, second: ReachedHost): boolean {
  return first.label === second.label && first.target.port === second.target.port
}

export function distinctHosts(hosts: readonly ReachedHost[]): ReachedHost[] {
  return hosts.filter((host, index) => hosts.findIndex((other) => isSameHost(other, host)) === index)
}

/** The lines for one host in the container's SSH `config` and `known_hosts` files. */
export interface KnownHost {
  readonly config: string
  readonly keys: string
  /** True if the SSH account turned out to be on a Proxmox VE node. */
  readonly isNode: boolean
}

/**
 * Authorizes the autopilot's SSH key on a host, and returns its host keys. This machine's ssh makes the connection, so
 * the host keys come from a trusted source. Fails with `unreachable` if ssh or the script fails.
 * @param route how this machine reaches the host, which may differ from the container's way
 */
export function authorizeKeyOn(
  {label, target}: ReachedHost,
  route: SshTarget,
  {comment, folder}: KeyNames,
  {gate, line, lineOnNode = line}: Acceptance,
  ssh: Ssh,
): ResultAsync<KnownHost, Failure> {
  const words = [comment, folder, line, lineOnNode, gate?.file ?? '', gate?.program ?? '']
  return ssh
    .settingsOf(target.host)
    .andThen(outputOf)
    .andThen((settings) =>
      runRemoteScript(ssh, route, AUTHORIZE_KEY, words).map((printed) => {
        const setting = (name: string): string => new RegExp(`^${name} (\\S+)$`, 'm').exec(settings)?.[1] ?? ''
        const [host, port] = [setting('hostname'), String(target.port ?? setting('port'))]
        const address = port === '22' ? host : `[${host}]:${port}`
        const keys = compact(printed.split('\n').map((text) => KEY.exec(text)?.[0]))
        const alias = target.host.replace(/^.*@/, '')
        // Connect over IPv4 unless the host is given as an IPv6 address. The SSH key is only accepted from certain
        // addresses (`from=`), and a dynamic IPv6 prefix would soon stop matching them.
        const family = host.includes(':') ? '' : '  AddressFamily inet\n'
        return {
          isNode: printed.split('\n').includes(IS_NODE),
          config: `Host ${alias}\n  HostName ${host}\n  Port ${port}\n  User ${setting('user')}\n${family}`,
          keys: keys.map((key) => `${address} ${key}\n`).join(''),
        }
      }),
    )
    .mapErr((failed) => ({...failed, message: `${label}: ${failed.message}`}))
}

/**
 * Removes the autopilot's SSH key and its forced command from a host. Fails with `unreachable` if ssh or the script
 * fails.
 */
export function revokeKeyOn(target: SshTarget, {comment, folder}: KeyNames, ssh: Ssh): ResultAsync<string, Failure> {
  return runRemoteScript(ssh, target, REVOKE_KEY, [comment, folder])
}

/** Returns a shell command that removes the autopilot's SSH key from a host manually. */
export function manualRemoval({target}: ReachedHost, {comment}: KeyNames): Advice {
  const port = target.port === undefined ? [] : ['-p', String(target.port)]
  const script = `sed -i --follow-symlinks "/ ${comment}\\$/d" .ssh/authorized_keys`
  return runOn('this-computer')`ssh ${port} ${target.host} ${script}`
}

function runRemoteScript(
  ssh: Ssh,
  target: SshTarget,
  script: string,
  words: readonly string[],
): ResultAsync<string, Failure> {
  const line = shellLine(['/bin/sh', '-c', script, 'sh', ...words])
  return ssh
    .run(target, {line, tty: false, batch: true, stdin: 'none', stdout: 'keep', stderr: 'keep'})
    .andThen(outputOf)
}

function outputOf({exitCode, stderr, stdout}: ProcessEnd): ResultAsync<string, Failure> {
  return exitCode === 0
    ? okAsync(Buffer.from(stdout).toString('utf8'))
    : errAsync(
        failure('unreachable', Buffer.from(stderr).toString('utf8').trim() || `ssh exited with code ${exitCode}`),
      )
}
