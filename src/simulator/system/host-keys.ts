import {createHash} from 'node:crypto'
import type {GuestRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'
import {changeSystem, systemOf} from './disk.js'

/** The start of an Ed25519 public key: its type, and the length of the 32 bytes that follow (RFC 8709). */
const KEY_HEADER = Buffer.from('\0\0\0\u000Bssh-ed25519\0\0\0\u0020')

function removeHostKeys(world: World, vmid: number): void {
  const files = Object.entries(systemOf(world, vmid).files ?? {})
  const kept = files.filter(([path]) => !path.startsWith('/etc/ssh/ssh_host_'))
  changeSystem(world, vmid, {files: Object.fromEntries(kept)})
}

/** Replaces a VM's host keys, as cloud-init does for each new instance ID. Only the public Ed25519 key is simulated. */
export function regenerateHostKeys(world: World, {config, vmid}: GuestRecord, instanceId: string): void {
  removeHostKeys(world, vmid)
  const bytes = createHash('sha256').update(`${config['smbios1']} ${instanceId} ${world.clock.nowMs()}`).digest()
  const key = `ssh-ed25519 ${Buffer.concat([KEY_HEADER, bytes]).toString('base64')} root@${config['name'] ?? 'localhost'}\n`
  changeSystem(world, vmid, {files: {...systemOf(world, vmid).files, '/etc/ssh/ssh_host_ed25519_key.pub': key}})
}
