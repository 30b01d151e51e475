import * as z from 'zod/mini'
import type {$ZodType} from 'zod/v4/core'

import {described, optional, titled} from '../../domain/described.js'
import {EVENT_GROUPS, EVENT_NAMES} from '../settings/notification.js'
import {COMPRESSIONS} from '../settings/settings.js'
import {
  count,
  duration,
  path,
  pluginKeys,
  ownPlugin,
  port,
  secretKeys,
  sshAddress,
  text,
  webAddress,
  words,
} from '../settings/fields.js'
import {CHECKS} from '../checks/list.js'
import {isSecret, type ChannelKind} from '../channels/kind.js'
import {CHANNELS} from '../channels/list.js'
import {SERVICES} from '../services/list.js'
import {fileSettings} from '../services/paths.js'
import {PRESET_NAMES} from '../services/presets.js'
import {parseExcept} from '../settings/known-guest.js'
import {PRIORITIES} from '../settings/test-choice.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import {parseSize} from '../../domain/text/size.js'
import {PACKAGE_MANAGERS} from '../settings/update.js'
import {KEEP_RULES} from '../../domain/backup/retention.js'
import {isSchedule} from '../../domain/time/schedule.js'
import {isTimeZone} from '../../domain/time/zone.js'

/** The schema of the autopilot file. Rules that involve several keys are in `checks.ts`. */

const schedule = titled('schedule', z.string().check(z.refine(isSchedule)))
const identifier = z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/))
const uniqueName = (noun: string) =>
  described(identifier, `Unique name of the ${noun}. Use letters, digits, dots, dashes and underscores.`)

/** A key that is accepted so that config files of other tools load. `settings-of.ts` warns about it. */
const ignored = <T extends z.ZodMiniType>(schema: T, reason: string) => optional(schema, `Has no effect. ${reason}`)

const clusterNode = z.strictObject({
  host: described(text, 'Host name or IP address of the node.'),
  priority: optional(z.int(), 'The autopilot tries nodes with a lower number first.', 0),
})

const cluster = z.strictObject({
  enabled: ignored(z.boolean(), 'The autopilot detects a cluster automatically.'),
  name: ignored(text, 'The autopilot reads the name from the cluster.'),
  nodes: optional(z.array(clusterNode), 'More nodes to connect to when `hypervisor.host` is unreachable.'),
  quorum_required: ignored(z.boolean(), 'The autopilot never changes a cluster that has no quorum.'),
  migrate_before_update: ignored(z.boolean(), 'A node upgrade always migrates the guests first.'),
  max_parallel_updates: ignored(count, 'The autopilot upgrades one node at a time.'),
  ha_aware: ignored(z.boolean(), 'The autopilot detects HA guests automatically.'),
  ha_manager: ignored(z.boolean(), 'The autopilot detects HA guests automatically.'),
})

const hypervisor = z.strictObject({
  type: optional(z.literal('proxmox'), 'Hypervisor type. Only Proxmox VE is supported here.', 'proxmox'),
  context: optional(
    text,
    'Name of the context in `config.yaml` that points to the cluster. Default: the current context.',
  ),
  host: optional(
    text,
    'Host name or IP address of a node, as an alternative to `context`. Run `homelab auth login` for this address once to trust its certificate.',
  ),
  username: optional(text, 'Proxmox user for `host`, such as `root@pam`. Default: the saved login for that address.'),
  ...secretKeys('password', 'Password for `username`.'),
  cluster: optional(cluster, 'Addresses of additional cluster nodes.'),
})

const PERIODS = {hourly: 'hours', daily: 'days', weekly: 'weeks', monthly: 'months', yearly: 'years'}

const retention = z.strictObject(
  Object.fromEntries(
    KEEP_RULES.map((rule) => {
      const description =
        rule === 'last'
          ? 'Number of most recent backups to keep.'
          : `Number of ${PERIODS[rule]} for which to keep one backup each.`
      return [`keep_${rule}`, optional(z.int().check(z.minimum(0)), description)]
    }),
  ) as Record<`keep_${(typeof KEEP_RULES)[number]}`, z.ZodMiniOptional<z.ZodMiniInt>>,
)

const restoreTestAlerts = z.strictObject({
  on_success: optional(
    z.boolean(),
    'Send the event `restore_test_success` after every restore test that passes.',
    false,
  ),
  on_failure: optional(z.boolean(), 'Send the event `restore_test_failed` when a restore test fails.', true),
  include_rto_metrics: ignored(z.boolean(), 'Notifications always include the restore time.'),
})

const restoreTesting = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to pause scheduled restore tests.', true),
  schedule: optional(
    schedule,
    'Schedule on which the daemon runs restore tests. Without a schedule, restore tests run only when you start them.',
  ),
  random_services: optional(count, 'Number of services to test in each run. Services take turns.', 3),
  vmid_range: optional(
    z.string().check(z.refine((text) => parseVmidSpan(text).isOk())),
    'Range of VMIDs for the temporary guests that restore tests create.',
    '99000-99099',
  ),
  storage: optional(text, 'Proxmox storage for the disks of test guests. Default: the storage of the original guest.'),
  rto_target_minutes: optional(
    z.number().check(z.minimum(1)),
    'Recovery time objective in minutes. A restore test fails if the restore takes longer.',
  ),
  cleanup_after_test: optional(
    z.boolean(),
    'Delete each test guest after its test. Set to `false` to keep test guests until the next run.',
    true,
  ),
  cleanup_delay_minutes: optional(
    z.number().check(z.minimum(0)),
    'Minutes to wait before deleting a test guest, so that you can inspect the guest.',
    0,
  ),
  test_environment: ignored(z.looseObject({}), 'Test guests always run without a network.'),
  notifications: optional(restoreTestAlerts, 'Notifications about the results of restore tests.'),
})

const backend = z.enum(['files', 'restic'])
const compressionAlgorithm = z.enum(COMPRESSIONS)
const compressionLevel = z.int().check(z.minimum(1), z.maximum(19))
const BACKEND =
  'Storage format for file backups: `files` writes one tar archive per backup, and `restic` deduplicates and encrypts.'

/** Keys that the main destination and the destinations for copies have in common. */
const destinationKeys = {
  storage: optional(text, 'Proxmox storage for backups of VMs and containers.'),
  root: optional(path, 'Folder on this machine in which to store backups.'),
  repository: optional(
    text,
    'Path or URL of a restic repository, such as `s3:https://s3.example.org/bucket`. Default: the folder `restic` inside `root`.',
  ),
  ...secretKeys('repository_password', 'Password of the restic repository.'),
  environment_file: optional(
    text,
    'File with environment variables for restic, such as `AWS_ACCESS_KEY_ID`. Write one `NAME=value` per line.',
  ),
  retention: optional(
    retention,
    'Number of old backups to keep. If you set `retention`, only the rules that you list apply.',
    {keep_last: 3, keep_daily: 14, keep_weekly: 8, keep_monthly: 6},
  ),
  retention_days: optional(
    count,
    'Shorthand for `retention` that keeps the last 3 backups and this number of daily backups.',
  ),
}

const copy = z.strictObject({
  name: uniqueName('destination'),
  services: optional(words, 'Services whose backups are copied to this destination. Default: all services.'),
  schedule: optional(
    schedule,
    'Schedule on which the daemon copies backups to this destination. Default: after each backup.',
  ),
  ...destinationKeys,
  backend: optional(backend, `${BACKEND} Default: \`restic\` if \`repository\` is set, otherwise \`backup.backend\`.`),
  compression: optional(
    z.boolean(),
    'Set to `false` to turn off compression for this destination. Default: `backup.compression`.',
  ),
  compression_algorithm: optional(
    compressionAlgorithm,
    'Compression algorithm for this destination. Default: `backup.compression_algorithm`.',
  ),
  compression_level: optional(
    compressionLevel,
    'Compression level for this destination. Default: `backup.compression_level`.',
  ),
  rate: optional(
    titled('size', z.string().check(z.refine((value) => parseSize(value).unwrapOr(0) > 0))),
    'Bandwidth limit per second, such as `5MiB`. Default: no limit.',
  ),
  prune: optional(
    z.boolean(),
    'Delete copies that the retention rules no longer keep. Set to `false` for append-only storage.',
    true,
  ),
  place: optional(
    text,
    'Physical location of the destination, such as `home`, `office` or a node name. `homelab autopilot status --lost` uses the location to show which backups survive a disaster. Default: derived from the address of the destination.',
  ),
})

const destination = z.strictObject({
  name: optional(identifier, 'Unique name of the destination. Default: the value of `type`.'),
  type: described(z.enum(['local', 'nfs', 'cloud']), 'Kind of destination. The value only serves as the default name.'),
  path: optional(path, 'Folder on this machine in which to store the copies.'),
  ...z.omit(copy, {name: true, root: true}).shape,
})

const syncJob = z.looseObject({
  name: optional(identifier, 'Unique name of the destination. Default: the value of `target_datastore`.'),
  target_server: described(text, 'Host name of the Proxmox Backup Server that pulls the backups.'),
  target_datastore: described(identifier, 'Datastore on the target server.'),
  schedule: optional(schedule, 'Schedule on which the target server pulls the backups.', 'daily'),
  place: copy.shape.place,
})

const FROM_STORAGE = 'The autopilot uses the settings of the Proxmox storage.'

const backupServer = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to ignore the `proxmox_backup_server` section.', true),
  server: described(
    text,
    'Host name of the Proxmox Backup Server. The cluster must already have a storage for this server and datastore.',
  ),
  datastore: described(text, 'Datastore on the Proxmox Backup Server.'),
  sync_jobs: optional(
    z.array(syncJob),
    'Other Proxmox Backup Servers that pull backups from this server. `homelab autopilot validate` prints the commands that set up each sync job.',
  ),
  port: ignored(port, FROM_STORAGE),
  username: ignored(text, FROM_STORAGE),
  password: ignored(text, FROM_STORAGE),
  password_command: ignored(words, FROM_STORAGE),
  password_file: ignored(text, FROM_STORAGE),
  password_env: ignored(text, FROM_STORAGE),
  fingerprint: ignored(text, FROM_STORAGE),
  verify_ssl: ignored(z.boolean(), FROM_STORAGE),
})

const directStorage = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to ignore the `direct_storage` section.', true),
  path: optional(path, 'Path of the Proxmox storage on the nodes, such as `/mnt/pve/nas`.'),
  format: ignored(z.enum(['vma', 'tar']), 'Proxmox VE chooses the archive format.'),
  shared: ignored(z.boolean(), FROM_STORAGE),
  node_paths: optional(
    z.record(z.string(), path),
    'Storage path for individual nodes, by node name. An entry overrides `path` for the guests on that node.',
  ),
})

const backup = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to back up only the services that have `backup: true`.', true),
  schedule: optional(
    schedule,
    'Schedule on which the daemon runs backups. A backup counts as stale after two intervals.',
    '03:30',
  ),
  ...destinationKeys,
  backend: optional(backend, `${BACKEND} Default: \`restic\` if \`repository\` is set, otherwise \`files\`.`),
  compression: optional(z.boolean(), 'Set to `false` to store backups uncompressed.', true),
  compression_algorithm: optional(
    compressionAlgorithm,
    'Compression algorithm for archives. Default: `zstd`, or `gzip` if zstd is not installed.',
  ),
  compression_level: optional(
    compressionLevel,
    'Compression level for archives of files. Higher levels are slower and produce smaller archives. Default: 3 for zstd, 6 for gzip, 1 for lz4.',
  ),
  command_timeout: optional(duration, 'Time limit for each `pre` and `post` hook.', '1h'),
  copies: optional(z.array(copy), 'Additional destinations that receive a copy of each new backup.'),
  destinations: optional(z.array(destination), 'Alternative syntax for `copies`. Prefer `copies` in new config files.'),
  proxmox_backup_server: optional(
    backupServer,
    'Proxmox Backup Server for backups of VMs and containers. Overrides `direct_storage` and `storage`.',
  ),
  direct_storage: optional(
    directStorage,
    'Selects the Proxmox storage for backups of VMs and containers by its path. Overrides `storage`.',
  ),
  restore_testing: optional(restoreTesting, 'Settings for restore tests.'),
})

const maintenanceWindow = z.strictObject({
  schedule: described(schedule, 'Start of the maintenance window, such as `sun 03:00`.'),
  duration: described(duration, 'Length of the maintenance window.'),
  services: optional(words, 'Services that the maintenance window covers. Default: everything that is monitored.'),
})

const monitoring = z.strictObject({
  interval: optional(duration, 'Time between two rounds of health checks in the daemon.', '1m'),
  failure_threshold: optional(count, 'Number of consecutive failed checks after which a service counts as down.', 3),
  success_threshold: optional(
    count,
    'Number of consecutive successful checks after which a service counts as up again.',
    1,
  ),
  timeout: optional(duration, 'Time limit for one health check.', '10s'),
  uplink: optional(
    z.array(z.string().check(z.regex(/^(?:\[[\da-fA-F:]+\]|[^\s/@:-][^\s/@:]*):\d+$/))),
    'Public servers, as `host:port`, for testing the internet connection. The connection counts as down if all of these servers are unreachable.',
    ['1.1.1.1:443', '8.8.8.8:443', '9.9.9.9:443'],
  ),
  maintenance: optional(z.array(maintenanceWindow), 'Maintenance windows during which failed checks send no alerts.'),
  alert_cooldown: optional(
    duration,
    'Period for limiting repeated alerts. A service that goes down three times within this period is reported as unstable. The first reminder of an outage follows after four periods.',
    '1h',
  ),
})

const event = titled('event', z.enum([...Object.keys(EVENT_GROUPS), ...EVENT_NAMES]))
const channelBase = {
  name: optional(text, 'Name of the notification channel. Default: the value of `type`.'),
  on: optional(z.union([event, z.array(event)]), 'Events or event groups to send through this channel.', 'failure'),
}

/** Returns the keys that a kind of channel has in the file. */
const channelKeys = ({description, settings, type}: ChannelKind): z.core.$ZodShape => ({
  ...channelBase,
  type: described(z.literal(type), description),
  ...Object.entries(settings).reduce(
    (keys, [name, setting]) => ({
      ...keys,
      ...(isSecret(setting) ? secretKeys(name, setting.secret) : {[name]: setting}),
    }),
    {},
  ),
})

const channel = z.discriminatedUnion(
  'type',
  CHANNELS.map((kind) => z.strictObject(channelKeys(kind))) as unknown as [z.ZodMiniObject],
) as unknown as z.ZodMiniType<RawChannel>

const checkTimeout = optional(
  duration,
  'Time limit for this check. Default: `monitoring.timeout`, or 10s in a restore test.',
)

const healthCheck = z.discriminatedUnion(
  'type',
  CHECKS.flatMap(({description, otherTypes = [], settings, type}) =>
    settings === undefined
      ? []
      : [type, ...otherTypes].map((name) =>
          z.strictObject({
            timeout: checkTimeout,
            type: described(z.literal(name), name === type ? description : `Alias for the check type \`${type}\`.`),
            ...settings,
          }),
        ),
  ) as unknown as [z.ZodMiniObject],
) as unknown as z.ZodMiniType<RawHealthCheck>

const serviceRestoreTesting = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to exclude the service from restore tests.', true),
  priority: optional(
    z.enum(PRIORITIES),
    'A service with `high` priority is tested twice as often as the others. A service with `low` priority gets its first test last.',
    'normal',
  ),
  health_checks: optional(
    z.array(healthCheck),
    'Health checks to run inside the restored guest or Compose project. Default: the `http` and `tcp` checks of the service.',
  ),
})

const update = z.strictObject({
  strategy: described(
    z.enum([...PACKAGE_MANAGERS, 'compose', 'script', 'plugin']),
    'Update method. `apt`, `dnf` and `apk` upgrade packages, `compose` pulls new images, `script` runs `command`, and `plugin` calls a plugin.',
  ),
  command: optional(words, 'Command that installs the update. Required for the `script` strategy.'),
  check: optional(words, 'Command that prints one line per available update. Only for the `script` strategy.'),
  undo: optional(
    words,
    'Command that rolls back the update on a host without snapshots. Only for the `script` strategy.',
  ),
  plugin: ownPlugin,
  ...pluginKeys,
  host: optional(
    sshAddress,
    'Host on which the update runs over SSH. Required for `libvirt` services unless a plugin updates them. Default: the guest itself, or the `host` of the service.',
  ),
  snapshot: optional(
    z.boolean(),
    'Take a snapshot of the guest before the update. Without a snapshot, a failed update cannot be rolled back.',
    true,
  ),
  restart: optional(z.boolean(), 'Reboot the guest if the installed updates require a reboot.', false),
})

const updates = z.strictObject({
  mode: optional(
    z.enum(['report', 'apply']),
    'With `report`, the daemon only notifies you of available updates. With `apply`, the daemon installs the updates.',
    'report',
  ),
  schedule: optional(schedule, 'Schedule on which the daemon checks for updates or installs them.', '04:30'),
  window: optional(
    duration,
    'Maximum delay for a scheduled update. If the daemon was offline for longer, the update waits for the next scheduled time.',
    '2h',
  ),
  keep_snapshot: optional(
    duration,
    'Time to keep the snapshot after a successful update. `homelab autopilot rollback` needs this snapshot.',
    '24h',
  ),
})

const commonService = {
  name: uniqueName('service'),
  type: described(
    z.enum([...SERVICES.map(({type}) => type), ...PRESET_NAMES]),
    'Service type. The type determines what is backed up and which additional keys are allowed.',
  ),
  enabled: optional(
    z.boolean(),
    'Set to `false` to exclude the service from backups, health checks and updates.',
    true,
  ),
  backup: optional(z.boolean(), 'Set to `false` to exclude the service from backups. Default: `backup.enabled`.'),
  ...fileSettings,
  unit: optional(
    text,
    'Name of the systemd unit to check, start and stop. Only for the service type `systemd`. Default: the name of the service.',
  ),
  health_checks: optional(
    z.array(healthCheck),
    'Health checks for the service. An empty list also turns off the check that a guest is running. Default: the built-in check of the service type.',
  ),
  update: optional(update, 'Update settings for the service. The autopilot only updates services that have this key.'),
  depends_on: optional(
    words,
    'Services that this service needs. When a dependency is down, the autopilot alerts only about the dependency.',
  ),
  external_url: optional(
    webAddress,
    'Public URL of the service. The autopilot checks this URL separately from the other health checks.',
  ),
  restore_testing: optional(serviceRestoreTesting, 'Restore test settings for the service.'),
}
const service = z.strictObject(
  SERVICES.reduce<z.core.$ZodShape>((keys, {settings}) => ({...keys, ...settings}), commonService),
) as unknown as z.ZodMiniType<RawService>

const restoreStep = z.strictObject({
  restore: described(
    words,
    'Services to restore, or `all`. The drill first restores the services that they depend on.',
  ),
})

const drill = z.strictObject({
  name: uniqueName('drill'),
  target: optional(duration, 'Time limit for the drill. A drill that takes longer fails.'),
  steps: optional(
    z.array(z.union([text, restoreStep])).check(z.minLength(1)),
    'Steps of the drill, in order. A string describes a manual task, and a map with `restore` restores services.',
    [{restore: 'all'}],
  ),
})

/** Schema of the files in `services.d`. */
export const serviceSchema = service

/** A list of which all lines may be comments. */
const listOf = <T extends z.ZodMiniType>(item: T) => z.nullable(z.array(item))

const dashboard = z.strictObject({
  url: described(webAddress, 'URL at which you open the dashboard. Notifications link to this URL.'),
})

const common = {
  hypervisor: optional(
    hypervisor,
    'Proxmox VE cluster that the autopilot manages. Default: the cluster of the current context.',
  ),
  timezone: optional(
    z.string().check(z.refine(isTimeZone)),
    'Time zone for all schedules, such as `Europe/Berlin`. Default: the time zone of this machine.',
  ),
  environment: optional(
    z.array(z.string().check(z.regex(/^[A-Za-z_]\w*$/))),
    'Names of additional environment variables to pass to hooks, checks, plugins and commands. These programs otherwise get only basic variables such as `PATH` and `HOME`.',
  ),
  program_timeout: optional(
    duration,
    'Time limit for programs such as tar and restic that have no shorter limit.',
    '12h',
  ),
  state_dir: optional(path, 'Folder for the state database. Default: `autopilot` inside the state folder of homelab.'),
  backup: optional(backup, 'Backup schedule, destinations and retention.'),
  monitoring: optional(monitoring, 'Settings that apply to all health checks.'),
  heartbeat: optional(
    webAddress,
    'URL that the autopilot requests after each round of checks, so that an external monitor notices when the autopilot stops. While a service is down, the autopilot appends `/fail` to this URL.',
  ),
  dashboard: optional(dashboard, 'Settings for the dashboard.'),
  updates: optional(updates, 'Schedule and mode for the updates of all services.'),
  notifications: optional(listOf(channel), 'Notification channels that receive alerts.'),
  guests: optional(
    z.literal('all'),
    'Set to `all` to treat every VM and container as a service, including guests that you create later. Guests listed under `services` keep their own settings.',
  ),
  except: optional(
    z.array(z.union([z.int(), z.string().check(z.refine((value) => parseExcept([value]).isOk()))])),
    'Guests to exclude from `guests: all`. List names, VMIDs or selectors such as `tag=test`.',
  ),
  services: optional(listOf(service), 'Services to back up, monitor and update.'),
  drills: optional(z.array(drill), 'Disaster recovery drills that `homelab autopilot drill` can run.'),
}

export const autopilotSchema = z.strictObject({
  ...common,
  global: optional(
    z.strictObject(common),
    'Optional wrapper that accepts every other top-level key. A key must not appear both here and at the top level.',
  ),
})

export type RawCommon = z.infer<z.ZodMiniObject<typeof common>>
export type RawAutopilot = z.infer<typeof autopilotSchema>
/** The keys that all kinds of channels have. Each kind defines further ones. */
export interface RawChannel extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly name?: string
  readonly on?: string | readonly string[]
}
/** Keys that all kinds of health checks have. The other keys depend on the kind. */
export interface RawHealthCheck extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly timeout?: string
}
/** The settings of a service. Further ones depend on its kind. */
export type RawService = Readonly<Record<string, unknown>> & z.infer<z.ZodMiniObject<typeof commonService>>
export type RawBackup = z.infer<typeof backup>
export type RawCopy = z.infer<typeof copy>
export type RawUpdate = z.infer<typeof update>

/** Returns the valid keys at a path, for suggestions such as "did you mean". */
export function keysAt(schema: $ZodType, path: readonly PropertyKey[]): readonly string[] {
  const {def} = schema._zod as unknown as {def: Readonly<Record<string, unknown>> & {type: string}}
  const inner = (def['innerType'] ?? def['element'] ?? def['valueType']) as $ZodType | undefined
  if (def.type === 'union')
    return [...new Set((def['options'] as $ZodType[]).flatMap((option) => keysAt(option, path)))]
  if (/^(?:nullable|optional)$/.test(def.type) && inner !== undefined) return keysAt(inner, path)
  const [key, ...rest] = path
  if (def.type === 'object') {
    const shape = def['shape'] as Readonly<Record<string, $ZodType>>
    if (key === undefined) return Object.keys(shape)
    const next = shape[String(key)]
    return next === undefined ? [] : keysAt(next, rest)
  }

  return inner === undefined || key === undefined ? [] : keysAt(inner, rest)
}

/** Returns the schema as JSON Schema, with which editors complete and check the file. */
export function autopilotJsonSchema(): object {
  return z.toJSONSchema(autopilotSchema, {io: 'input', target: 'draft-7', unrepresentable: 'any'})
}
