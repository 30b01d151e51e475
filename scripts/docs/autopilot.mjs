/** The reference of the autopilot config file. */

import {createRequire} from 'node:module'
import {stringify} from 'yaml'
import {keySections, pickKeys} from './keys.mjs'
import {code, codeBlock, prose, table} from './markdown.mjs'

const require = createRequire(import.meta.url)
const z = require('zod/mini')
const {isSecret} = require('../../src/autopilot/notifications/channels/kind.ts')
const {CHANNELS} = require('../../src/autopilot/notifications/channels/list.ts')
const {autopilotJsonSchema} = require('../../src/autopilot/config/schema.ts')
const {FIXED_KEYS, IGNORED_KEYS} = require('../../src/autopilot/config/settings.ts')
const {SERVICES} = require('../../src/autopilot/platforms/service-kinds.ts')
const {PRESETS} = require('../../src/autopilot/platforms/files/presets.ts')
const {EVENT_NAMES, isFailureEvent} = require('../../src/autopilot/core/settings/notification.ts')

const EXAMPLE = `guests: all
backup:
  storage: nas
  root: /mnt/backups
notifications:
  - {type: ntfy, url: 'https://ntfy.sh/my-lab'}
services:
  - {name: photos, type: generic, backup_paths: [/srv/photos]}`

const VALUE_TYPES = [
  [
    'duration',
    'A number followed by `ms`, `s`, `min` (or `m`), `h`, `d`, `w`, `mo` (30 days) or `y` (365 days), such as `90s` or `1h30m`. `validate`, `edit` and `add` refuse `M`. Other commands read it as minutes.',
  ],
  [
    'schedule',
    'A cron expression with five fields, or a Proxmox calendar event such as `daily`, `03:30` or `sun 03:30`.',
  ],
  [
    'rate',
    'Bytes per second with a unit, such as `5MiB`. `validate`, `edit` and `add` refuse `5Mb`. Other commands read it as bytes.',
  ],
  ['SSH address', 'A destination for OpenSSH, such as `root@pve1` or `ssh://root@pve1:2222`.'],
  ['event', 'The name of an [event or event group](#events).'],
]

const EVENT_MEANINGS = {
  summary: 'The weekly summary of backups, copies, restore tests and open problems.',
  backup_success: 'A backup succeeded.',
  backup_failed: 'A backup failed, or a problem finding was opened, such as a missing disk or a damaged backup.',
  backup_stale: 'A service has no recent backup, or a destination has no recent backup copy.',
  backup_notice: 'A notice needs your review, such as many deleted files, or a held backup was released.',
  copies_kept: 'Expired backups or copies could not be deleted.',
  update_available: 'A service has updates available.',
  update_success: 'An update succeeded.',
  update_failed: 'A service update or a node upgrade failed.',
  rollback_executed: 'An update was rolled back.',
  image_mismatch: 'After a rollback or a restore, a container runs another image than its definition names.',
  service_down: 'A service failed its health checks.',
  check_failed: 'A health check could not run, for example because a program is missing.',
  service_recovered: 'A service passes its health checks again.',
  external_access_failed: 'The `external_url` of a service is unreachable.',
  certificate_expiring: 'A certificate expires within the `certificate_days` of its health check.',
  disk_space_warning: 'A storage or a backup folder is almost full.',
  quorum_lost: 'The cluster lost quorum.',
  node_down: 'A node is offline.',
  file_not_used: 'The daemon could not load the changed config file and keeps the previous settings.',
  cluster_problem: 'The hourly `homelab doctor` check found a new problem, or a problem was resolved.',
  channel_failed: 'A notification channel cannot deliver notifications.',
  restore_test_success: 'A restore test passed.',
  restore_test_failed: 'A restore test failed.',
  reboot_required: 'A service needs a reboot to complete its updates.',
  restore_test_overdue: 'No backup of a service was tested for two periods.',
}

/** Returns the keys that all types share, then one subsection per type. */
function typeSections(noun, sharedKeys, variants, keyTable) {
  const types = variants.map(({properties}) => properties.type.const)
  const shared = pickKeys(variants[0], (key) => sharedKeys.includes(key))
  shared.properties = {type: {enum: types, description: `${noun} type.`}, ...shared.properties}
  const sections = variants.flatMap((variant) => {
    const {const: type, description} = variant.properties.type
    const own = pickKeys(variant, (key) => !(key in shared.properties))
    return [`### ${noun} type ${code(type)}`, prose(description), keyTable(own)]
  })
  return [keyTable(shared), ...sections]
}

/** The schema cannot mark a secret as required, because four different keys can supply it. */
function withRequiredSecrets(variant) {
  const {settings} = CHANNELS.find(({type}) => type === variant.properties.type.const)
  const secrets = Object.keys(settings).filter((key) => isSecret(settings[key]) && settings[key].required)
  return {...variant, required: [...variant.required, ...secrets]}
}

/** The schema allows the keys of all service types at once, so the keys of each type come from its own definition. */
function serviceSections([service], keyTable) {
  const shared = pickKeys(service, (key) => !SERVICES.some(({settings}) => key in settings))
  const types = SERVICES.flatMap(({description, settings, type}) => [
    `### Service type ${code(type)}`,
    prose(description),
    keyTable(z.toJSONSchema(z.object(settings), {io: 'input'})),
  ])
  const presets = [...PRESETS].flatMap(([name, settings]) => [
    `### Service type ${code(name)}`,
    `The service type ${code(name)} is a preset for the settings below. Keys that you set on the service override them. If you set \`compose\`, the service is backed up as a Docker Compose project instead.`,
    codeBlock('yaml', stringify(settings).trim()),
  ])
  return [keyTable(shared), ...types, ...presets]
}

function eventTable() {
  const rows = EVENT_NAMES.map((name) => {
    if (!(name in EVENT_MEANINGS)) throw new Error(`Add the event "${name}" to EVENT_MEANINGS.`)
    return [code(name), code(isFailureEvent(name) ? 'failure' : 'success'), EVENT_MEANINGS[name]]
  })
  return table(['Event', 'Group', 'Meaning'], rows)
}

function ignoredKeyList() {
  const keys = [...IGNORED_KEYS, ['services[].node', 'the autopilot detects which node a guest is on']]
  return keys.map(([key, reason]) => `- ${code(key)}: ${reason}.`).join('\n')
}

export function autopilotPage() {
  const customSections = {
    'services[]': serviceSections,
    'services[].health_checks[]': (variants, keyTable) => typeSections('Check', ['timeout'], variants, keyTable),
    'notifications[]': (variants, keyTable) =>
      typeSections('Channel', ['name', 'on'], variants.map(withRequiredSecrets), keyTable),
  }
  return [
    '# Autopilot configuration',
    'The file `homelab-autopilot.yaml` defines what the autopilot backs up, monitors and updates. `homelab autopilot init` creates it, and `homelab autopilot validate` checks it.',
    codeBlock('yaml', EXAMPLE),
    'The autopilot looks for its config file in the config folder and then in `/etc/homelab-autopilot`. One in the current folder takes precedence after you approve it with `homelab config trust`. Use `--file` or `HOMELAB_AUTOPILOT_FILE` to select a different file.',
    'Files in the `services.d` folder next to the config file define additional services. `homelab autopilot schema` prints a JSON Schema for editors.',
    '## Value types',
    table(['Type', 'Format'], VALUE_TYPES),
    'Every secret has four alternative keys, such as `password`, `password_command`, `password_file` and `password_env`. Set only one of them.',
    'In the headings below, `[]` marks the entries of a list. A key with an empty Default column is optional and not set by default.',
    ...keySections(autopilotJsonSchema(), 'Top-level keys', customSections),
    '## Events',
    'The `on` key of a notification channel accepts event names and the groups `failure`, `success` and `all`.',
    eventTable(),
    '## Keys with a fixed value',
    'The autopilot always behaves as these values say. `homelab autopilot validate` warns about any other value.',
    FIXED_KEYS.map(([key, reason, value]) => `- ${code(`${key}: ${value}`)}: ${reason}.`).join('\n'),
    '## Keys without effect',
    'These keys are accepted so that existing config files load. `homelab autopilot validate` warns about each one, and you can remove them.',
    ignoredKeyList(),
  ]
}
