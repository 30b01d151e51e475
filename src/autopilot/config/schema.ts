import * as z from 'zod/mini'
import {KEEP_RULES} from '../../domain/backup/retention.js'
import {described, optional, titled} from '../../domain/described.js'
import {parseVmidSpan} from '../../domain/guest/vmid.js'
import {parseSize} from '../../domain/text/size.js'
import {isSchedule} from '../../domain/time/schedule.js'
import {resolveZone} from '../../domain/time/zone.js'
import {parseReadBack} from '../backup/catalog/read-back.js'
import {
  count,
  duration,
  certificateFingerprint,
  path,
  pluginKeys,
  ownPlugin,
  port,
  secretKeys,
  sshAddress,
  text,
  webAddress,
  words,
} from '../core/settings/fields.js'
import {parseExcept} from '../core/settings/known-guest.js'
import {EVENT_GROUPS, EVENT_NAMES} from '../core/settings/notification.js'
import {COMPRESSIONS, PRIORITIES, DEFAULT_TEST_SCHEDULE} from '../core/settings/settings.js'
import {PACKAGE_MANAGERS} from '../core/settings/update.js'
import {isSecret, type ChannelKind} from '../notifications/channels/kind.js'
import {CHANNELS} from '../notifications/channels/list.js'
import {CHECKS} from '../platforms/check-kinds.js'
import {esxiHostSchema} from '../platforms/esxi/config.js'
import {PRESET_NAMES} from '../platforms/files/presets.js'
import {fileSettings} from '../platforms/files/settings.js'
import {SERVICES} from '../platforms/service-kinds.js'
import {seriesSchema} from './series.js'

/** The schema of the config file. Rules that involve several keys are in `validation.ts`. */

const schedule = titled('schedule', z.string().check(z.refine(isSchedule)))
const identifier = z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/))
const uniqueName = (noun: string) =>
  described(
    identifier,
    `Unique name of the ${noun}. The name can contain letters, digits, dots, dashes and underscores.`,
  )

/** The descriptions of keys that change nothing. */
export const IGNORED_KEY = 'This config key is accepted but ignored.'
export const FIXED_KEY = 'Only [one value](#keys-with-a-fixed-value) is supported.'

/** Defines a key that existing config files have, but that has no effect. `IGNORED_KEYS` gives the reason. */
const ignored = <T extends z.ZodMiniType>(schema: T) => optional(schema, IGNORED_KEY)

const fixed = <T extends z.ZodMiniType>(schema: T) => optional(schema, FIXED_KEY)

const clusterNode = z.strictObject({
  host: described(text, 'Host name or IP address of the node.'),
  priority: optional(z.int(), 'The autopilot tries to connect to nodes with a lower `priority` number first.', 0),
})

const cluster = z.strictObject({
  enabled: fixed(z.boolean()),
  name: optional(text, 'Name of the cluster. `validate --online` warns if the cluster has another name.'),
  nodes: optional(z.array(clusterNode), 'More nodes to connect to when `hypervisor.host` is unreachable.'),
  quorum_required: fixed(z.boolean()),
  migrate_before_update: fixed(z.boolean()),
  max_parallel_updates: fixed(count),
  ha_aware: fixed(z.boolean()),
  ha_manager: fixed(z.boolean()),
})

const hypervisor = z.strictObject({
  type: optional(
    z.literal('proxmox'),
    'Hypervisor type, which must be `proxmox`. To back up a VM on another hypervisor, add the VM to `services`.',
    'proxmox',
  ),
  context: optional(
    text,
    'Name of the context in `config.yaml` that points to the cluster. Default: the current context.',
  ),
  host: optional(
    text,
    'Host name or IP address of a node, as an alternative to `context`. To trust the TLS certificate of that node, log in to it once with `homelab auth login`.',
  ),
  username: optional(
    text,
    'Proxmox user for logging in to `hypervisor.host`, such as `root@pam`. Default: the saved login for that address.',
  ),
  ...secretKeys('password', 'Password of the Proxmox user in `hypervisor.username`.'),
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
  include_rto_metrics: optional(
    z.boolean(),
    'Include the restore duration in `restore_test_success`. An alert about exceeding `rto_target_minutes` always includes it.',
    true,
  ),
})

const restoreTesting = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to pause scheduled restore tests.', true),
  schedule: optional(
    schedule,
    'Schedule on which the daemon runs the restore tests that are due. Tests of guests wait for Proxmox backup jobs.',
    DEFAULT_TEST_SCHEDULE,
  ),
  on_host: optional(
    z.boolean(),
    "If the autopilot's machine has no Docker, load dumps and start test containers on the `host` of each service. Set `on_host: false` to keep tests off these hosts.",
    true,
  ),
  random_services: optional(
    count,
    'Test this many services in every run, longest untested first. By default, each service is tested once a month.',
  ),
  vmid_range: optional(
    z.string().check(z.refine((text) => parseVmidSpan(text).isOk())),
    'Range of VMIDs for the temporary guests that restore tests create.',
    '99000-99099',
  ),
  storage: optional(
    text,
    'Proxmox storage for the disks of the temporary guests that restore tests create. Default: the storage of the original guest.',
  ),
  accept_keys: optional(
    z.array(text),
    'Unknown configuration keys that a temporary Proxmox guest may keep if they cannot be removed. List only keys that give no access to the node or a network.',
  ),
  rto_target_minutes: optional(
    z.number().check(z.minimum(1)),
    'Recovery time objective in minutes. A restore test fails if the restore takes longer than `rto_target_minutes`.',
  ),
  cleanup_after_test: optional(
    z.boolean(),
    'Delete the temporary guest after each restore test. Set `cleanup_after_test: false` to keep the temporary guests until the next restore test run.',
    true,
  ),
  cleanup_delay_minutes: optional(
    z.number().check(z.minimum(0)),
    'Minutes to wait before deleting the temporary guest of a restore test, so that you can inspect the guest.',
    0,
  ),
  test_environment: ignored(z.looseObject({})),
  notifications: optional(restoreTestAlerts, 'Notifications about the results of restore tests.'),
})

const backend = z.enum(['files', 'restic'])
const compressionAlgorithm = z.enum(COMPRESSIONS)
const compressionLevel = z.int().check(z.minimum(1), z.maximum(19))
const BACKEND =
  'Storage format for file backups: `files` writes one tar archive per backup, and `restic` deduplicates. A restic repository is private only with a password of your own, because a generated one is stored beside it.'

/** Config keys that the primary backup destination and the copy destinations have in common. */
const destinationKeys = {
  storage: optional(text, 'Proxmox storage for backups of VMs and containers.'),
  root: optional(path, 'Destination folder on this machine in which to store backups.'),
  repository: optional(
    text,
    'Path or URL of a restic repository, such as `s3:https://s3.example.org/bucket`. Default: the folder `restic` inside `root`.',
  ),
  ...secretKeys('repository_password', 'Password that encrypts the restic repository.'),
  environment_file: optional(
    text,
    'File with environment variables for restic, such as `AWS_ACCESS_KEY_ID`. Write one `NAME=value` per line.',
  ),
  retention: optional(
    retention,
    'Retention policy: how many old backups to keep. All others expire and are pruned. If you set `retention`, your rules replace the whole default rotation.',
    {keep_last: 3, keep_daily: 14, keep_weekly: 8, keep_monthly: 6},
  ),
  retention_days: optional(
    count,
    'Shorthand for `retention` that keeps the last 3 backups and this number of daily backups.',
  ),
  max_age: optional(
    duration,
    'Maximum age of the newest backup at this destination, such as `10d`. A copy destination may stay offline until its newest copy reaches this age, provided that it has its own `max_age` or `schedule`. Default: until two scheduled runs are missed, plus up to six hours.',
  ),
  read_back: optional(
    titled(
      'percentage or size',
      z.union([z.literal(0), z.string().check(z.refine((value) => parseReadBack(value).isOk()))]),
    ),
    'How much old backup data to read from this destination each month to detect damage: a percentage such as `25%`, a size such as `50GB`, or `0` for none. New data is always verified once. Default: all data every 28 days.',
  ),
}

const copy = z.strictObject({
  name: uniqueName('destination'),
  enabled: optional(
    z.boolean(),
    'Pause this destination with `false`, to disable it for a while. It gets no copies, pruning, checks or alerts until you resume it. Its copies are kept, and restores can still use them.',
    true,
  ),
  services: optional(
    z.union([text, z.array(text)]),
    'Services whose backups are copied to this destination. Default: all services.',
  ),
  schedule: optional(
    schedule,
    'Schedule on which the daemon copies backups to this destination, as a time or a cron expression. Default: after each backup.',
  ),
  ...destinationKeys,
  backend: optional(backend, `${BACKEND} Default: \`restic\` if \`repository\` is set, otherwise \`backup.backend\`.`),
  encrypt: optional(
    z.literal(false),
    'Set to `false` to allow unencrypted copies of encrypted backups. To encrypt the copies, set `repository_password_file`.',
  ),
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
    titled('rate', z.string().check(z.refine((value) => parseSize(value).unwrapOr(0) > 0))),
    'Bandwidth limit per second for copying backups, such as `5MiB`. It throttles the upload speed, like `--bwlimit` in rsync. Default: no limit.',
  ),
  retention: optional(
    retention,
    'Retention policy for the copies at this destination. Default: the `retention` of each service, or else the default of `backup.retention`.',
  ),
  prune: optional(
    z.boolean(),
    'Delete backup copies that the retention rules no longer keep. With `immutable: true`, nothing is deleted.',
    true,
  ),
  immutable: optional(
    z.boolean(),
    'Set to `true` if the backup destination refuses deletion, such as an append-only REST server. The autopilot never deletes backups there, and tests daily that its credentials do not allow deletion.',
    false,
  ),
  place: optional(
    text,
    'Physical location of the backup destination, such as `home`, `office` or a node name. `homelab autopilot status --lost` uses the location of each destination to show which backups survive a disaster. Default: derived from the address of the destination.',
  ),
})

const syncJob = z.strictObject({
  name: optional(identifier, 'Unique name of the backup destination. Default: the value of `target_datastore`.'),
  target_server: described(text, 'Host name of the Proxmox Backup Server that pulls the backups.'),
  target_datastore: described(identifier, 'Datastore on the Proxmox Backup Server that pulls the backups.'),
  schedule: optional(schedule, 'Schedule on which the second Proxmox Backup Server pulls the backups.', 'daily'),
  place: copy.shape.place,
})

const backupServer = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to ignore the `proxmox_backup_server` section.', true),
  server: described(
    text,
    'Host name of the Proxmox Backup Server. If the cluster has no storage for the datastore, `homelab autopilot init` offers to add one.',
  ),
  datastore: described(text, 'Datastore on the Proxmox Backup Server.'),
  sync_jobs: optional(
    z.array(syncJob),
    'Other Proxmox Backup Servers that pull backups from this server. Set up each sync job there, as https://pbs.proxmox.com/docs/managing-remotes.html describes. The autopilot only watches sync jobs: creating one needs a privileged login on the second server, with which an intruder could delete the copies too.',
  ),
  port: optional(port, 'Port of the backup server. A new storage uses 8007 without it.'),
  username: optional(text, 'User or API token on the backup server. A new storage uses `root@pam` without it.'),
  ...secretKeys('password', 'Password or token secret for the backup server. It is read only to add the storage.'),
  fingerprint: optional(certificateFingerprint, 'SHA-256 fingerprint of the TLS certificate of the backup server.'),
  verify_ssl: fixed(z.boolean()),
})

const directStorage = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to ignore the `direct_storage` section.', true),
  path: optional(
    path,
    'Path of the Proxmox storage on the nodes, such as `/mnt/pve/nas`. If the cluster has no such storage, `homelab autopilot init` offers to add one.',
  ),
  format: ignored(z.enum(['vma', 'tar'])),
  shared: optional(z.boolean(), 'Set to `true` if all nodes mount the same file system at `path`.'),
  node_paths: optional(
    z.record(z.string(), path),
    'Storage path for individual nodes, by node name. An entry in `node_paths` overrides the backup storage `path` for the guests on that node.',
  ),
})

const backup = z.strictObject({
  enabled: optional(
    z.boolean(),
    'Set to `false` to disable backups, except for the services that have `backup: true`. Health checks continue while backups are paused.',
    true,
  ),
  schedule: optional(
    schedule,
    'Schedule on which the daemon runs backups, as a time or a cron expression. It sets their frequency, such as `hourly`.',
    '03:30',
  ),
  ...destinationKeys,
  place: optional(
    text,
    'Physical location of the first destination, such as `office`. It describes `root` or `repository`, or else the storage of the guests. If the folder is on this machine and `storage` is set, it describes that storage. Default: derived from the address.',
  ),
  fallback_storage: optional(
    text,
    'Proxmox storage for the guests that no enabled backup job covers. All other guests follow the storage of their job. `backup.storage` overrides both.',
  ),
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
  command_timeout: optional(
    duration,
    'Timeout for each `pre` and `post` hook (the commands that run before and after a backup).',
    '1h',
  ),
  work_folder: optional(
    path,
    'Existing folder on a local disk, for mirrors, restore tests and downloads. Other users must not be able to write to it. Only its subfolder `.homelab-work` is used, which holds unencrypted files. Default: the system disk, or `root` for work that does not fit there.',
  ),
  export_cluster: optional(
    z.boolean(),
    'Set to `false` to stop storing the daily recovery bundle, which includes an export of the cluster configuration. `homelab autopilot recover` and `homelab proxmox diff --since` need it.',
    true,
  ),
  system_files: optional(
    z.boolean(),
    'Add the system files of the nodes to the recovery bundle: network settings, `fstab`, kernel options, modules and APT sources. The autopilot reads them over SSH. Encrypted destinations also get the corosync authentication key. An autopilot that is deployed to a container never reads that key.',
    false,
  ),
  copies: optional(
    z.array(copy),
    'Additional destinations that receive a copy of each new backup, such as a USB disk or an offsite server in the cloud.',
  ),
  proxmox_backup_server: optional(
    backupServer,
    'Proxmox Backup Server for backups of VMs and containers. `proxmox_backup_server` overrides `direct_storage` and `storage` as the destination of guest backups.',
  ),
  direct_storage: optional(
    directStorage,
    'Proxmox storage for backups of VMs and containers, identified by its path instead of its name. Takes precedence over `backup.storage`.',
  ),
  restore_testing: optional(restoreTesting, 'Settings for restore tests.'),
})

const maintenanceWindow = z.strictObject({
  schedule: described(schedule, 'Start of the maintenance window, such as `sun 03:00`.'),
  duration: described(duration, 'Length of the maintenance window.'),
  services: optional(
    words,
    'Services and nodes that the maintenance window covers. Default: everything that is monitored.',
  ),
})

const monitoring = z.strictObject({
  interval: optional(duration, 'Time between two rounds of health checks in the daemon.', '1m'),
  failure_threshold: optional(count, 'Number of consecutive failed checks after which a service counts as down.', 3),
  success_threshold: optional(
    count,
    'Number of consecutive successful checks after which a service counts as up again.',
    1,
  ),
  timeout: optional(duration, 'Timeout for one health check.', '10s'),
  uplink: optional(
    z.array(z.string().check(z.regex(/^(?:\[[\da-fA-F:]+\]|[^\s/@:-][^\s/@:]*):\d+$/))),
    'Public servers, as `host:port`, for testing the internet connection. The internet connection counts as down if all `uplink` servers are unreachable.',
    ['1.1.1.1:443', '8.8.8.8:443', '9.9.9.9:443'],
  ),
  maintenance: optional(
    z.array(maintenanceWindow),
    'Maintenance windows (quiet hours) during which failed checks send no alerts. They silence a planned downtime.',
  ),
  alert_cooldown: optional(
    duration,
    'Time window that limits repeated alerts. A service that goes down three times within this window is reported as unstable. A problem that lasts sends at most one alert in this window.',
    '1h',
  ),
})

const event = titled('event', z.enum([...Object.keys(EVENT_GROUPS), ...EVENT_NAMES]))
const channelBase = {
  name: optional(text, 'Name of the notification channel. Default: the value of `type`.'),
  on: optional(z.union([event, z.array(event)]), 'Events or event groups to send through this notification channel.', [
    'failure',
    'summary',
  ]),
}

/** Returns the config keys of a notification channel type. */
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
  'Time limit for this health check. Default: `monitoring.timeout`, or 10s in a restore test.',
)

const checkPace = {
  every: optional(
    duration,
    'Time between two runs of this health check in the daemon, at least 5s. Its last result stands until then. Default: `monitoring.interval`.',
  ),
  failure_threshold: optional(
    count,
    'Number of consecutive failures of this health check after which the service counts as down. Default: `monitoring.failure_threshold`.',
  ),
}

const healthCheck = z.discriminatedUnion(
  'type',
  CHECKS.flatMap(({description, otherTypes = [], settings, type}) =>
    settings === undefined
      ? []
      : [type, ...otherTypes].map((name) =>
          z.strictObject({
            timeout: checkTimeout,
            ...checkPace,
            type: described(
              z.literal(name),
              name === type ? description : `Alternative name for the health check type \`${type}\`.`,
            ),
            ...settings,
          }),
        ),
  ) as unknown as [z.ZodMiniObject],
) as unknown as z.ZodMiniType<RawHealthCheck>

const serviceRestoreTesting = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to exclude the service from restore tests.', true),
  on_host: optional(
    z.boolean(),
    'Allow restore tests on the `host` of this service. Default: `backup.restore_testing.on_host`.',
  ),
  priority: optional(
    z.enum(PRIORITIES),
    'A service with `high` priority gets restore tests twice as often as the others. One with `low` priority gets its first test after all the others.',
    'normal',
  ),
  health_checks: optional(
    z.array(healthCheck),
    'Health checks to run inside the restored guest or Compose project. Default: the `http` and `tcp` checks of the service.',
  ),
})

const update = z.strictObject({
  strategy: described(
    z.enum([...PACKAGE_MANAGERS, 'compose', 'unraid', 'helper-script', 'script', 'plugin']),
    'Update method. `apt`, `dnf` and `apk` upgrade packages. `compose` pulls new images. `unraid` updates a container with the Unraid scripts. `helper-script` runs `update` in a container created by the Proxmox community scripts. That command downloads a script from the internet and runs it as root. `script` runs your `command`. `plugin` calls a plugin.',
  ),
  command: optional(words, 'Command that installs the update. The update strategy `script` requires `command`.'),
  check: optional(
    words,
    'Command that prints one line per available update. This command is used only with the update strategies `script` and `helper-script`.',
  ),
  undo: optional(
    words,
    'Command that rolls back the update on a host without snapshots. This command is used only with the update strategy `script`.',
  ),
  plugin: ownPlugin,
  ...pluginKeys,
  host: optional(
    sshAddress,
    'Host on which the update runs over SSH. `libvirt` services require `update.host` unless a plugin updates them. Default: the guest itself, or the `host` of the service.',
  ),
  snapshot: optional(
    z.boolean(),
    'Take a snapshot of the guest before the update. Without a snapshot, a failed update cannot be rolled back.',
    true,
  ),
  restart: optional(z.boolean(), 'Reboot the guest if the installed updates require a reboot.', false),
  backup: optional(
    z.boolean(),
    'Back up a Compose project or an Unraid container just before the update. Without that backup, a rollback cannot restore data that the new version has migrated. Default: `true`.',
  ),
  newer: optional(
    z.enum(['patch', 'minor']),
    'Let scheduled updates of a Compose project install newer tags up to this level. They change the tag in the Compose file or env file, and a rollback changes it back. Default: no file is changed.',
  ),
  min_age: optional(
    duration,
    'Minimum age of a version before it is installed. Overrides `updates.min_age` for this service. Use `0s` to install updates at once.',
  ),
  security_min_age: optional(
    duration,
    'Minimum age of a security update before it is installed. Overrides `updates.security_min_age` for this service.',
  ),
  start_timeout: optional(
    duration,
    'How long the service may take to pass its health checks after an update, a rollback or a restore. Overrides `updates.start_timeout` for this service.',
  ),
  watch: optional(
    duration,
    'How long the service must keep working after an update. Overrides `updates.watch` for this service.',
  ),
})

const exceptList = z.array(z.union([z.int(), z.string().check(z.refine((value) => parseExcept([value]).isOk()))]))

const updates = z.strictObject({
  services: optional(
    z.literal('all'),
    'Set to `all` to update every Compose project and Proxmox guest that has no `update` key, with a detected strategy. Updates run as root in the guests. The guest of the autopilot, guests that serve a storage, and privileged containers are skipped.',
  ),
  except: optional(
    exceptList,
    'Services to exclude from `updates.services`, by name. A guest can also be selected by its VMID, or by a selector such as `tag=test`.',
  ),
  mode: optional(
    z.enum(['report', 'apply']),
    'With `report`, the daemon only notifies you of available updates. With `apply`, it installs them automatically.',
    'report',
  ),
  schedule: optional(schedule, 'Schedule on which the daemon checks for updates or installs them.', '04:30'),
  window: optional(
    duration,
    'How long after its scheduled time a missed update may still start. If the daemon was offline for longer, the update waits for the next scheduled time.',
    '2h',
  ),
  check_tags: optional(
    z.boolean(),
    'Ask registries once a day for newer tags of images whose tag is a version. No credentials are sent.',
    true,
  ),
  keep_snapshot: optional(
    duration,
    'Time to keep the pre-update snapshot after a successful update. `homelab autopilot rollback` needs it.',
    '24h',
  ),
  min_age: optional(
    duration,
    'Install only versions that the autopilot first saw at least this long ago, for example `3d`. Newer versions wait.',
    '0s',
  ),
  security_min_age: optional(
    duration,
    'Minimum age of an `apt` or `dnf` security update before it is installed. Security updates never wait longer than `min_age`. By default, they do not wait.',
    '0s',
  ),
  start_timeout: optional(
    duration,
    'How long an updated service may take to pass its health checks before it is rolled back. A container gets the `start_period` of its Docker health check if that is longer.',
    '5m',
  ),
  watch: optional(
    duration,
    'How long to watch an updated service after its health checks have passed. A failure in that time rolls the update back. Use `0s` to skip it.',
    '1m',
  ),
})

const commonService = {
  name: uniqueName('service'),
  type: described(
    z.enum([...SERVICES.map(({type}) => type), ...PRESET_NAMES]),
    'Service type, which determines what is backed up and which additional keys are allowed.',
  ),
  stored_as: optional(
    identifier,
    'Name under which the backups of the service are stored. `homelab autopilot rename` sets this key, so that the existing backups stay with the service. Default: `name`.',
  ),
  enabled: optional(
    z.boolean(),
    'Set to `false` to disable or pause the service. It then gets no backups, health checks or updates.',
    true,
  ),
  backup: optional(z.boolean(), 'Set to `false` to exclude the service from backups. Default: `backup.enabled`.'),
  schedule: optional(
    schedule,
    'Schedule on which the daemon backs up this service, such as `hourly`. Not for guests that a Proxmox job backs up. Default: `backup.schedule`.',
  ),
  retention: optional(
    retention,
    'Retention policy for this service. It replaces `backup.retention`, and also applies to copy destinations without their own `retention`. Not for guests that a Proxmox job backs up.',
  ),
  max_age: optional(
    duration,
    'Age at which the newest backup of this service counts as too old, such as `7d` for a laptop that is often offline. Default: two missed runs of its own `schedule`, or else `backup.max_age`.',
  ),
  not_backed_up: optional(
    z.array(text),
    'Disks, mounts or paths that are absent from the backups on purpose, such as `scsi1` or `/srv/media`. The autopilot does not report them as missing. This key excludes nothing from a backup. A path inside a container also allows an update to discard the data there.',
  ),
  ...fileSettings,
  unit: optional(
    text,
    'Name of the systemd unit to check, start and stop. The `unit` key applies only to the service type `systemd`. Default: the name of the service.',
  ),
  health_checks: optional(
    z.array(healthCheck),
    'Health checks that run in addition to the built-in check of the service type. An empty `health_checks` list turns off the built-in check.',
  ),
  update: optional(
    update,
    'Update settings for the service. They take precedence over `updates.services`. Without either key, the service is not updated.',
  ),
  depends_on: optional(
    words,
    'Services that this service needs. When one is down, the autopilot alerts about that one, not about the services that need it.',
  ),
  external_url: optional(
    webAddress,
    'Public URL of the service. The autopilot checks it separately from the other health checks.',
  ),
  restore_testing: optional(serviceRestoreTesting, 'Restore test settings for the service.'),
}
const service = z.strictObject(
  SERVICES.reduce<z.core.$ZodShape>((keys, {settings}) => ({...keys, ...settings}), commonService),
) as unknown as z.ZodMiniType<RawService>

const restoreStep = z.strictObject({
  restore: described(
    words,
    'Services to restore, or `all`. A recovery drill restores the dependencies of a service before the service itself.',
  ),
})

const drill = z.strictObject({
  name: uniqueName('drill'),
  target: optional(duration, 'Maximum duration of the recovery drill. The drill fails if it takes longer.'),
  steps: optional(
    z.array(z.union([text, restoreStep])).check(z.minLength(1)),
    'Steps of the drill, in order. A drill step is either text that describes a manual task, or a map with `restore` that names services to restore.',
    [{restore: 'all'}],
  ),
})

/** Schema of the files in `services.d`. */
export const serviceSchema = service

/** Schema for a list that also accepts null. YAML parses a list as null if all its entries are commented out. */
const listOf = <T extends z.ZodMiniType>(item: T) => z.nullable(z.array(item))

const dashboard = z.strictObject({
  url: described(
    webAddress,
    'URL at which you open the dashboard. Notifications link to this URL instead of the address that the daemon listens on.',
  ),
})

const summary = z.strictObject({
  enabled: optional(z.boolean(), 'Set to `false` to turn the weekly summary off.', true),
  schedule: optional(schedule, 'Schedule on which the daemon sends the summary of the last seven days.', 'sun 18:00'),
})

const someGuests = z.union([z.boolean(), z.array(text)])
const WHICH_GUESTS = 'Set to `true` for all guests, or to a list of service names.'

const deploy = z.strictObject({
  restore_as_new: optional(
    someGuests,
    `Let a deployed autopilot restore backups as new guests, with \`restore --as\`. ${WHICH_GUESTS}`,
    true,
  ),
  restore_in_place: optional(
    someGuests,
    `Let a deployed autopilot overwrite guests with their backups. ${WHICH_GUESTS}`,
    false,
  ),
  restore_as_root: optional(
    someGuests,
    `Let a deployed autopilot restore guests as root. Root is required if the backup is in a folder or a restic repository, or if the guest has root-only settings such as devices or bind mounts. This setting makes its SSH key equivalent to root on the nodes. ${WHICH_GUESTS}`,
    false,
  ),
  storage_passwords: optional(
    z.boolean(),
    'Let a deployed autopilot read the passwords of its Proxmox Backup Server storages. It adds them to the printed recovery kit and the recovery bundle (config backup). This setting makes its SSH key equivalent to root on the nodes.',
    false,
  ),
  mount: optional(
    text,
    'Default for `deploy --mount`: the disk that a new container gets for `backup.root`, such as `nas:500GiB,mp=/mnt/backups`.',
  ),
  ssh_from: optional(
    z.array(titled('IP address, network or *', z.string().check(z.regex(/^[\d*./:A-Fa-f]+$/)))),
    'Additional addresses or networks from which hosts accept the SSH key of a deployed autopilot, such as your public address for a host behind NAT. `*` allows all addresses.',
  ),
  start_stop: optional(someGuests, `Let a deployed autopilot start and stop guests. ${WHICH_GUESTS}`, false),
})

const common = {
  hypervisor: optional(
    z.union([hypervisor, z.literal('proxmox')]),
    'Proxmox VE cluster that the autopilot manages. `hypervisor: proxmox` is short for `hypervisor: {type: proxmox}`. Default: the cluster of the current context (saved login).',
  ),
  hypervisor_host: optional(text, 'Short form of `hypervisor.host`.'),
  esxi_hosts: optional(listOf(esxiHostSchema), 'ESXi hosts on which the services of type `esxi` run.'),
  timezone: optional(
    z.string().check(z.refine((name) => resolveZone(name) !== undefined)),
    'Time zone (TZ) for all schedules, such as `Europe/Berlin`. Default: the time zone of this machine.',
  ),
  environment: optional(
    z.array(z.string().check(z.regex(/^[A-Za-z_]\w*$/))),
    'Names of additional environment variables to pass to hooks, checks, plugins and commands. By default, they get only basic ones such as `PATH` and `HOME`.',
  ),
  program_timeout: optional(
    duration,
    'Timeout for external programs. Transfers, such as tar and restic, time out only after this long without progress. Other programs, such as database dumps, time out after running this long, unless they have a shorter limit.',
    '12h',
  ),
  state_dir: optional(
    path,
    'Folder for the database in which the autopilot keeps its state. Default: `autopilot` inside the state folder of homelab.',
  ),
  log_file: optional(
    path,
    'File to which the daemon also writes its log, for machines without journald. It is rotated at 10 MiB, and three old files are kept.',
  ),
  backup: optional(backup, 'Backup schedule, destinations and retention.'),
  monitoring: optional(monitoring, 'Settings that apply to all health checks.'),
  heartbeat: optional(
    webAddress,
    'URL that the autopilot requests after each round of health checks, so that an external monitor notices when the autopilot stops. While a service is down, `/fail` is appended to alert the monitor.',
  ),
  dashboard: optional(dashboard, 'Settings for the dashboard.'),
  deploy: optional(
    deploy,
    'Operations on VMs and containers for which `homelab autopilot deploy` grants access. These settings do not limit your own login.',
  ),
  updates: optional(updates, 'Schedule and mode for the updates of all services.'),
  notifications: optional(
    listOf(channel),
    'Notification channels that receive alerts. They notify you by email, push message, chat or webhook.',
  ),
  summary: optional(summary, 'Weekly notification that lists backups, copies, restore tests and open problems.'),
  guests: optional(
    z.literal('all'),
    'Set `guests: all` to have the autopilot manage every VM and container, including those that you create later. Guests that are also listed under `services` keep their own settings.',
  ),
  except: optional(exceptList, 'Guests to exclude from `guests: all`, by name, VMID or a selector such as `tag=test`.'),
  services: optional(listOf(service), 'Services to back up, monitor and update.'),
  snapshots: optional(
    listOf(seriesSchema),
    'Series of rolling snapshots of Proxmox guests. A series deletes only its own snapshots, and they never count as backups.',
  ),
  drills: optional(z.array(drill), 'Disaster recovery drills that `homelab autopilot drill` can run.'),
}

export const autopilotSchema = z.strictObject({
  ...common,
  global: optional(
    z.strictObject(common),
    'Optional section that can contain any other top-level key. A key must not appear both here and at the top level.',
  ),
})

export type RawCommon = z.infer<z.ZodMiniObject<typeof common>>
export type RawAutopilot = z.infer<typeof autopilotSchema>
/** The config keys that all notification channel types share. Each type adds its own. */
export interface RawChannel extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly name?: string
  readonly on?: string | readonly string[]
}
/** The config keys that all health check types share. Each type adds its own. */
export interface RawHealthCheck extends Readonly<Record<string, unknown>> {
  readonly type: string
  readonly timeout?: string
  readonly every?: string
  readonly failure_threshold?: number
}
/** A service as written in the config file. Each service type adds its own keys. */
export type RawService = Readonly<Record<string, unknown>> & z.infer<z.ZodMiniObject<typeof commonService>>
export type RawHypervisor = z.infer<typeof hypervisor>
export type RawBackup = z.infer<typeof backup>
export type RawUpdate = z.infer<typeof update>

/** The keywords at the top of the JSON Schema. */
interface ConfigJsonSchema {
  readonly $schema?: string
  readonly type?: string | readonly string[]
  readonly properties?: object
  readonly additionalProperties?: boolean | object
}

/** Returns the config file's schema as JSON Schema, which editors use for completion and validation. */
export function autopilotJsonSchema(): ConfigJsonSchema {
  return z.toJSONSchema(autopilotSchema, {io: 'input', target: 'draft-7', unrepresentable: 'any'})
}
