import type {Command} from '@oclif/core'
import {dictionary} from '../domain/dictionary.js'

/** The common flags of commands that have too many for one screen, the most important first. */
export const COMMON_FLAGS = dictionary<readonly string[]>({
  'auth:login': ['user', 'create-token', 'role', 'token-id', 'secret-stdin', 'fingerprint', 'name', 'use'],
  'autopilot:init': ['storage', 'folder', 'except', 'copy-to', 'notify', 'updates', 'start', 'yes'],
  'autopilot:restore': ['to', 'as', 'in-place', 'path', 'before', 'backup', 'from', 'dry-run', 'yes'],
  'proxmox:backup:restore': ['as', 'in-place', 'vmid', 'node', 'storage', 'start', 'dry-run', 'yes'],
  'proxmox:backup:run': ['storage', 'mode', 'notes', 'protected', 'all', 'selector', 'dry-run'],
  'proxmox:backup:test': ['all', 'selector', 'report', 'exec', 'keep', 'storage', 'dry-run', 'yes'],
  'proxmox:job:create': ['schedule', 'storage', 'all', 'pool', 'exclude', 'keep', 'mode', 'dry-run'],
  'proxmox:job:set': ['add', 'remove', 'schedule', 'storage', 'keep', 'enable', 'disable', 'dry-run'],
  'proxmox:lxc:create': [
    'cores',
    'memory',
    'disk-size',
    'node',
    'storage',
    'start',
    'ssh-key',
    'ip',
    'gateway',
    'mount',
    'feature',
    'vmid',
    'set',
    'if-not-exists',
  ],
  'proxmox:storage:add:pbs': ['server', 'datastore', 'namespace', 'username', 'password-stdin', 'fingerprint'],
  'proxmox:template:build': [
    'name',
    'nodes',
    'storage',
    'disk-size',
    'cores',
    'memory',
    'vmid',
    'firmware',
    'user',
    'ssh-key',
    'agent',
    'dry-run',
  ],
  'proxmox:vm:cloudinit:set': ['user', 'ssh-key', 'password-stdin', 'ip', 'gateway', 'dns', 'dry-run'],
  'proxmox:vm:create': [
    'cores',
    'memory',
    'disk-size',
    'node',
    'storage',
    'start',
    'ssh-key',
    'iso',
    'image',
    'ip',
    'vmid',
    'set',
    'if-not-exists',
  ],
})

const RARE_FLAGS = new Set([
  'fail-fast',
  'memory-ceiling',
  'overcommit',
  'parallel',
  'poll-interval',
  'print-native',
  'warnings-as-errors',
])

/**
 * Chooses the flags for `-h`, the most important first. A command without an entry in `COMMON_FLAGS` gets its required
 * flags, then those without a group, then the others.
 */
export function commonFlags(id: string, flags: readonly Command.Flag.Any[]): Command.Flag.Any[] {
  const names = COMMON_FLAGS[id]
  if (names !== undefined) return names.flatMap((name) => flags.filter((flag) => flag.name === name))

  const candidates = flags.filter(({helpGroup, name}) => helpGroup !== 'Global' && !RARE_FLAGS.has(name))
  const required = candidates.filter((flag) => flag.required)
  const ungrouped = candidates.filter(({helpGroup}) => helpGroup === undefined)
  return [...new Set([...required, ...ungrouped, ...candidates])]
}
