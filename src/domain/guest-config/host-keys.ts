import type {Guest} from '../guest.js'
import type {ConfiguredNic} from '../guest/address.js'
import {identityOf, uidOf, vmCreationTime} from '../guest/identity.js'
import {createdAt} from '../guest/origin.js'
import type {SshEndpoint} from '../shell/ssh-command.js'
import {parseCidr, type IpAddress} from '../text/ip-address.js'

/** The public halves of the default `HostKey` files in sshd_config(5). */
export const HOST_KEY_FILES = ['ed25519', 'ecdsa', 'rsa'].map((type) => `/etc/ssh/ssh_host_${type}_key.pub`)

/** The longest value, that of an RSA key with 16384 bits, has about 2800 characters. */
const HOST_KEY = /^(?:ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(?:256|384|521)) AAAA[\d+/A-Za-z]{64,3000}={0,2}(?=\s|$)/

/**
 * Returns `TYPE VALUE` from the start of a guest's public key file; undefined if there is no plain key. The rest is
 * dropped, because further lines in a known_hosts file could vouch for other hosts.
 */
export function parseHostKey(text: string): string | undefined {
  return HOST_KEY.exec(text)?.[0]
}

/**
 * Returns why an address that a guest reports may belong to another machine, or undefined if nothing suggests that. A
 * hostile guest can report that machine's address and public key, and would so send the user's commands there.
 * @param nodeAddresses IP addresses of the nodes; other entries, such as host names, are ignored
 */
export function addressDoubt(
  address: string,
  nics: readonly ConfiguredNic[],
  nodeAddresses: readonly string[],
): string | undefined {
  const reported = parseCidr(address)
  if (includesAddress(nodeAddresses, address)) return 'a node has that address'
  if (nics.some(({addresses}) => includesAddress(addresses, address))) return undefined

  // A static IPv6 address does not rule out DHCP for IPv4. The guest can claim any NIC, so all must be static.
  const isStatic = ({addresses}: ConfiguredNic) =>
    addresses.some((text) => reported?.family === 6 || parseCidr(text)?.family === 4)
  return nics.every(isStatic) ? 'its configuration does not have that address' : undefined
}

/** True if a list has an IP address, in any spelling. */
export function includesAddress(addresses: readonly string[], address: string): boolean {
  return addresses.some((text) => isSameIp(parseCidr(text), parseCidr(address)))
}

function isSameIp(a: IpAddress | undefined, b: IpAddress | undefined): boolean {
  return a !== undefined && a.value.toString() === b?.value.toString()
}

/** Tells a guest from earlier and later guests with its VMID. */
export interface GuestInstance {
  readonly vmid: number
  /** Text from the server, which must not become part of a path. */
  readonly id: string
}

/** The instance of a guest whose notes have homelab's creation time; undefined for other notes. */
export function markedInstance(vmid: number, notes: unknown): GuestInstance | undefined {
  const createdMs = createdAt(notes, vmid)
  return createdMs === undefined ? undefined : {vmid, id: `created ${createdMs}`}
}

/** Prefers the creation time, because a recreated guest may be given its old MAC address or UUID. */
export function instanceOf(
  {type, vmid}: Pick<Guest, 'type' | 'vmid'>,
  config: Readonly<Record<string, unknown>>,
): GuestInstance {
  const id = `found ${identityOf(type, config)} ${vmCreationTime(config)} ${uidOf(config) ?? ''}`
  return markedInstance(vmid, config['description']) ?? {vmid, id}
}

/** A known_hosts file of our own, which has the keys of one guest under an alias. */
export interface KnownHost {
  readonly alias: string
  readonly folder: string
  readonly file: string
  /** False if this machine has created the guest, but has not seen its key yet. */
  readonly hasKey: boolean
}

/**
 * The ssh_config(5) options that check a guest against its file. Empty if the key is unknown, and the user forbids
 * accepting new keys.
 * @param settings the output of `ssh -G`; empty for OpenSSH's defaults
 */
export function hostKeyOptions({alias, file, folder, hasKey}: KnownHost, settings: string): Record<string, string> {
  if (!hasKey && /^stricthostkeychecking (?:true|yes)/m.test(settings)) return {}

  // The settings name our own files if they include an earlier output of `ssh-config`.
  const userFiles = knownHostsFiles(settings).filter((userFile) => !userFile.startsWith(folder))
  return {
    HostKeyAlias: alias,
    // ssh adds new keys to the first file. The user's files still apply, e.g. to revoke a key.
    UserKnownHostsFile: [file, ...userFiles].map(quotePath).join(' '),
    // With this option, ssh would rewrite all these files.
    UpdateHostKeys: 'no',
    // The default since OpenSSH 8.5. The user's files may have the key of an earlier guest at this address.
    CheckHostIP: 'no',
    ...(!hasKey && {StrictHostKeyChecking: 'accept-new'}),
  }
}

/** The name under which known_hosts lists a server. */
export function knownHostName({host, port}: SshEndpoint): string {
  return port === 22 ? host : `[${host}]:${port}`
}

/**
 * Returns the user's known_hosts files, whose paths may start with `~/`.
 * @param settings the output of `ssh -G`; empty for OpenSSH's defaults
 */
export function knownHostsFiles(settings: string): string[] {
  const files = /^userknownhostsfile (.+)/m.exec(settings)?.[1] ?? '~/.ssh/known_hosts ~/.ssh/known_hosts2'
  // `ssh -G` does not quote paths, so only a space before an absolute path counts as a separator.
  return files === 'none' ? [] : files.split(/ (?=[/~]|[A-Za-z]:)/)
}

function quotePath(file: string): string {
  return `"${file.replaceAll(/["\\]/g, '\\$&').replaceAll('%', '%%')}"`
}
