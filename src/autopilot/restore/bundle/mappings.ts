import type {SshSettings} from '../../../domain/shell/ssh-command.js'
import {storedMapping} from '../../core/stored-mapping.js'
import type {BundleIndex} from './bundle-index.js'
import type {BackupStorage, BundledGuest, NodeFile} from './bundle.js'
import type {ConfigFile} from './portable-config.js'

type ItemIn<List extends keyof BundleIndex> = Extract<BundleIndex[List], unknown[]>[number]
/** `jump` is written, but never read. */
type StoredSsh = NonNullable<NonNullable<BundleIndex['context']>['ssh']> & {jump?: boolean}

/** How the bundle stores a config file. */
export const CONFIG_FILE = storedMapping<ConfigFile, ItemIn<'config'>>({
  path: 'path',
  text: 'text',
  binary: 'binary',
})

/** How the bundle stores a guest. A recovery finds the other fields on the storages. */
export const GUEST = storedMapping<Omit<BundledGuest, 'alternatives' | 'backup' | 'discovery'>, ItemIn<'guests'>>({
  service: 'service',
  vmid: 'vmid',
  type: 'type',
  node: 'node',
  wasRunning: 'wasRunning',
  savedConfig: 'savedConfig',
  controllers: 'controllers',
  excludedPaths: 'excludedPaths',
})

/** How the bundle and the recovery kit store a Proxmox storage. */
export const STORAGE = storedMapping<Omit<BackupStorage, 'command'>, ItemIn<'storages'>>({
  storage: 'storage',
  type: 'type',
  options: 'options',
  password: 'password',
  encryptionKey: 'encryptionKey',
  keyFingerprint: 'keyFingerprint',
})

/** How the bundle stores a system file of a node. */
export const NODE_FILE = storedMapping<NodeFile, ItemIn<'nodeFiles'>>({
  node: 'node',
  path: 'path',
  base64: 'base64',
})

/** How the bundle stores the SSH settings of the cluster's context. */
export const SSH = storedMapping<Omit<SshSettings, 'identityFile'>, StoredSsh>({
  user: 'user',
  port: 'port',
  hosts: 'hosts',
  jump: 'jump',
})
