import {err, ok, type Result} from 'neverthrow'
import {Document, Scalar, visit} from 'yaml'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Programs} from '../core/programs/program.js'
import {validName} from '../core/settings/known-guest.js'
import type {Declaration, FoundService, HostSetup} from '../platforms/host-kind.js'
import {HOSTS} from '../platforms/host-kinds.js'
import type {AutopilotDraft} from '../platforms/proxmox/discovery.js'
import {pluginOf} from './plugins.js'

type Fields = Readonly<Record<string, unknown>>

/** The user's choices for a new config file. The guests and storages of the cluster are passed separately. */
export interface DraftChoices {
  readonly context?: string | undefined
  readonly timeZone?: string | undefined
  readonly hosted?: readonly FoundService[]
  /** Folder on this machine for file backups. */
  readonly root?: string | undefined
  /** The restic repository for file backups, in place of `root`. */
  readonly repository?: string | undefined
  /** The disk of the autopilot's container that holds `root`, as for `deploy --mount`. */
  readonly mount?: string | undefined
  /** The storage format for file backups. Default: `restic`. */
  readonly backend?: 'files' | 'restic'
  /** The settings that open the encrypted file backups, such as `repository_password_file`. */
  readonly password?: Fields | undefined
  /** Guests that are not backed up. */
  readonly except?: readonly string[]
  readonly channels?: readonly Fields[]
  readonly copies?: readonly Fields[]
  readonly updates?: 'apply' | 'report' | undefined
}

/** Formats a value as one line of YAML. */
export function inline(value: unknown): string {
  const document = new Document(value)
  visit(document, {
    Scalar(_key, node) {
      if (/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u.test(String(node.value))) node.type = Scalar.QUOTE_DOUBLE
    },
  })
  const style = {
    collectionStyle: 'flow',
    doubleQuotedMinMultiLineLength: Infinity,
    flowCollectionPadding: false,
    lineWidth: 0,
  } as const
  return escapeControls(document.toString(style).trimEnd())
}

/** Escapes the control characters that JSON and YAML leave in double-quoted strings, because terminals act on them. */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[\u007F-\u009F\p{Bidi_Control}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u${character.codePointAt(0)!.toString(16).padStart(4, '0')}`,
  )
}

/**
 * Returns the text of a new config file. Example lines start with `#` and no space, so deleting the `#` activates them.
 * @param draft undefined for a setup without Proxmox VE
 */
export function draftText(draft: AutopilotDraft | undefined, choices: DraftChoices): string {
  const {backend = 'restic', channels = [], context, copies = [], except = [], hosted = [], root, updates} = choices
  const {coverage, isPinned, services = [], storage} = draft ?? {}
  const {mount, repository} = choices
  const rootPlace = mount === undefined ? 'on this machine' : "in the autopilot's container"
  const password = Object.entries(choices.password ?? {})
  const set = (key: string, value: unknown, example: string, what = ''): string =>
    `${value === undefined ? `#${key}: ${example}` : `${key}: ${inline(value)}`}${what && `  # ${what}`}`
  const lines = [
    String(prose`# To change this file: ${homelab`autopilot add --help`}, or ${homelab`autopilot edit`}`),
    '# To enable an example line, such as #except, remove the leading #.',
    ...(context === undefined ? [] : [`hypervisor: ${inline({context})}`]),
    set('timezone', choices.timeZone, 'Europe/Berlin'),
    'backup:',
    `  schedule: "03:30"${coverage === undefined ? '' : '  # Proxmox jobs keep their own schedule and retention'}`,
    isPinned
      ? `  ${set('storage', storage, 'nas', 'Proxmox storage for VMs and containers')}`
      : `  ${set('fallback_storage', storage, 'nas', 'Proxmox storage for guests that no backup job covers')}`,
    repository === undefined
      ? `  ${set('root', root, '/mnt/backups', `folder ${rootPlace} for file backups`)}`
      : `  repository: ${inline(repository)}  # for file backups`,
    `  backend: ${backend}  # ${BACKEND_REMARKS[choices.password === undefined ? backend : 'encrypted']}`,
    ...password.map(([key, value]) => `  ${key}: ${inline(value)}`),
    '  retention: {keep_last: 3, keep_daily: 14, keep_weekly: 8, keep_monthly: 6}',
    '  restore_testing: {enabled: true}  # tests every service once a month',
    ...(draft === undefined
      ? []
      : ["  system_files: true  # backs up each node's fstab, kernel options, etc. over SSH"]),
    copies.length === 0 ? `  #copies: ${COPY}  # a second destination` : '  copies:',
    ...copies.map((copy) => `    - ${inline(copy)}`),
    ...(mount === undefined ? [] : ['deploy:', `  mount: ${inline(mount)}  # deleted together with the container`]),
    set(
      'updates',
      updates && {services: 'all', mode: updates},
      '{services: all, mode: apply}',
      'guests and Compose projects',
    ),
    'notifications:',
    ...channels.map((channel) => `  - ${inline(channel)}`),
    ...(channels.length > 0
      ? []
      : [
          '  #- {type: ntfy, url: "https://ntfy.sh/my-lab"}',
          '  #- {type: email, smtp_host: smtp.example.org, from: lab@example.org, to: me@example.org}',
        ]),
    ...(draft === undefined
      ? []
      : [
          'guests: all  # VMs and containers, including new ones',
          set('except', except.length === 0 ? undefined : except, '[scratch]'),
        ]),
    ...declarationLines(declarationsOf(hosted)),
    'services:',
    ...services.flatMap((service) => guestLines(service)),
    ...hostedLines(hosted, new Set(services.map(({name}) => name))).map((line) => `  - ${line}`),
    '  #- {name: pve1-config, type: host, host: root@pve1}',
    '  #- {name: photos, type: generic, backup_paths: [/srv/photos]}  # needs backup.root, too',
  ]
  return `${lines.join('\n')}\n`
}

/** Returns the top-level config entries that these services need, such as their ESXi hosts, without duplicates. */
export function declarationsOf(hosted: readonly FoundService[]): Declaration[] {
  return [...new Set(compact(hosted.map(({declaration}) => declaration)))]
}

function declarationLines(declarations: readonly Declaration[]): string[] {
  return [...new Set(declarations.map(({section}) => section))].flatMap((name) => [
    `${name}:`,
    ...declarations.filter(({section}) => section === name).map(({entry}) => `  - ${inline(entry)}`),
  ])
}

const BACKEND_REMARKS = {
  encrypted: 'stores only changes, encrypted with the password below',
  files: 'each backup is a full archive; use restic to store only changes',
  restic: 'stores only changes; the repository password is in restic.password in the backup.root folder',
} as const
const COPY = '[{name: cloud, repository: "sftp:me@example.org:/homelab", repository_password_file: ~/.homelab-copies}]'

const HELPER_SCRIPT_WARNING = 'runs a script from the internet as root'

/**
 * Returns the config file lines for a guest that needs its own settings. Updates by a community helper script are only
 * suggested, as a commented-out example.
 */
function guestLines(service: AutopilotDraft['services'][number]): string[] {
  const {hasHelperScript, isExcluded, name, storage, type, vmid} = service
  if (isExcluded || storage !== undefined) return [`  - ${guestLine(service)}`]

  const example = inline({name, type, vmid, update: {strategy: 'helper-script'}})
  return hasHelperScript ? [`  #- ${example}  # ${HELPER_SCRIPT_WARNING}`] : []
}

/** Formats a guest as a service entry of the config file. */
export function guestLine({
  hasHelperScript,
  isExcluded,
  name,
  sameNode,
  stopped,
  storage,
  type,
  vmid,
}: AutopilotDraft['services'][number]): string {
  const fields = {
    name,
    type,
    vmid,
    ...defined({storage}),
    ...(isExcluded && {backup: false}),
    ...(stopped === true && {health_checks: []}),
  }
  const remarks = [
    ...(isExcluded ? ['excluded from a Proxmox job'] : []),
    ...(sameNode ? ['backups stay on the same node'] : []),
    ...(hasHelperScript
      ? [`to update the app in this container, add update: {strategy: helper-script}, which ${HELPER_SCRIPT_WARNING}`]
      : []),
  ]
  return remarks.length === 0 ? inline(fields) : `${inline(fields)}  # ${remarks.join('; ')}`
}

/**
 * Formats discovered services as config file entries. Names that are taken get a number, and invalid characters are
 * replaced.
 */
export function hostedLines(hosted: readonly FoundService[], taken: Set<string>): string[] {
  return hosted.map(({consistency, host, name, nameSetting, options, settings, type}) => {
    const plain = validName(name, type)
    let unique = plain
    for (let count = 2; taken.has(unique); count++) unique = `${plain}-${count}`

    taken.add(unique)
    const own = nameSetting !== undefined && unique !== name && {[nameSetting]: name}
    return inline({name: unique, type, ...defined({host}), ...settings, ...own, ...options, ...defined({consistency})})
  })
}

/**
 * Discovers the services that run on hosts. If a host cannot be scanned, fails with that host's error, such as
 * `unreachable`.
 * @param hosts SSH destinations, `localhost` for this machine, or a plugin such as `plugin:incus`
 * @param configFile the config file, next to which the plugins are stored
 */
export async function servicesOnHosts(
  hosts: readonly string[],
  programs: Programs,
  configFile: Parameters<typeof pluginOf>[1],
  setup?: HostSetup,
): Promise<Result<ReadonlyMap<string, readonly FoundService[]>, Failure>> {
  const found = new Map<string, readonly FoundService[]>()
  for (const host of hosts) {
    const kind = HOSTS.find(({prefix}) => host.startsWith(prefix))!
    const services = await kind.find(
      host.slice(kind.prefix.length),
      programs,
      (plugin) => pluginOf({plugin}, configFile),
      setup,
    )
    if (services.isErr()) return err(services.error)

    found.set(host, services.value)
  }

  return ok(found)
}
