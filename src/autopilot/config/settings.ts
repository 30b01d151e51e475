import path from 'node:path'
import {defined} from '../../domain/defined.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import {AUTOPILOT_TEST_VMIDS} from '../../domain/restore-test/test-guest.js'
import {parseConfigDuration} from '../../domain/time/duration.js'
import {resolveZone} from '../../domain/time/zone.js'
import {secretOf, withAbsoluteCaFile, type ConfigContext} from '../core/config-context.js'
import {secretCommandEnvironment} from '../core/programs/environment.js'
import {secretsOf, type Plugin} from '../core/programs/plugin.js'
import {hostOf, type RemoteHost} from '../core/programs/remote-host.js'
import type {DeclaredDatabase} from '../core/settings/database.js'
import {inDependencyOrder, type Drill} from '../core/settings/drill.js'
import {commandArguments} from '../core/settings/fields.js'
import {isChecked, type HealthCheck} from '../core/settings/health-check.js'
import type {KnownGuest} from '../core/settings/known-guest.js'
import {EVENT_GROUPS, type NotificationEvent} from '../core/settings/notification.js'
import {
  BUNDLE_DEFAULTS,
  DEPLOY_DEFAULTS,
  type AutopilotSettings,
  type BackupSettings,
  type Channel,
  type HypervisorLogin,
  type MonitoringSettings,
  type RestoreTestSettings,
  type ServiceChecks,
  type ServiceSettings,
  DEFAULT_TEST_SCHEDULE,
} from '../core/settings/settings.js'
import {isInCluster} from '../core/settings/target.js'
import type {UpdateSchedule, UpdateSettings, UpdateWaits} from '../core/settings/update.js'
import {holdsSecretHeader} from '../monitoring/checks/http-headers.js'
import {isProjectCheck} from '../monitoring/checks/probe.js'
import {isSecret, newChannel} from '../notifications/channels/kind.js'
import {CHANNEL_SECRETS, CHANNELS} from '../notifications/channels/list.js'
import {checkKindOf as kindOfCheck, insideCheck} from '../platforms/check-kinds.js'
import {esxiHostOf, esxiVmOf} from '../platforms/esxi/config.js'
import {withoutPreset} from '../platforms/files/presets.js'
import type {RawDatabase} from '../platforms/files/settings.js'
import {kindOf} from '../platforms/service-kinds.js'
import {
  backupOf,
  copyDestinationsOf,
  ineffectiveBackupKeys,
  retentionOf,
  urlAsFolderWarnings,
} from './backup-settings.js'
import {guestServices, guestOverrides, exceptMatcher, serviceFor} from './guest-services.js'
import {expandHypervisor, type LongForm} from './hypervisor.js'
import {platformOf} from './platforms.js'
import {pluginOf} from './plugins.js'
import type {
  RawAutopilot,
  RawBackup,
  RawChannel,
  RawCommon,
  RawHealthCheck,
  RawHypervisor,
  RawService,
  RawUpdate,
} from './schema.js'
import {snapshotSeriesOf} from './series.js'
import {unusedUpdateExcept, withUpdateRule} from './update-rule.js'

type RawMonitoring = NonNullable<RawCommon['monitoring']>

const DEFAULT_UPDATE_SCHEDULE = '04:30'
const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DEFAULT_TEST_VMIDS = `${AUTOPILOT_TEST_VMIDS.first}-${AUTOPILOT_TEST_VMIDS.last}`
const DEFAULT_COOLDOWN_MS = HOUR_MS
const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_UPLINK = ['1.1.1.1:443', '8.8.8.8:443', '9.9.9.9:443']

/**
 * Converts a validated config file to settings, filling in all defaults.
 * @param known the guests of the cluster, for `guests: all`
 */
export function autopilotSettings(
  {global, ...top}: RawAutopilot,
  more: readonly RawService[],
  given: ConfigContext,
  known: readonly KnownGuest[] = [],
): AutopilotSettings {
  const raw = expandHypervisor({...global, ...top})
  const reading = {...given, commandEnv: secretCommandEnvironment(given.env, raw.environment)}
  const {hypervisor, monitoring, updates} = raw
  const esxiHosts = raw.esxi_hosts?.map((host) => esxiHostOf(host, reading))
  const own = [...(raw.services ?? []), ...more].map((service) => ({
    ...withoutPreset(service),
    ...defined({esxi: esxiVmOf(service, esxiHosts ?? [])}),
  }))
  const listed = own.map((service) => ({
    name: service.name,
    type: service.type,
    ...defined({storedAs: service.stored_as}),
    ...kindOf(service).read?.(service),
  }))
  const guests = guestServices(known, listed, raw)
  const services = [
    // Pin each service in the config file to its guest's VMID, so that it still finds the right guest when another one
    // gets the same name.
    ...own.map((service) => ({...service, ...defined({vmid: guests.listed.get(service.name)?.vmid})})),
    ...guests.unlisted.map((guest) => serviceFor(guest)),
  ]
  const configured = services
    .filter((service) => service.enabled !== false)
    .map((service) => ({
      ...serviceOf(service, raw, reading),
      ...guestOverrides(service.name, guests.unlisted),
      ...defined({platform: platformOf(service, services)}),
    }))
  const rule = updates?.services === undefined ? undefined : {except: (updates.except ?? []).map(String)}
  const enabled = withUpdateRule(configured, rule, waitsOf(updates ?? {}))
  const knowsAllServices = raw.guests === undefined || known.length > 0
  const login = hypervisor === undefined ? undefined : loginOf(hypervisor, reading)
  const backup = backupOf(raw.backup ?? {}, reading)
  const snapshotSeries = (raw.snapshots ?? []).map((series) => snapshotSeriesOf(series))
  return {
    file: reading.file,
    ...defined({approved: reading.approved}),
    ...defined({
      context: hypervisor?.context,
      clusterName: hypervisor?.cluster?.name,
      login,
      esxiHosts,
      stateDir: raw.state_dir,
      logFile: raw.log_file,
      except: raw.except,
    }),
    deploy: {...DEPLOY_DEFAULTS, ...raw.deploy},
    timeZone: (raw.timezone && resolveZone(raw.timezone)) ?? reading.timeZone,
    hasTimeZone: raw.timezone !== undefined,
    environment: raw.environment ?? [],
    programMs: durationMs(raw.program_timeout, 12 * HOUR_MS),
    backup,
    hasSystemFiles: raw.backup?.system_files ?? false,
    isExportEnabled: raw.backup?.export_cluster ?? BUNDLE_DEFAULTS.isEnabled,
    copies: copyDestinationsOf(raw.backup ?? {}, reading),
    monitoring: {
      ...monitoringOf(monitoring, services, reading),
      cluster:
        hypervisor !== undefined ||
        raw.guests !== undefined ||
        snapshotSeries.length > 0 ||
        enabled.some((service) => isInCluster(service)),
    },
    restoreTests: restoreTestsOf(raw.backup?.restore_testing),
    updates: {...updateScheduleOf(updates), ...defined({rule})},
    ...defined({heartbeat: raw.heartbeat, dashboardUrl: raw.dashboard?.url.replace(/\/+$/, '')}),
    ...(raw.summary?.enabled !== false && {summarySchedule: raw.summary?.schedule ?? 'sun 18:00'}),
    cooldownMs: durationMs(monitoring?.alert_cooldown, DEFAULT_COOLDOWN_MS),
    channels: named(raw.notifications ?? []).map(([name, channel]) => channelOf(name, channel, reading)),
    ...(raw.guests !== undefined && {guests: {listed, isLeftOut: exceptMatcher(raw.except)}}),
    services: enabled,
    skipped: listed.filter((_, index) => own[index]?.enabled === false),
    ...(snapshotSeries.length > 0 && {snapshotSeries}),
    drills: drillsOf(raw.drills, services, enabled),
    warnings: [
      ...ignoredKeyWarnings(raw),
      ...services.flatMap((service) => ignoredServiceKeyWarnings(service)),
      ...enabled.flatMap((service) => untestableCheckWarnings(service)),
      ...missingFolderWarnings(backup, enabled),
      ...urlAsFolderWarnings(backup),
      ...dashboardPathWarnings(raw.dashboard?.url),
      ...(rule !== undefined && knowsAllServices ? unusedUpdateExcept(rule, services, known) : []),
    ],
  }
}

function dashboardPathWarnings(url = ''): string[] {
  const path = URL.parse(url)?.pathname.replace(/\/+$/, '')
  return path ? [`dashboard.url has the path ${path}, but paths do not work. Use a host name or port of its own`] : []
}

/** Warns if services have files to back up but neither `backup.root` nor `backup.repository` is set. */
function missingFolderWarnings({repository, root}: BackupSettings, services: readonly ServiceSettings[]): string[] {
  const names = services.filter((service) => service.backup && !isInCluster(service)).map(({name}) => name)
  if (names.length === 0 || root !== undefined || repository !== undefined) return []
  return [`${names.join(', ')} cannot be backed up without a destination folder: set backup.root, e.g. /mnt/backups`]
}

/**
 * Returns a warning for each health check in the `restore_testing` section that cannot run against a restored service.
 */
function untestableCheckWarnings(service: ServiceSettings): string[] {
  const {name, restoreTest} = service
  const warnings: string[] = []
  for (const check of restoreTest?.checks ?? []) {
    const reason = whyUntestable(service, check)
    if (reason !== undefined) {
      warnings.push(`the ${check.type} check in restore_testing of ${name} has no effect: ${reason}`)
    }
  }

  return warnings
}

function whyUntestable(service: ServiceSettings, check: HealthCheck): string | undefined {
  if (isInCluster(service)) {
    const needsNetwork = insideCheck(check) === undefined
    return needsNetwork ? 'this check needs a network, but the temporary guests of restore tests have none' : undefined
  }

  if (service.compose === undefined) {
    return 'restore tests of file backups compare file contents and run no health checks'
  }

  return isProjectCheck(check) ? undefined : 'only http and tcp checks run in a restored Compose project'
}

/** Config keys for behavior that cannot be changed, each with the value that describes it and the reason. */
export const FIXED_KEYS: readonly (readonly [path: string, why: string, followed: boolean | number])[] = [
  ['hypervisor.cluster.enabled', 'clusters are detected automatically', true],
  ['hypervisor.cluster.quorum_required', 'the autopilot never changes a cluster that has no quorum', true],
  ['hypervisor.cluster.migrate_before_update', 'guests are always migrated before their node is upgraded', true],
  ['hypervisor.cluster.max_parallel_updates', 'nodes are always upgraded one at a time', 1],
  ['hypervisor.cluster.ha_aware', 'HA guests are detected automatically', true],
  ['hypervisor.cluster.ha_manager', 'HA guests are detected automatically', true],
  [
    'backup.proxmox_backup_server.verify_ssl',
    'the certificate is always verified; for a self-signed one, set fingerprint',
    true,
  ],
]

/** Config keys that are accepted for compatibility with other tools, each with the reason why it has no effect. */
export const IGNORED_KEYS: readonly (readonly [path: string, why: string])[] = [
  ['backup.direct_storage.format', 'Proxmox VE chooses the archive format, vma for VMs and tar for containers'],
  ['backup.restore_testing.test_environment', 'restored guests are always tested without a network'],
]

function ignoredKeyWarnings(raw: LongForm): string[] {
  const {cluster, host, ...login} = raw.hypervisor ?? {}
  const isContext = host === undefined && (cluster?.nodes ?? []).length === 0
  const unusedLoginKeys = Object.keys(login).filter((key) => isContext && /^(?:username|password)/.test(key))
  return [
    ...FIXED_KEYS,
    ...IGNORED_KEYS,
    ...unusedLoginKeys.map((key) => [`hypervisor.${key}`, 'this key applies only if hypervisor.host is set'] as const),
    ...ineffectiveBackupKeys(raw.backup),
    ...(raw.guests === undefined && !raw.snapshots?.some(({guests}) => [guests].flat().includes('all'))
      ? [['except', 'this key applies only if "guests: all" is set'] as const]
      : []),
    ...(raw.updates?.services === undefined
      ? [['updates.except', 'this key applies only if updates.services is "all"'] as const]
      : []),
  ].flatMap(([path, reason, followed]) => {
    const value = path
      .split('.')
      .reduce<unknown>((part, key) => (part as Readonly<Record<string, unknown>> | undefined)?.[key], raw)
    return value === undefined || value === followed ? [] : [`${path} has no effect: ${reason}`]
  })
}

/** Maps each strategy-specific key in the config file's `update` section to the update strategies that accept it. */
const STRATEGY_KEYS: readonly (readonly [string, readonly unknown[]])[] = [
  ['command', ['script']],
  ['check', ['script', 'helper-script']],
  ['undo', ['script']],
  ['plugin', ['plugin']],
  ['options', ['plugin']],
  ['timeout', ['plugin']],
  ['backup', ['compose', 'unraid']],
  ['newer', ['compose']],
]

function ignoredServiceKeyWarnings({name, type, ...service}: RawService): string[] {
  const update = service.update as Readonly<Record<string, unknown>> | undefined
  const foreign = STRATEGY_KEYS.filter(
    ([key, strategies]) => update?.[key] !== undefined && !strategies.includes(update['strategy']),
  )
  return [
    ...foreign.map(([key]) => `update.${key} of ${name} has no effect with strategy: ${String(update?.['strategy'])}`),
    ...(service.backup === false && service.schedule !== undefined
      ? [`the schedule of ${name} has no effect with backup: false`]
      : []),
    ...(service['node'] === undefined
      ? []
      : [`the "node" key of ${name} has no effect: the autopilot detects which node a guest is on`]),
    ...(service.unit === undefined || kindOf({type}).read?.({name, unit: service.unit})?.unit !== undefined
      ? []
      : [`the unit setting of ${name} has no effect with type: ${type}`]),
  ]
}

function loginOf(
  {cluster, host, username, ...raw}: RawHypervisor,
  reading: ConfigContext,
): HypervisorLogin | undefined {
  const nodes = [...(cluster?.nodes ?? [])].sort((a, b) => (a.priority ?? 0) - (b.priority ?? 0))
  const endpoints = [...new Set([...(host === undefined ? [] : [host]), ...nodes.map((node) => node.host)])]
  return endpoints.length === 0
    ? undefined
    : {endpoints, ...defined({username, password: secretOf(raw, 'password', reading)})}
}

function monitoringOf(
  raw: RawMonitoring = {},
  services: readonly RawService[],
  reading: ConfigContext,
): Omit<MonitoringSettings, 'cluster'> {
  const timeoutMs = durationMs(raw.timeout, DEFAULT_TIMEOUT_MS)
  const enabled = services
    .filter((service) => service.enabled !== false)
    .map((service) => {
      const checks = checksOf(service, timeoutMs, reading)
      const server = platformOf(service, services)?.server
      return server === undefined ? checks : {...checks, dependsOn: [...new Set([server, ...checks.dependsOn])]}
    })
  const checked = new Set(enabled.filter((service) => isChecked(service)).map(({name}) => name))
  // Ignore dependencies on services that have no health checks, because their state is unknown.
  const unknown = new Set(services.map(({name}) => name).filter((name) => !checked.has(name)))
  return {
    services: enabled.map((service) => {
      const unchecked = service.dependsOn.filter((name) => unknown.has(name))
      const dependsOn = service.dependsOn.filter((name) => !unknown.has(name))
      return {...service, dependsOn, ...(unchecked.length > 0 && {uncheckedDependencies: unchecked})}
    }),
    intervalMs: durationMs(raw.interval, 60_000),
    failureThreshold: raw.failure_threshold ?? 3,
    successThreshold: raw.success_threshold ?? 1,
    uplink: (raw.uplink ?? DEFAULT_UPLINK).map((text) => {
      const at = text.lastIndexOf(':')
      const host = text.slice(0, at).replace(/^\[|\]$/g, '')
      return {type: 'tcp', host, port: Number(text.slice(at + 1)), timeoutMs}
    }),
    maintenance: (raw.maintenance ?? []).map(({duration, schedule, services}) => ({
      schedule,
      durationMs: durationMs(duration, 0),
      ...(services !== undefined && {services: [services].flat()}),
    })),
  }
}

function durationMs(duration: string | undefined, otherwise: number): number {
  return parseConfigDuration(duration ?? '').unwrapOr(otherwise)
}

function checksOf(raw: RawService, timeoutMs: number, reading: ConfigContext): ServiceChecks {
  const {depends_on: dependsOn = [], external_url: url, health_checks: checks, name, type} = raw
  const kind = kindOf(raw)
  const own = kind.read?.(raw) ?? {}
  const host = raw.host === undefined ? undefined : hostOf(raw.host)
  const usual =
    checks?.length === 0 ? [] : (kind.checks?.({...own, ...defined({plugin: ownPlugin(raw, reading)})}) ?? [])
  return {
    name,
    ...(isInCluster(raw) && checks?.length !== 0 && {guest: {type, ...defined({vmid: own.vmid})}}),
    checks: [
      ...usual.map((check): HealthCheck => ({...check, timeoutMs, ...defined({host})})),
      ...(checks ?? []).map((check) => checkOf(check, {host, timeoutMs, service: raw, reading})),
    ],
    dependsOn: [dependsOn].flat(),
    ...(url !== undefined && {external: {type: 'http', url, timeoutMs}}),
  }
}

function checkOf(
  {every, failure_threshold: failureThreshold, timeout, type, ...settings}: RawHealthCheck,
  defaults: {
    readonly host: RemoteHost | undefined
    readonly timeoutMs: number
    readonly service: RawService
    readonly reading: ConfigContext
  },
): HealthCheck {
  const {reading, service} = defaults
  const kind = kindOfCheck({type})
  const timeoutMs = durationMs(timeout, defaults.timeoutMs)
  const own = kind.read?.(settings, {
    name: service.name,
    hostOf: (host) => defined({host: host === undefined ? defaults.host : hostOf(host)}),
    pluginOf: (named) => pluginOf(named, reading, ownPlugin(service, reading), timeoutMs),
    secretOf: (fields, name) => secretOf(fields, name, reading),
  })
  const pace = defined({everyMs: every === undefined ? undefined : durationMs(every, 0), failureThreshold})
  return {type: kind.type, timeoutMs, ...pace, ...withAbsoluteCaFile(own ?? settings, reading)}
}

function ownPlugin(raw: RawService, reading: ConfigContext): Plugin | undefined {
  return raw['plugin'] === undefined ? undefined : pluginOf(raw as Readonly<Record<string, unknown>>, reading)
}

function databaseOf(raw: RawDatabase, reading: ConfigContext): DeclaredDatabase {
  const {database, engine, image, path, port, run_as: runAs, server, user} = raw
  const password = secretOf(raw, 'password', reading)
  const directory = path && normalizePath(path)
  return {engine, ...defined({path: directory, server, port, user, password, database, image, runAs})}
}

/**
 * Strips the trailing slash of a name without wildcards. With the slash, a backup would still try to open an excluded
 * folder, which fails for folders such as lost+found.
 */
function normalizePattern(pattern: string): string {
  return /[*?[][^/]*\/+$/.test(pattern) ? pattern : pattern.replace(/(.)\/+$/, '$1')
}

function movedPathsOf(moves: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(moves).map(([from, to]) => [normalizePath(from), normalizePath(to)]))
}

function serviceOf(
  raw: RawService,
  {backup, updates = {}}: Pick<RawAutopilot, 'backup' | 'updates'>,
  reading: ConfigContext,
): ServiceSettings {
  const {backup_paths: paths = [], exclude = [], host, name, post, pre, sqlite, type, update} = raw
  const test = raw.restore_testing
  const plugin = ownPlugin(raw, reading)
  return {
    name,
    type,
    backup: raw.backup ?? backup?.enabled ?? true,
    paths: paths.map((folder) => normalizePath(folder)),
    ...kindOf(raw).read?.(raw),
    ...defined({host: host === undefined ? undefined : hostOf(host), plugin, post, pre, sqlite}),
    ...defined({storedAs: raw.stored_as, movedPaths: raw.moved_paths && movedPathsOf(raw.moved_paths)}),
    ...defined({consistency: raw.consistency, databases: raw.databases?.map((entry) => databaseOf(entry, reading))}),
    ...defined({schedule: raw.schedule, retention: raw.retention && retentionOf(raw)}),
    ...(raw.max_age !== undefined && {maxAgeMs: durationMs(raw.max_age, 0)}),
    ...(backup?.command_timeout !== undefined && {commandMs: durationMs(backup.command_timeout, HOUR_MS)}),
    exclude: exclude.map((pattern) => normalizePattern(pattern)),
    ...defined({
      allowedLinkTargets: raw.allowed_link_targets?.map((target) => normalizePath(target)),
      volatile: raw.volatile?.map((pattern) => normalizePattern(pattern)),
      notBackedUp: raw.not_backed_up?.map((component) => component.replace(/(.)\/+$/, '$1')),
      update: update && {...waitsOf(updates), ...updateOf({host, ...update}, plugin, reading)},
    }),
    ...(test?.enabled !== false && {
      restoreTest: {
        priority: test?.priority ?? 'normal',
        ...defined({
          onHost: test?.on_host,
          checks: test?.health_checks?.map((check) =>
            checkOf(check, {host: undefined, timeoutMs: DEFAULT_TIMEOUT_MS, service: raw, reading}),
          ),
        }),
      },
    }),
  }
}

function restoreTestsOf({
  cleanup_after_test: clean = true,
  cleanup_delay_minutes: delay = 0,
  notifications,
  random_services: perRound,
  rto_target_minutes: target,
  schedule = DEFAULT_TEST_SCHEDULE,
  storage,
  vmid_range: vmids = DEFAULT_TEST_VMIDS,
  ...raw
}: NonNullable<RawBackup['restore_testing']> = {}): RestoreTestSettings {
  return {
    ...defined({
      schedule: raw.enabled === false ? undefined : schedule,
      storage,
      perRound,
      acceptedKeys: raw.accept_keys,
      onHost: raw.on_host === false ? false : undefined,
    }),
    vmids: parseVmidSpan(vmids)._unsafeUnwrap(),
    keep: !clean,
    delayMs: delay * MINUTE_MS,
    ...(target !== undefined && {targetMs: target * MINUTE_MS}),
    onSuccess: notifications?.on_success ?? false,
    onFailure: notifications?.on_failure ?? true,
    includesDuration: notifications?.include_rto_metrics ?? true,
  }
}

/**
 * Converts the config file's `drills` section (recovery rehearsals) to settings. `restore: all` selects only the
 * services that have backups enabled. A service without backups is included only if the drill names it.
 */
function drillsOf(
  drills: RawCommon['drills'] = [],
  services: readonly RawService[],
  enabled: readonly ServiceSettings[],
): Drill[] {
  const needs = services.map(({depends_on: dependsOn = [], name}) => ({name, dependsOn: [dependsOn].flat()}))
  const stored = enabled.filter(({backup}) => backup).map(({name}) => name)
  return drills.map(({name, steps = [{restore: 'all'}], target}) => ({
    name,
    ...(target !== undefined && {targetMs: durationMs(target, 0)}),
    steps: steps.map((step) => {
      if (typeof step === 'string') return step

      const named = [step.restore].flat().flatMap((selected) => (selected === 'all' ? stored : selected))
      return {
        restore: inDependencyOrder(named, needs).filter(
          (service) => stored.includes(service) || named.includes(service),
        ),
      }
    }),
  }))
}

/**
 * Normalizes a path by removing trailing slashes and `..`, because tar would otherwise restore files to a different
 * path.
 */
function normalizePath(text: string): string {
  return path.posix.resolve(text)
}

function updateScheduleOf(updates: RawAutopilot['updates'] = {}): UpdateSchedule {
  return {
    mode: updates.mode ?? 'report',
    schedule: updates.schedule ?? DEFAULT_UPDATE_SCHEDULE,
    windowMs: durationMs(updates.window, 2 * HOUR_MS),
    keepMs: durationMs(updates.keep_snapshot, 24 * HOUR_MS),
    minAgeMs: durationMs(updates.min_age, 0),
    securityMinAgeMs: durationMs(updates.security_min_age, 0),
    ...waitsOf(updates),
    checksTags: updates.check_tags ?? true,
  }
}

function minAgesOf({min_age: age, security_min_age: securityAge}: RawUpdate) {
  return {
    ...(age !== undefined && {minAgeMs: durationMs(age, 0)}),
    ...(securityAge !== undefined && {securityMinAgeMs: durationMs(securityAge, 0)}),
  }
}

function waitsOf({start_timeout: timeout, watch}: Pick<RawUpdate, 'start_timeout' | 'watch'>): UpdateWaits {
  return {
    ...(timeout !== undefined && {startTimeoutMs: durationMs(timeout, 0)}),
    ...(watch !== undefined && {watchMs: durationMs(watch, 0)}),
  }
}

function updateOf(raw: RawUpdate, own: Plugin | undefined, reading: ConfigContext): UpdateSettings {
  const {check, command = [], host, restart = false, snapshot = true, strategy, undo} = raw
  const common = {
    restart,
    snapshot,
    ...(host !== undefined && {host: hostOf(host)}),
    ...minAgesOf(raw),
    ...waitsOf(raw),
  }
  if (strategy === 'compose' || strategy === 'unraid') {
    return {...common, strategy, ...(raw.backup === false && {backup: false}), ...defined({newer: raw.newer})}
  }

  if (strategy === 'helper-script') return {...common, strategy, ...defined({check: optionalWords(check)})}
  if (strategy === 'plugin') return {...common, strategy, plugin: pluginOf(raw, reading, own)}
  return strategy === 'script'
    ? {
        ...common,
        strategy,
        command: commandArguments(command),
        ...defined({check: optionalWords(check), undo: optionalWords(undo)}),
      }
    : {...common, strategy}
}

/** Gives each notification channel a unique name by appending a number to duplicates. */
function named(channels: readonly RawChannel[]): [string, RawChannel][] {
  const seen = new Map<string, number>()
  return channels.map((channel) => {
    const name = channel.name ?? channel.type
    const count = (seen.get(name) ?? 0) + 1
    seen.set(name, count)
    return [count === 1 ? name : `${name}-${count}`, channel]
  })
}

function channelOf(
  name: string,
  {name: _, on: events = ['failure', 'summary'], type, ...settings}: RawChannel,
  reading: ConfigContext,
): Channel {
  const on = new Set([events].flat().flatMap((event) => EVENT_GROUPS[event] ?? [event as NotificationEvent]))
  // Subscribing to failed backups also subscribes the channel to backup warnings, such as suspected data loss.
  if (on.has('backup_failed')) on.add('backup_notice')

  const kind = CHANNELS.find((candidate) => candidate.type === type)!
  const secrets = Object.entries(kind.settings).flatMap(([key, setting]) => {
    const read = isSecret(setting) ? secretOf(settings, key, reading) : undefined
    return read === undefined ? [] : [[key, read] as const]
  })
  const plugin = 'plugin' in settings ? pluginOf(settings, reading, undefined, MINUTE_MS) : undefined
  return newChannel(
    kind,
    {name, on, ...defined({plugin})},
    withAbsoluteCaFile(settings, reading),
    Object.fromEntries(secrets),
  )
}

function optionalWords(command: string[] | string | undefined): string[] | undefined {
  return command === undefined ? undefined : [...commandArguments(command)]
}

/**
 * True if the config file contains a plain-text secret, so that other users must not be able to read it. Channel URLs
 * count as secrets, because they often contain a token.
 */
export function holdsPlainSecret(value: unknown, inChannel = false): boolean {
  if (Array.isArray(value)) return value.some((item) => holdsPlainSecret(item, inChannel))
  if (typeof value !== 'object' || value === null) return false
  return Object.entries(value).some(
    ([key, inner]) =>
      (typeof inner === 'string' && (inChannel ? CHANNEL_SECRETS.includes(key) : /password$/.test(key))) ||
      (key === 'headers' && holdsSecretHeader(inner)) ||
      (key === 'options' ? secretsOf(inner).length > 0 : holdsPlainSecret(inner, key === 'notifications')),
  )
}
