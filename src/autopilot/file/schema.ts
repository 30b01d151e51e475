import * as z from 'zod/mini'
import type {$ZodType} from 'zod/v4/core'

import {EVENT_GROUPS, EVENT_NAMES} from '../settings/notification.js'
import {COMPRESSIONS} from '../settings/settings.js'
import {
  count,
  described,
  duration,
  flag,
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

const schedule = z.string().check(z.refine(isSchedule))
const serviceName = z.string().check(z.regex(/^[A-Za-z0-9][\w.-]*$/))

const hypervisor = z.strictObject({
  type: z.optional(z.literal('proxmox')),
  context: z.optional(described(text, 'A context of this program; by default the current one.')),
  host: z.optional(described(text, 'Name or address of a node, instead of a context.')),
  username: z.optional(text),
  ...secretKeys('password', 'Password of the user.'),
  cluster: z.optional(
    z.strictObject({
      enabled: flag,
      name: z.optional(text),
      nodes: z.optional(z.array(z.strictObject({host: text, priority: z.optional(z.int())}))),
      quorum_required: flag,
      migrate_before_update: flag,
      max_parallel_updates: z.optional(count),
      ha_aware: flag,
      ha_manager: flag,
    }),
  ),
})

const retention = z.strictObject(
  Object.fromEntries(KEEP_RULES.map((rule) => [`keep_${rule}`, z.optional(z.int().check(z.minimum(0)))])) as Record<
    `keep_${(typeof KEEP_RULES)[number]}`,
    z.ZodMiniOptional<z.ZodMiniInt>
  >,
)

const restoreTesting = z.strictObject({
  enabled: flag,
  schedule: z.optional(described(schedule, 'When the daemon tests; by default only on demand.')),
  random_services: z.optional(described(count, 'Number of services in each round; by default 3.')),
  vmid_range: z.optional(
    described(
      z.string().check(z.refine((text) => parseVmidSpan(text).isOk())),
      'VMIDs of test guests, e.g. 99000-99099, which is the default.',
    ),
  ),
  storage: z.optional(described(text, 'Proxmox storage for their disks; by default that of the original.')),
  rto_target_minutes: z.optional(described(z.number().check(z.minimum(1)), 'A restore that takes longer has failed.')),
  cleanup_after_test: z.optional(described(z.boolean(), 'false: keep test guests until the next round.')),
  cleanup_delay_minutes: z.optional(
    described(z.number().check(z.minimum(0)), 'Time to look at a test guest before it is deleted.'),
  ),
  test_environment: z.optional(described(z.looseObject({}), 'No effect: test guests have no network.')),
  notifications: z.optional(z.strictObject({on_success: flag, on_failure: flag, include_rto_metrics: flag})),
})

/** How and where backups are stored. */
const storing = {
  schedule: z.optional(described(schedule, 'A cron line, or e.g. "daily", "03:30", "sun 03:30".')),
  storage: z.optional(described(text, 'Proxmox storage for VMs and containers.')),
  root: z.optional(described(path, 'Folder on this computer for backups of files.')),
  backend: z.optional(described(z.enum(['files', 'restic']), 'How files are stored: compressed archives, or restic.')),
  repository: z.optional(described(text, 'Repository of restic; by default a folder in root.')),
  ...secretKeys('repository_password', 'Password of the repository.'),
  environment_file: z.optional(described(text, 'File with variables for restic, a line each: AWS_ACCESS_KEY_ID=…')),
  retention: z.optional(retention),
  retention_days: z.optional(described(count, 'Short for keep_daily, with keep_last: 3.')),
  compression: flag,
  compression_algorithm: z.optional(z.enum(COMPRESSIONS)),
  compression_level: z.optional(z.int().check(z.minimum(1), z.maximum(19))),
}

const copy = z.strictObject({
  name: described(serviceName, 'Unique; letters, digits, dot, dash and underscore.'),
  services: z.optional(described(words, 'Services that are copied there; by default all.')),
  ...storing,
  schedule: z.optional(described(schedule, 'When copies are made; by default after each backup.')),
  rate: z.optional(
    described(
      z.string().check(z.refine((value) => parseSize(value).unwrapOr(0) > 0)),
      'Most data in each second, e.g. 5MiB.',
    ),
  ),
  prune: z.optional(described(z.boolean(), 'false: delete nothing there, because the place only accepts new data.')),
  place: z.optional(
    described(text, 'Location, e.g. home, office or the name of a node; by default concluded from the address.'),
  ),
})

/** Another form of `copies`. */
const destination = z.strictObject({
  name: z.optional(serviceName),
  type: z.enum(['local', 'nfs', 'cloud']),
  path: z.optional(path),
  ...z.partial(z.omit(copy, {name: true, root: true})).shape,
})

const syncJob = z.looseObject({
  name: z.optional(described(serviceName, 'Name of the place; by default that of its datastore.')),
  target_server: text,
  target_datastore: serviceName,
  schedule: z.optional(described(schedule, 'When the other server fetches them; by default daily.')),
  place: copy.shape.place,
})

const backup = z.strictObject({
  enabled: flag,
  ...storing,
  command_timeout: z.optional(described(duration, 'Time limit for pre and post; by default 1h.')),
  copies: z.optional(described(z.array(copy), 'Further places, to which each new backup is copied.')),
  destinations: z.optional(described(z.array(destination), 'Another form of copies.')),
  proxmox_backup_server: z.optional(
    z.strictObject({
      enabled: flag,
      server: text,
      port,
      datastore: text,
      username: z.optional(text),
      ...secretKeys('password', 'Password of the user.'),
      fingerprint: z.optional(text),
      verify_ssl: flag,
      sync_jobs: z.optional(described(z.array(syncJob), 'Other backup servers that fetch the backups from this one.')),
    }),
  ),
  direct_storage: z.optional(
    z.strictObject({
      enabled: flag,
      path: z.optional(path),
      format: z.optional(z.enum(['vma', 'tar'])),
      shared: flag,
      node_paths: z.optional(z.record(z.string(), path)),
    }),
  ),
  restore_testing: z.optional(restoreTesting),
})

const monitoring = z.strictObject({
  interval: z.optional(duration),
  failure_threshold: z.optional(described(count, 'Failures in a row until something is down; by default 3.')),
  success_threshold: z.optional(described(count, 'Successes in a row until it is up again; by default 1.')),
  timeout: z.optional(described(duration, 'Time for one check; by default 10s.')),
  uplink: z.optional(
    described(
      z.array(z.string().check(z.regex(/^(?:\[[\da-fA-F:]+\]|[^\s/@:-][^\s/@:]*):\d+$/))),
      'Servers on the internet, e.g. 1.1.1.1:443. If none accepts a connection, the internet connection is down.',
    ),
  ),
  maintenance: z.optional(
    described(
      z.array(
        z.strictObject({
          schedule: described(schedule, 'When it starts: a cron line, or e.g. "sun 03:00".'),
          duration,
          services: z.optional(described(words, 'By default all.')),
        }),
      ),
      'Times at which failures are expected and not reported.',
    ),
  ),
  alert_cooldown: z.optional(described(duration, 'Minimum time between two messages about the same problem.')),
})

const event = z.enum([...Object.keys(EVENT_GROUPS), ...EVENT_NAMES])
const channelBase = {
  name: z.optional(described(text, 'Name of the channel; by default its type.')),
  on: z.optional(described(z.union([event, z.array(event)]), 'Events to send; by default failure.')),
}

/** Returns the keys that a kind of channel has in the file. */
const channelKeys = ({settings, type}: ChannelKind): z.core.$ZodShape => ({
  ...{...channelBase, type: z.literal(type)},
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

const healthCheck = z.discriminatedUnion(
  'type',
  CHECKS.flatMap(({otherTypes = [], settings, type}) =>
    settings === undefined
      ? []
      : [type, ...otherTypes].map((name) =>
          z.strictObject({timeout: z.optional(duration), type: z.literal(name), ...settings}),
        ),
  ) as unknown as [z.ZodMiniObject],
) as unknown as z.ZodMiniType<RawHealthCheck>

const serviceRestoreTesting = z.strictObject({
  enabled: flag,
  priority: z.optional(described(z.enum(PRIORITIES), 'high: twice as often.')),
  health_checks: z.optional(
    described(z.array(healthCheck), 'Checks that run inside the restored guest; by default those of the service.'),
  ),
})

const update = z.strictObject({
  strategy: described(z.enum([...PACKAGE_MANAGERS, 'compose', 'script', 'plugin']), 'How it is updated.'),
  command: z.optional(described(words, 'For strategy script: the program that updates.')),
  check: z.optional(described(words, 'For strategy script: prints what is available, a line each.')),
  undo: z.optional(described(words, 'For strategy script: undoes the update on hosts, which have no snapshots.')),
  ...{...pluginKeys, plugin: ownPlugin},
  host: z.optional(
    described(sshAddress, 'Where the programs run, for SSH; by default in the guest, or on the host of the service.'),
  ),
  snapshot: z.optional(
    described(z.boolean(), 'false: update a guest without a snapshot, so that nothing can be rolled back.'),
  ),
  restart: z.optional(described(z.boolean(), 'true: restart a guest if its updates need it.')),
})

const updates = z.strictObject({
  mode: z.optional(described(z.enum(['report', 'apply']), 'By default updates are only reported.')),
  schedule: z.optional(described(schedule, 'A cron line, or e.g. "daily", "sun 04:00"; by default 04:30.')),
  window: z.optional(described(duration, 'A missed time is not made up for later than this; by default 2h.')),
  keep_snapshot: z.optional(
    described(duration, 'How long a rollback stays possible after a good update; by default 24h.'),
  ),
})

const commonService = {
  name: described(serviceName, 'Unique; letters, digits, dot, dash and underscore.'),
  type: z.enum([...SERVICES.map(({type}) => type), ...PRESET_NAMES]),
  enabled: flag,
  backup: flag,
  ...fileSettings,
  unit: z.optional(described(text, 'Unit of systemd that must be active; by default the name of the service.')),
  health_checks: z.optional(
    described(
      z.array(healthCheck),
      'How to find out whether it works; [] to check nothing, not even that a guest runs.',
    ),
  ),
  update: z.optional(update),
  depends_on: z.optional(described(words, 'Services without which it cannot work.')),
  external_url: z.optional(described(webAddress, 'Address from outside, which is checked separately.')),
  restore_testing: z.optional(serviceRestoreTesting),
}
const service = z.strictObject(
  SERVICES.reduce<z.core.$ZodShape>((keys, {settings}) => ({...keys, ...settings}), commonService),
) as unknown as z.ZodMiniType<RawService>

const drill = z.strictObject({
  name: described(serviceName, 'Unique; letters, digits, dot, dash and underscore.'),
  target: z.optional(described(duration, 'A drill that takes longer has failed.')),
  steps: z.optional(
    described(
      z.array(z.union([text, z.strictObject({restore: words})])).check(z.minLength(1)),
      'A text for what people do, or e.g. {restore: nextcloud}, which includes the services that it depends on; by default {restore: all}.',
    ),
  ),
})

/** Schema of the files in `services.d`. */
export const serviceSchema = service

/** A list of which all lines may be comments. */
const listOf = <T extends z.ZodMiniType>(item: T) => z.optional(z.nullable(z.array(item)))

const common = {
  hypervisor: z.optional(hypervisor),
  timezone: z.optional(z.string().check(z.refine(isTimeZone))),
  environment: z.optional(
    described(
      z.array(z.string().check(z.regex(/^[A-Za-z_]\w*$/))),
      'Names of environment variables that programs get: pre, post, checks, plugins and commands.',
    ),
  ),
  program_timeout: z.optional(
    described(duration, 'Time limit for programs that have no shorter one, e.g. tar and restic; by default 12h.'),
  ),
  state_dir: z.optional(described(path, 'Folder of the state database.')),
  backup: z.optional(backup),
  monitoring: z.optional(monitoring),
  heartbeat: z.optional(
    described(webAddress, 'Address that is called after each round of checks, with /fail if something is down.'),
  ),
  dashboard: z.optional(
    z.strictObject({url: described(webAddress, 'Address at which people open the dashboard, for links in messages.')}),
  ),
  updates: z.optional(updates),
  notifications: listOf(channel),
  guests: z.optional(
    described(
      z.literal('all'),
      'all: each VM and container is a service, also new ones. Those in services keep their settings.',
    ),
  ),
  except: z.optional(
    described(
      z.array(z.union([z.int(), z.string().check(z.refine((value) => parseExcept([value]).isOk()))])),
      'Guests that `guests: all` leaves out: names, VMIDs, or selectors such as tag=test or name~^test-.',
    ),
  ),
  services: listOf(service),
  drills: z.optional(described(z.array(drill), 'What to practise with `autopilot drill`.')),
}

export const autopilotSchema = z.strictObject({
  global: z.optional(described(z.strictObject(common), 'The same keys as at the top level.')),
  ...common,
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
