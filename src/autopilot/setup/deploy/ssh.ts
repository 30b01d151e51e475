import {errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {NodeRoutes} from '../../../cli/node/node-routes.js'
import type {ProcessEnd} from '../../../cli/process/run.js'
import type {Runtime} from '../../../cli/process/runtime.js'
import {Ssh} from '../../../cli/shell/ssh.js'
import {compact} from '../../../domain/compact.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {knownHostName} from '../../../domain/guest-config/host-keys.js'
import {shellScript} from '../../../domain/shell/script.js'
import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import {type SshEndpoint, type SshSettings, type SshTarget} from '../../../domain/shell/ssh-command.js'
import {hasLoggedIn} from '../../../domain/shell/ssh-messages.js'
import {runOn, type Advice} from '../../../domain/text/advice.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import type {Pve} from '../../../repositories/pve.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {deployAllows, type AutopilotSettings} from '../../core/settings/settings.js'
import {nodeGrants} from './gate/policy.js'
import {shortList, wrapped} from './grant-text.js'
import {namedHosts, type AccessNeeds} from './needs.js'
import authorizeKey from './scripts/authorize-key.sh'
import removeOldKeys from './scripts/remove-old-keys.sh'
import revokeKey from './scripts/revoke-key.sh'
import {isAtHome, START_SFTP} from './sftp-server.js'

const KEY = /^(?:ssh|ecdsa)-[\w@.-]+ [\w+/=]+/
/**
 * Valid characters of a node address. Addresses come from the server and are written to the container's SSH config, so
 * they are checked.
 */
const ADDRESS = /^[\w:][\w.:%-]*$/

const HAS_SHELL = 'homelab:shell'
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
  /** Set if only paused destinations are on this server. Restores need the key there, but the server may be offline. */
  readonly isPaused?: true
  /**
   * The access that the SSH key has on the host: only the forced command, only SFTP, or any command. Only
   * `offsite-sftp` is allowed from any address, because such a server sees the home's changing public address.
   */
  readonly access: 'gate' | 'offsite-sftp' | 'sftp' | 'shell'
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
  /** The line to use instead of `line` if the host turns out to be a Proxmox VE node. */
  readonly lineOnNode?: string
  /**
   * The line to use instead on a node that has the forced command. It does not restrict the key to SFTP, because the
   * autopilot also runs commands there.
   */
  readonly lineBesideGate?: string
  readonly gate?: {readonly file: string; readonly program: string}
}

/**
 * Returns the hosts that need the SSH key: those in the config file, and all nodes if any run needs SSH to them. Fails
 * with the API's failure if the cluster status cannot be read.
 */
export function sshGrants(
  {context: {ssh}, pve, runtime}: {context: {readonly ssh?: SshSettings | undefined}; pve: Pve; runtime: Runtime},
  settings: AutopilotSettings,
  needs: AccessNeeds,
): ResultAsync<SshGrants, Failure> {
  return safeTry(async function* () {
    const hosts: GrantedHost[] = []
    const problems: string[] = []
    const {members} = yield* pve.repository(Inventory).status()
    for (const {node} of needs.nodes.length === 0 ? [] : members) {
      const found = await nodeHost(new NodeRoutes(runtime, pve, ssh), node)
      if (found.isOk()) hosts.push({...found.value, access: 'gate'})
      else problems.push(`SSH to ${node} is not set up: ${found.error.message}`)
    }

    const nodeNames = [...members.flatMap(({ip, node}) => [node, ip ?? node]), ...Object.values(ssh?.hosts ?? {})]
    const shellHosts = needs.hosts.map((host) => reachedHost(host))
    const hasSources = (settings.deploy?.ssh_from ?? []).length > 0
    const activeCopies = settings.copies.filter(({isPaused}) => !isPaused)
    const inUse = namedHosts({...settings, copies: activeCopies}).sftpHosts.map((server) => reachedHost(server))
    for (const host of needs.sftpHosts.map((server) => reachedHost(server))) {
      const login = loginOf(host, new Ssh(runtime, pve))
      const name = await login.map(({endpoint}) => endpoint.host).unwrapOr(hostNameOf(host.label))
      const isNode = isNodeName(name, nodeNames) || isNodeName(hostNameOf(host.label), nodeNames)
      const needsShell = shellHosts.some((other) => isSameHost(other, host))
      const isLimited = hasSources || isAtHome(name) || isNode || needsShell
      const isPaused = !inUse.some((other) => isSameHost(other, host))
      hosts.push({...host, access: isLimited ? 'sftp' : 'offsite-sftp', ...(isPaused && {isPaused})})
    }

    for (const host of shellHosts) hosts.push({...host, access: 'shell'})

    return ok({hosts, nodeNames, problems})
  })
}

function hostNameOf(destination: string): string {
  return parseSshAddress(destination).host
}

function isNodeName(name: string, nodeNames: readonly string[]): boolean {
  return nodeNames.some((node) => name === node || name.startsWith(`${node}.`))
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
  const onNodes = [...on('sftp'), ...on('shell')].filter((label) => isNodeName(hostNameOf(label), nodeNames))
  const offsite = on('offsite-sftp')
  const sftp = [...on('sftp'), ...offsite]
  const exception = offsite.length === 0 ? '' : `, except on ${offsite.join(', ')}`
  const restored = needs.nodes.filter(({purpose}) => purpose === 'copies' || purpose === 'root-only restores')
  const withheld = [...new Set(compact(restored.map(({service}) => service)))].filter(
    (name) => !deployAllows(settings, 'restore_as_root', {name}),
  )
  const withheldText = `the SSH key cannot restore ${shortList(withheld)} as root, or from backup copies in folders or repositories. For those restores, add --local or set deploy.restore_as_root`
  const others = [
    ...(withheld.length === 0 ? [] : [withheldText]),
    ...sftp.map(
      (label) =>
        `on ${label}: the key may only use SFTP, but can access all files of the SSH user, including private keys`,
    ),
    ...offsite.map(
      (label) =>
        `on ${label}: the key is accepted from any address, because that server is not known to be on your home network. To limit that, set deploy.ssh_from`,
    ),
    ...(sftp.length === 0
      ? []
      : ['on an SFTP account without a shell, the key has only the limits that you add yourself']),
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
    ...wrapped(`accepted only from ${from.join(', ')}${exception}`, 2),
    ...(grants.length === 0 ? [] : wrapped(`on the nodes ${on('gate').join(', ')}, the key may only:`, 2)),
    ...grants,
    ...others.flatMap((text) => wrapped(text, 2)),
  ]
}

/**
 * Returns the SSH address that the deployed autopilot uses for a node. Fails with `refused` if the address is invalid,
 * or with the failure of the node lookup.
 */
export function nodeHost(routes: NodeRoutes, node: string): ResultAsync<ReachedHost, Failure> {
  return routes
    .targetFromContainer(node)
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

/** How this machine's ssh logs in to a host. */
export interface HostLogin {
  readonly endpoint: SshEndpoint
  /** The output of `ssh -G`. */
  readonly settings: string
  /** The lines for the container's SSH config that make it log in the same way. */
  readonly config: string
}

/** Reads this machine's SSH settings for a host, without connecting. Fails with `unreachable` if ssh fails. */
function loginOf({target}: ReachedHost, ssh: Ssh): ResultAsync<HostLogin, Failure> {
  return ssh
    .settingsOf(target.host)
    .andThen(outputOf)
    .map((settings) => {
      const setting = (name: string): string => new RegExp(`^${name} (\\S+)$`, 'm').exec(settings)?.[1] ?? ''
      const [host, port] = [setting('hostname'), target.port ?? Number(setting('port'))]
      // Without BatchMode, ssh sends empty passwords after a refused key, and servers ban the address for that.
      const options = [`HostName ${host}`, `Port ${port}`, `User ${setting('user')}`, 'BatchMode yes']
      // Connect over IPv4 unless the host is given as an IPv6 address. The SSH key is only accepted from certain
      // addresses (`from=`), and a dynamic IPv6 prefix would soon stop matching them.
      if (!host.includes(':')) options.push('AddressFamily inet')

      const lines = [`Host ${hostNameOf(target.host)}`, ...options.map((option) => `  ${option}`)]
      return {endpoint: {host, port}, settings, config: `${lines.join('\n')}\n`}
    })
}

interface Authorized {
  readonly login: HostLogin
  /** False if the account allows only SFTP. The key was not installed then, and `hostKeys` is empty. */
  readonly hasShell: boolean
  /** The lines for the container's `known_hosts` file. */
  readonly hostKeys: readonly string[]
  /** True if the SSH account turned out to be on a Proxmox VE node. */
  readonly isNode: boolean
}

/**
 * Authorizes the autopilot's SSH key on a host, and returns its host keys. This machine's ssh makes the connection, so
 * the host keys come from a trusted source. Fails with `unreachable` if ssh or the script fails.
 * @param route how this machine reaches the host, which may differ from the container's way
 */
export function authorizeKeyOn(
  host: ReachedHost,
  route: SshTarget,
  {comment, folder}: KeyNames,
  {gate, line, lineOnNode = line, lineBesideGate = line}: Acceptance,
  ssh: Ssh,
): ResultAsync<Authorized, Failure> {
  const words = [comment, folder, line, lineBesideGate, gate?.file ?? '', gate?.program ?? '', lineOnNode]
  return safeTry(async function* () {
    const login = yield* loginOf(host, ssh)
    const {hasShell, lines} = yield* runRemoteScript(ssh, route, AUTHORIZE_KEY, words)
    const keys = compact(lines.map((text) => KEY.exec(text)?.[0]))
    const hostKeys = keys.map((key) => `${knownHostName(login.endpoint)} ${key}`)
    return ok({login, hasShell, hostKeys, isNode: lines.includes(IS_NODE)})
  }).mapErr((failed) => ({...failed, message: `${host.label}: ${failed.message}`}))
}

/**
 * Removes the autopilot's SSH key and its forced command from a host, unless the account has no shell. Fails with
 * `unreachable` if ssh or the script fails.
 */
export function revokeKeyOn(target: SshTarget, {comment, folder}: KeyNames, ssh: Ssh): ResultAsync<ScriptEnd, Failure> {
  return runRemoteScript(ssh, target, REVOKE_KEY, [comment, folder])
}

/** Returns a shell command that removes the autopilot's SSH key from a host manually. */
export function manualRemoval({target}: ReachedHost, {comment}: KeyNames): Advice {
  const port = target.port === undefined ? [] : ['-p', String(target.port)]
  const script = `sed -i --follow-symlinks "/ ${comment}\\$/d" .ssh/authorized_keys`
  return runOn('this-computer')`ssh ${port} ${target.host} ${script}`
}

interface ScriptEnd {
  /** False if the script did not run, because the account allows only SFTP. */
  readonly hasShell: boolean
  readonly lines: readonly string[]
}

function runRemoteScript(
  ssh: Ssh,
  target: SshTarget,
  script: string,
  words: readonly string[],
): ResultAsync<ScriptEnd, Failure> {
  // The exit code does not tell whether the script ran: a forced SFTP server ignores it, and exits with 0.
  const line = shellLine(['/bin/sh', '-c', `echo ${HAS_SHELL}\n${script}`, 'sh', ...words])
  const options = {tty: false, batch: true, stdin: 'none', stdout: 'keep', stderr: 'keep'} as const
  return safeTry(async function* () {
    const ended = yield* ssh.run(target, {...options, line})
    const hasShell = Buffer.from(ended.stdout).includes(`${HAS_SHELL}\n`)
    if (hasShell || !hasLoggedIn(ended.exitCode, Buffer.from(ended.stderr).toString())) {
      return outputOf(ended).map((printed) => ({hasShell, lines: printed.split('\n')}))
    }

    // A locked account runs no commands either, but also refuses SFTP.
    const session = yield* ssh.run(target, {...options, more: START_SFTP})
    return outputOf(session).map(() => ({hasShell, lines: []}))
  })
}

function outputOf({exitCode, stderr, stdout}: ProcessEnd): ResultAsync<string, Failure> {
  return exitCode === 0
    ? okAsync(Buffer.from(stdout).toString('utf8'))
    : errAsync(
        failure('unreachable', Buffer.from(stderr).toString('utf8').trim() || `ssh exited with code ${exitCode}`),
      )
}
