import {Document, isCollection, visit} from 'yaml'
import {defined} from '../../../../domain/defined.js'
import {formatSize} from '../../../../domain/text/size.js'
import {formatDuration} from '../../../../domain/time/duration.js'
import {hostSetting} from '../../../core/programs/remote-host.js'
import type {Drill} from '../../../core/settings/drill.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {withoutLogin} from '../../../core/settings/location.js'
import {EVENT_GROUPS, type NotificationEvent} from '../../../core/settings/notification.js'
import type {
  AutopilotSettings,
  BackupSettings,
  Channel,
  DestinationSettings,
  HypervisorLogin,
  MonitoringSettings,
  RestoreTestSettings,
  ServiceChecks,
  ServiceSettings,
} from '../../../core/settings/settings.js'
import {
  startTimeoutOf,
  watchTimeOf,
  type UpdateSchedule,
  type UpdateSettings,
  type UpdateWaits,
} from '../../../core/settings/update.js'
import {checkKindOf} from '../../../platforms/check-kinds.js'
import type {EsxiHost, EsxiVmSettings} from '../../../platforms/esxi/settings.js'

const MINUTE_MS = 60_000
const HIDDEN = '(hidden)'

/** Replaces a secret with a placeholder, so that the page shows only whether the secret is set. */
const hidden = (secret: unknown): string | undefined => (secret === undefined ? undefined : HIDDEN)
const time = (ms: number): string => formatDuration(ms / 1000)

/** Returns the settings as YAML. Unset settings are omitted. */
export function configurationText(settings: AutopilotSettings): string {
  const document = new Document(configurationOf(settings), {aliasDuplicateObjects: false, keepUndefined: false})
  visit(document, {
    Pair: (_, {value}) => (isCollection(value) && value.items.length === 0 ? visit.REMOVE : undefined),
    Seq(_, node) {
      node.flow = !node.items.some((item) => isCollection(item))
    },
  })
  return document.toString({lineWidth: 100, flowCollectionPadding: false})
}

/**
 * Causes a compile error if the configuration page does not handle every setting. This forces developers to show or
 * hide each new setting explicitly, so that no secret is shown by accident.
 */
function assertComplete(_rest: Readonly<Record<string, never>>): void {}

/**
 * Converts the settings to the structure of the config file. Omits secrets, notification URLs and command arguments.
 */
function configurationOf(settings: AutopilotSettings): object {
  const {backup, channels, context, cooldownMs, copies, dashboardUrl, drills, environment, ...more} = settings
  const {except, guests, heartbeat, login, monitoring, programMs, restoreTests, services, ...others} = more
  // The YAML omits the file name and the warnings, because the configuration page shows them separately.
  const {file: _file, skipped, stateDir, timeZone, updates, warnings: _warnings, ...exports} = others
  const {
    ambiguous: _ambiguous,
    approved: _approved,
    clusterExport: _service,
    clusterName,
    deploy,
    esxiHosts,
    hasSystemFiles,
    hasTimeZone: _hasTimeZone,
    isExportEnabled,
    logFile,
    omits: _omits,
    snapshot: _snapshot,
    snapshotSeries,
    summarySchedule,
    ...rest
  } = exports
  assertComplete(rest)
  const connection = login === undefined ? {context: context ?? 'current'} : loginOf(login)
  const checks = new Map(monitoring.services.map((service) => [service.name, service]))
  return {
    hypervisor: {...connection, cluster: clusterName && {name: clusterName}},
    esxi_hosts: esxiHosts?.map((host) => esxiHostOf(host)),
    timezone: timeZone,
    environment,
    program_timeout: time(programMs),
    state_dir: stateDir,
    log_file: logFile,
    backup: {
      ...storageOf(backup),
      export_cluster: monitoring.cluster ? isExportEnabled : undefined,
      system_files: hasSystemFiles,
      copies: copies.map((copy) => copyOf(copy)),
      restore_testing: restoreTestsOf(restoreTests),
    },
    monitoring: {...monitoringOf(monitoring), alert_cooldown: time(cooldownMs)},
    // Hide the path of the heartbeat URL, because the path is a secret token.
    heartbeat: heartbeat && `${URL.parse(heartbeat)?.origin ?? ''}/${HIDDEN}`,
    dashboard: dashboardUrl && {url: withoutLogin(dashboardUrl)},
    deploy,
    updates: updatesOf(updates),
    summary: {enabled: summarySchedule !== undefined, schedule: summarySchedule},
    notifications: channels.map((channel) => channelOf(channel)),
    guests: guests && 'all',
    except,
    services: [
      ...services.map((service) => serviceOf(service, checks.get(service.name))),
      ...skipped.map(({name, type, vmid}) => ({name, type, vmid, enabled: false})),
    ],
    snapshots: snapshotSeries,
    drills: drills.map((drill) => drillOf(drill)),
  }
}

function loginOf({endpoints, password, username, ...rest}: HypervisorLogin): object {
  assertComplete(rest)
  return {host: endpoints.map((endpoint) => withoutLogin(endpoint)).join(', '), username, password: hidden(password)}
}

function esxiHostOf({address, fingerprint, name, password, user, ...rest}: EsxiHost): object {
  assertComplete(rest)
  return {name, address, user, password: hidden(password), fingerprint}
}

function esxiVmOf({backupMode, host, restoreDatastore, uuid, vm, ...rest}: EsxiVmSettings): object {
  assertComplete(rest)
  return {esxi_host: host.name, vm, uuid, backup_mode: backupMode, restore_datastore: restoreDatastore}
}

function storageOf(backup: BackupSettings): object {
  const {backend, compression, compressionLevel, nodePaths, path, repository, repositoryPassword, ...more} = backup
  const {
    fallbackCompression: _fallback,
    fallbackStorage,
    isShared,
    location,
    maxAgeMs,
    readBack,
    repositoryPasswordSource: _source,
    retention,
    root,
    schedule,
    server,
    serverLogin,
    storage,
    variables,
    workFolder,
    ...rest
  } = more
  assertComplete(rest)
  const isDirect = path !== undefined || Object.keys(nodePaths).length > 0
  return {
    schedule,
    storage,
    fallback_storage: fallbackStorage,
    root,
    ...defined({place: location}),
    work_folder: workFolder,
    backend,
    // The address of a remote repository can contain credentials anywhere, so only its protocol is shown.
    repository: repository?.replace(/:.*/s, `:${HIDDEN}`),
    repository_password: hidden(repositoryPassword),
    environment_file: hidden(variables),
    compression,
    compression_level: compressionLevel,
    max_age: maxAgeMs && time(maxAgeMs),
    read_back:
      readBack && ('share' in readBack ? `${Number((readBack.share * 100).toFixed(4))}%` : formatSize(readBack.bytes)),
    proxmox_backup_server: server && {...server, ...serverLogin, password: hidden(serverLogin?.password)},
    direct_storage: isDirect ? {path, shared: isShared, node_paths: nodePaths} : undefined,
    retention: retentionOf(retention),
  }
}

function retentionOf(retention: BackupSettings['retention']): object {
  return Object.fromEntries(Object.entries(retention).map(([unit, count]) => [`keep_${unit}`, count]))
}

function copyOf(copy: DestinationSettings): object {
  const {
    backup,
    bytesPerSecond,
    hasOwnRetention: _hasOwnRetention,
    isImmutable: immutable,
    isPrimary: _isPrimary,
    isSynced,
    lacksEncryption: _lacksEncryption,
    location,
    name,
    prune,
    isPaused,
    schedule,
    services,
    ...rest
  } = copy
  assertComplete(rest)
  const rate = bytesPerSecond && formatSize(bytesPerSecond)
  const enabled = isPaused ? false : undefined
  return {
    name,
    enabled,
    services,
    ...storageOf(backup),
    schedule,
    rate,
    prune,
    immutable,
    place: location,
    sync_job: isSynced,
  }
}

function restoreTestsOf(tests: RestoreTestSettings): object {
  const {
    acceptedKeys,
    delayMs,
    includesDuration,
    keep,
    onFailure,
    onHost,
    onSuccess,
    perRound,
    schedule,
    storage,
    targetMs,
    vmids,
    ...rest
  } = tests
  assertComplete(rest)
  return {
    schedule,
    on_host: onHost,
    random_services: perRound,
    vmid_range: `${vmids.first}-${vmids.last}`,
    storage,
    accept_keys: acceptedKeys,
    rto_target_minutes: targetMs && targetMs / MINUTE_MS,
    cleanup_after_test: !keep,
    cleanup_delay_minutes: delayMs / MINUTE_MS,
    notifications: {on_success: onSuccess, on_failure: onFailure, include_rto_metrics: includesDuration},
  }
}

function monitoringOf(monitoring: MonitoringSettings): object {
  // Leave two fields out of the displayed monitoring settings: `cluster` cannot be set in the config file, and
  // `services` is shown elsewhere on the page.
  const {cluster: _cluster, services: _services, ...shown} = monitoring
  const {failureThreshold, intervalMs, maintenance, successThreshold, uplink, ...rest} = shown
  assertComplete(rest)
  return {
    interval: time(intervalMs),
    failure_threshold: failureThreshold,
    success_threshold: successThreshold,
    uplink: uplink.map((check) => targetOf(check)),
    maintenance: maintenance.map(({durationMs, ...window}) => ({...window, duration: time(durationMs)})),
  }
}

function updatesOf(updates: UpdateSchedule): object {
  const {
    checksTags = true,
    keepMs,
    minAgeMs,
    mode,
    rule,
    schedule,
    securityMinAgeMs,
    startTimeoutMs: _timeout,
    watchMs: _watch,
    windowMs,
    ...rest
  } = updates
  assertComplete(rest)
  return {
    ...(rule && {services: 'all', except: rule.except}),
    mode,
    schedule,
    window: time(windowMs),
    keep_snapshot: time(keepMs),
    check_tags: checksTags,
    ...minAgesOf(minAgeMs, securityMinAgeMs),
    ...waitsOf(updates),
  }
}

function waitsOf(update: UpdateWaits): object {
  return {start_timeout: time(startTimeoutOf({update})), watch: time(watchTimeOf({update}))}
}

function minAgesOf(minAgeMs: number | undefined, securityMinAgeMs: number | undefined): object {
  return {
    min_age: minAgeMs === undefined ? undefined : time(minAgeMs),
    security_min_age: securityMinAgeMs === undefined ? undefined : time(securityMinAgeMs),
  }
}

function channelOf({name, on, plugin, type}: Channel): object {
  return {name, type, plugin: plugin?.name, on: groupOf(on) ?? eventList(on)}
}

function drillOf({name, steps, targetMs, ...rest}: Drill): object {
  assertComplete(rest)
  return {name, target: targetMs && time(targetMs), steps}
}

/**
 * Returns the name of the event group (`failure`, `success` or `all`) that consists of exactly the given notification
 * events.
 */
function groupOf(events: ReadonlySet<NotificationEvent>): string | undefined {
  return Object.keys(EVENT_GROUPS).find((name) => {
    const group = EVENT_GROUPS[name] ?? []
    return group.length === events.size && group.every((event) => events.has(event))
  })
}

/**
 * Lists the events that a notification channel subscribes to. The default selection is abbreviated to `failure` and
 * `summary`, instead of listing 18 events.
 */
function eventList(events: ReadonlySet<NotificationEvent>): string[] {
  const others = [...events].filter((event) => event !== 'summary')
  return groupOf(new Set(others)) === 'failure' ? ['failure', 'summary'] : [...events]
}

function serviceOf(service: ServiceSettings, health: ServiceChecks | undefined): object {
  const {backup, commandMs, compose, domain, exclude, host, name, paths, plugin, post, pre, volatile, ...more} = service
  // Do not show `guestName` and `isGone` as settings, because they come from the cluster and not from the config file.
  const {
    allowedLinkTargets,
    autoPause,
    ignoredContainers,
    consistency,
    databases,
    esxi,
    excludedMounts,
    platform: _platform,
    guestName: _name,
    isGone: _isGone,
    isRemoved: _isRemoved,
    container,
    guest,
    maxAgeMs,
    movedPaths,
    notBackedUp,
    project,
    primary: _primary,
    restorePaths,
    restoreTest,
    retention,
    runsOn,
    schedule,
    sqlite,
    storage,
    storedAs,
    type,
    unit,
    update,
    vmid,
    whyNotUpdated: _whyNotUpdated,
    ...rest
  } = more
  assertComplete(rest)
  return {
    name,
    stored_as: storedAs,
    type,
    vmid,
    backup,
    schedule,
    retention: retention && retentionOf(retention),
    storage,
    max_age: maxAgeMs && time(maxAgeMs),
    host: host && hostSetting(host),
    compose,
    project,
    container,
    domain,
    ...(esxi && esxiVmOf(esxi)),
    guest,
    runs_on: runsOn,
    unit,
    plugin: plugin?.name,
    backup_paths: restorePaths ?? paths,
    moved_paths: movedPaths,
    exclude,
    exclude_mounts: excludedMounts,
    allowed_link_targets: allowedLinkTargets,
    volatile,
    not_backed_up: notBackedUp,
    sqlite,
    databases: databases?.map(({engine, path, server}) => ({engine, path, server})),
    consistency,
    auto_pause: autoPause,
    ignore: ignoredContainers,
    pre: hidden(pre),
    post: hidden(post),
    command_timeout: commandMs && time(commandMs),
    depends_on: health?.dependsOn,
    update: update && updateOf(update),
    health_checks: health?.checks.map((check) => checkOf(check)),
    external_url: health?.external && targetOf(health.external),
    restore_testing:
      restoreTest === undefined
        ? {enabled: false}
        : {
            priority: restoreTest.priority,
            on_host: restoreTest.onHost,
            health_checks: restoreTest.checks?.map((check) => checkOf(check)),
          },
  }
}

function updateOf(update: UpdateSettings): object | undefined {
  if (update.isByRule) return undefined

  const {backup, host, minAgeMs, restart, securityMinAgeMs, snapshot, strategy} = update
  return {
    strategy,
    ...(strategy === 'script' && {command: update.command[0], check: update.check?.[0], undo: update.undo?.[0]}),
    ...(strategy === 'helper-script' && {check: update.check?.[0]}),
    ...(strategy === 'plugin' && {plugin: update.plugin.name}),
    ...(strategy === 'compose' && {newer: update.newer}),
    host: host && hostSetting(host),
    snapshot,
    restart,
    backup,
    ...minAgesOf(minAgeMs, securityMinAgeMs),
    ...waitsOf(update),
  }
}

const targetOf = (check: HealthCheck): string | undefined => checkKindOf(check).targetOf(check)

const checkOf = (check: HealthCheck): object => ({
  type: check.type,
  target: targetOf(check),
  timeout: time(check.timeoutMs),
  every: check.everyMs === undefined ? undefined : time(check.everyMs),
  failure_threshold: check.failureThreshold,
})
