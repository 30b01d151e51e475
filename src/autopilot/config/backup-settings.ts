import {absolute} from '../../config/format/settings-of.js'
import {KEEP_RULES, type Retention} from '../../domain/backup/retention.js'
import {defined} from '../../domain/defined.js'
import {dictionary} from '../../domain/dictionary.js'
import {normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {parseSize} from '../../domain/text/size.js'
import {parseConfigDuration} from '../../domain/time/duration.js'
import {parseReadBack} from '../backup/catalog/read-back.js'
import {secretOf, variablesOf, type ConfigContext} from '../core/config-context.js'
import {REPOSITORY_URL, withoutLogin} from '../core/settings/location.js'
import type {BackupSettings, DestinationSettings} from '../core/settings/settings.js'
import {isEncrypted, storesFiles} from '../core/settings/target.js'
import type {RawBackup} from './schema.js'

const DEFAULT_SCHEDULE = '03:30'
export const DEFAULT_RETENTION: Retention = {last: 3, daily: 14, weekly: 8, monthly: 6}
/**
 * Minimum number of backups that the `retention_days` setting always keeps. Otherwise all backups could expire while
 * new ones keep failing.
 */
const MIN_KEPT = 3

export function backupOf(raw: RawBackup, reading: ConfigContext): BackupSettings {
  const {direct_storage: direct, proxmox_backup_server: server} = raw
  const enabled = <T extends {readonly enabled?: boolean | undefined}>(part: T | undefined): T | undefined =>
    part?.enabled === false ? undefined : part
  return {
    schedule: raw.schedule ?? DEFAULT_SCHEDULE,
    ...defined({
      storage: raw.storage,
      fallbackStorage: raw.fallback_storage,
      root: raw.root,
      location: raw.place,
      workFolder: raw.work_folder,
      path: enabled(direct)?.path,
      server: enabled(server) && {server: server?.server ?? '', datastore: server?.datastore ?? ''},
      serverLogin: serverLoginOf(enabled(server), reading),
      isShared: enabled(direct)?.shared,
      repository: raw.repository,
      repositoryPassword: secretOf(raw, 'repository_password', reading),
      repositoryPasswordSource: passwordSourceOf(raw, reading),
      maxAgeMs: raw.max_age === undefined ? undefined : parseConfigDuration(raw.max_age).unwrapOr(undefined),
      readBack: raw.read_back === undefined ? undefined : parseReadBack(raw.read_back).unwrapOr(undefined),
      compressionLevel: raw.compression_level,
      fallbackCompression: raw.compression_algorithm === undefined ? ('gzip' as const) : undefined,
      variables: raw.environment_file === undefined ? undefined : variablesOf(raw.environment_file, reading),
    }),
    nodePaths: dictionary(enabled(direct)?.node_paths ?? {}),
    backend: backendOf(raw),
    retention: retentionOf(raw),
    compression: raw.compression === false ? 'none' : (raw.compression_algorithm ?? 'zstd'),
  }
}

function passwordSourceOf(raw: RawBackup, reading: ConfigContext): string | undefined {
  const {repository_password_env: variable, repository_password_file: file} = raw
  if (raw.repository_password !== undefined) return 'repository_password in the config file'
  if (file !== undefined) return absolute(file, reading)
  if (variable !== undefined) return `the environment variable ${variable}`
  return raw.repository_password_command === undefined ? undefined : 'the output of repository_password_command'
}

function serverLoginOf(raw: RawBackup['proxmox_backup_server'], reading: ConfigContext): BackupSettings['serverLogin'] {
  if (raw === undefined) return undefined

  const {fingerprint = '', port, username} = raw
  return defined({
    port,
    username,
    fingerprint: normalizeFingerprint(fingerprint),
    password: secretOf(raw, 'password', reading),
  })
}

function backendOf({backend, repository}: RawBackup): BackupSettings['backend'] {
  return backend ?? (repository === undefined ? 'files' : 'restic')
}

export function retentionOf({
  retention,
  retention_days: days,
}: Pick<RawBackup, 'retention' | 'retention_days'>): Retention {
  if (retention !== undefined) {
    return defined(Object.fromEntries(KEEP_RULES.map((rule) => [rule, retention[`keep_${rule}`]])))
  }

  return days === undefined ? DEFAULT_RETENTION : {last: MIN_KEPT, daily: days}
}

/** The keys of `backup` that copy destinations inherit unless they set their own value. */
const INHERITED = ['compression', 'compression_algorithm', 'compression_level'] as const

/** Returns the copy destinations from `backup.copies` and the sync jobs. */
export function copyDestinationsOf(raw: RawBackup, reading: ConfigContext): DestinationSettings[] {
  const {copies = []} = raw
  const inherited = {backend: backendOf(raw), ...defined(Object.fromEntries(INHERITED.map((key) => [key, raw[key]])))}
  const hasEncryptedSource = isEncrypted(backupOf(raw, reading))
  const copied = copies.map(({enabled, encrypt, immutable, name, place, prune, rate, schedule, services, ...own}) => {
    const backup = backupOf(
      {...inherited, ...(own.repository !== undefined && {backend: 'restic' as const}), ...own},
      reading,
    )
    const isReadable = storesFiles(backup) && !isEncrypted(backup)
    return {
      name,
      prune: prune !== false && immutable !== true,
      ...defined({schedule, location: place}),
      ...((own.retention ?? own.retention_days) !== undefined && {hasOwnRetention: true as const}),
      ...(enabled === false && {isPaused: true as const}),
      ...(immutable === true && {isImmutable: true as const}),
      ...(hasEncryptedSource && isReadable && encrypt !== false && {lacksEncryption: true as const}),
      ...(services !== undefined && {services: [services].flat()}),
      ...(rate !== undefined && {bytesPerSecond: parseSize(rate).unwrapOr(0)}),
      backup,
    }
  })
  const synced = syncJobs(raw).map(({name, place, schedule, target}): DestinationSettings => ({
    name,
    schedule,
    prune: false,
    isSynced: true,
    ...defined({location: place}),
    backup: {...backupOf({}, reading), server: target},
  }))
  return [...copied, ...synced]
}

function syncJobs({proxmox_backup_server: source}: RawBackup) {
  const jobs = source?.enabled === false ? [] : (source?.sync_jobs ?? [])
  return jobs.map(({name, place, schedule = 'daily', target_datastore: datastore, target_server: server}, at) => {
    const isFirst = jobs.findIndex((other) => other.target_datastore === datastore) === at
    return {
      name: name ?? (isFirst ? datastore : `${datastore}-${at + 1}`),
      place,
      schedule,
      target: {server, datastore},
    }
  })
}

const RESTIC_KEYS = /^(?:repository|environment_file)/

/**
 * Returns the keys in the config file's `backup` section that have no effect because of other settings, each with the
 * reason.
 */
export function ineffectiveBackupKeys(raw: RawBackup = {}): (readonly [path: string, why: string])[] {
  const isRestic = backendOf(raw) === 'restic'
  const ineffective: [string, string][] = []
  for (const key of Object.keys(raw)) {
    if (key === 'fallback_storage' && raw.storage !== undefined) {
      ineffective.push([`backup.${key}`, 'backup.storage overrides it'])
    } else if (!isRestic && RESTIC_KEYS.test(key)) {
      ineffective.push([`backup.${key}`, 'this setting applies only to the restic backend'])
    } else if (key === 'retention_days' && raw.retention !== undefined) {
      ineffective.push([`backup.${key}`, 'backup.retention overrides it'])
    }
  }

  return ineffective
}

/** Warns if `backup.root` is a URL that was resolved like a relative path, such as `/home/me/sftp:nas:/backups`. */
export function urlAsFolderWarnings({repository, root = ''}: BackupSettings): string[] {
  if (repository !== undefined || !root.split('/').some((name) => REPOSITORY_URL.test(name))) return []
  return [
    `backup.root looks like a restic URL, but the backups are on this machine, in ${withoutLogin(root)}. For a server, set backup.repository and backup.repository_password_file instead`,
  ]
}
