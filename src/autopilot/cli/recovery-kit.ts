import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {Document} from 'yaml'
import type {ContextSettings} from '../../config/configuration.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {shellLine} from '../../domain/text/shell-words.js'
import type {Autopilot} from '../autopilot.js'
import {signingKeyOf} from '../destinations/signing.js'
import {repositoryLogins, smallText} from '../recovery/passwords.js'
import {withoutLogin} from '../settings/location.js'
import type {BackupSettings, ServiceSettings} from '../settings/settings.js'
import {copyTargets, destinationsOf, isInCluster, PRIMARY} from '../settings/target.js'
import {shareOf} from '../state/backup-folder.js'
import {sshInKit} from './recovery-ssh.js'
import {storagesInKit} from './recovery-storages.js'

const FILE = 'recovery.yaml'
const STDOUT = 1
/** The key that signs backups of files. */
const KEY = 'backup-key'

/** A file that is needed on a new computer. */
interface KitFile {
  readonly name: string
  readonly text: string
}

/** Everything that is needed to restore services on a new computer. */
export interface Kit {
  readonly computer: string
  readonly at: string
  readonly places: readonly {readonly name: string; readonly address: string; readonly services: readonly string[]}[]
  readonly files: readonly KitFile[]
  /** Commands in their order, each with its purpose. */
  readonly steps: readonly {readonly why: string; readonly command: string}[]
  /** The fingerprints of the encryption keys among the files, by their storage. */
  readonly keys: Readonly<Record<string, string>>
  /** What is needed as well, but could not be read. */
  readonly missing: readonly string[]
}

export async function recoveryKit(
  autopilot: Autopilot,
  cluster: ContextSettings | undefined,
): Promise<Result<Kit, Failure>> {
  const {settings, timing} = autopilot
  const logins = await repositoryLogins(autopilot)
  if (logins.isErr()) return err(logins.error)
  const stored = settings.services.filter((service) => service.backup)
  const destinations = destinationsOf(settings)
  const files = destinations.map(({backup, name}) => destinationInKit(name, backup, logins.value.get(name)))
  // The first backup would generate the signing key, too late for a kit that is printed during the setup.
  if (destinations.some(({backup}) => (backup.root ?? backup.repository) !== undefined)) signingKeyOf(autopilot, true)
  const {keyFile} = autopilot.installation
  const key = keyFile !== undefined && fs.existsSync(keyFile) ? fs.readFileSync(keyFile, 'utf8') : undefined
  const [main, ...others] = files.map(({keys}) => keys)
  const copies = settings.copies.flatMap(({isSynced, name}, at) => (isSynced ? [] : {name, ...others[at]}))
  const jobs = settings.copies.flatMap(({backup: {server}, name}) =>
    server === undefined ? [] : {name, target_server: server.server, target_datastore: server.datastore},
  )
  const hasGuests = cluster !== undefined && stored.some((service) => isInCluster(service))
  const storages = hasGuests ? await storagesInKit(autopilot) : {files: [], keys: {}, missing: [], steps: []}
  const ssh = await sshInKit(destinations, autopilot.programs)
  const document = new Document({
    backup: {
      ...main,
      ...(jobs.length > 0 && {proxmox_backup_server: {...settings.backup.server, sync_jobs: jobs}}),
      ...(copies.length > 0 && {copies}),
    },
    services: stored.map((service) => fileOfService(service)),
  })
  const targets = copyTargets(settings, stored)
  const servicesAt = (name: string): string[] =>
    name === PRIMARY
      ? stored.map((service) => service.name)
      : targets.filter(({destination}) => destination.name === name).map(({service}) => service.name)
  return ok({
    computer: os.hostname(),
    at: new Date(timing.now()).toISOString(),
    places: destinations.map(({backup, name}) => ({name, address: addressOf(backup), services: servicesAt(name)})),
    files: [
      {name: FILE, text: document.toString({lineWidth: 0})},
      ...(key === undefined ? [] : [{name: KEY, text: key}]),
      ...files.flatMap((destination) => destination.files.map(({name, text}) => ({name, text}))),
      ...storages.files,
      ...ssh.files,
    ],
    keys: storages.keys,
    missing: [...storages.missing, ...ssh.missing],
    steps: [
      ...(hasGuests
        ? [{why: 'Log in to the cluster', command: shellLine(['homelab', 'auth', 'login', ...cluster.endpoints])}]
        : []),
      ...storages.steps,
      ...(key === undefined
        ? []
        : [
            {
              why: 'Install the key that verifies the signatures of your backups',
              command: `install -D -m 600 ${KEY} ~/.config/homelab/secrets/${KEY}`,
            },
          ]),
      ...ssh.steps,
      {why: 'List the backups', command: `homelab autopilot backup list --file ${FILE}`},
      ...stored.map((service) => ({why: `Restore ${service.name}`, command: restoreCommand(service)})),
    ],
  })
}

function destinationInKit(
  name: string,
  {backend, nodePaths, path: folder, repository, root, server, storage}: BackupSettings,
  login: Readonly<Record<string, string>> | undefined,
): {readonly keys: object; readonly files: readonly KitFile[]} {
  const {RESTIC_PASSWORD: password, RESTIC_REPOSITORY: address, ...variables} = login ?? {}
  const isRemote = repository !== undefined && !path.isAbsolute(repository)
  const named = Object.entries(variables).flatMap(([key, value]) => {
    const text = smallText(value)
    return text === undefined ? [] : {key, name: `${name}-${key}${path.extname(value)}`, text}
  })
  const here = new Map(named.map((entry) => [entry.key, `./${entry.name}`]))
  const lines = Object.entries(variables).map(([key, value]) => `${key}=${quoted(here.get(key) ?? value)}\n`)
  const file = isRemote && lines.length > 0 ? `${name}.env` : undefined
  // The config file would expand ${NAME} in a password as a variable.
  const ownFile = password !== undefined && /\$\{\w+\}/.test(password) ? `${name}.password` : undefined
  return {
    keys: defined({
      storage,
      root,
      // Always set, because a copy would otherwise inherit the backend of the primary destination.
      backend: root === undefined && repository === undefined ? undefined : backend,
      repository: repository === undefined ? undefined : address,
      repository_password: ownFile ? undefined : password,
      repository_password_file: ownFile,
      environment_file: file,
      proxmox_backup_server: server,
      direct_storage:
        folder === undefined && Object.keys(nodePaths).length === 0
          ? undefined
          : defined({path: folder, node_paths: nodePaths}),
    }),
    files: [
      ...(ownFile === undefined ? [] : [{name: ownFile, text: `${password}\n`}]),
      ...(file === undefined ? [] : [{name: file, text: lines.join('')}, ...named]),
    ],
  }
}

/** Quotes a value for an environment file, which has three kinds of quotes and no escapes. */
function quoted(value: string): string {
  const quote = ["'", '`', '"'].find((candidate) => !value.includes(candidate)) ?? ''
  return `${quote}${value}${quote}`
}

/** Returns the keys of a service that matter for a restore. */
function fileOfService(service: ServiceSettings): object {
  const {compose, container, domain, host, name, paths, plugin, project, restorePaths, storage, type, vmid} = service
  return defined({
    name,
    type,
    vmid,
    storage,
    compose,
    project,
    container,
    domain,
    plugin: plugin?.name,
    host: host && (host.port === undefined ? host.destination : `${host.destination}:${host.port}`),
    backup_paths: paths.length === 0 ? restorePaths : paths,
  })
}

function addressOf({path: folder, repository, root, server, storage}: BackupSettings): string {
  const share = root === undefined ? undefined : shareOf(root)
  const addresses = [
    root && (share === undefined ? root : `${root} (${share})`),
    repository && withoutLogin(repository),
    storage && `storage ${storage} of the cluster`,
    server && `datastore ${server.datastore} of ${server.server}`,
    folder && `${folder} on the nodes`,
  ]
  return addresses.filter((address) => address !== undefined).join(', ')
}

function restoreCommand(service: ServiceSettings): string {
  const words = ['homelab', 'autopilot', 'backup', 'restore', service.name, '--file', FILE]
  return shellLine(isInCluster(service) ? words : [...words, '--to', `./${service.name}`])
}

/** Makes sure that nobody else can read the file that the kit is written to. */
export function protectOutput(): void {
  try {
    const stats = fs.fstatSync(STDOUT)
    if (stats.isFile()) fs.fchmodSync(STDOUT, stats.mode & 0o700)
  } catch {
    // It belongs to somebody else.
  }
}

export const PRIVATE = 'Keep it in another building than your computers. Anyone who has it can read your backups.'

/** Returns the paragraphs at the end of the page. */
export function closingNotes(missing: readonly string[]): string[] {
  return [
    'A restore uses the nearest destination that has the newest backup. To choose one, add e.g. --from cloud.',
    `For a service that is newer than this page, add it to ${FILE}: {name: NAME, type: generic, backup: false}, or with type vm or lxc.`,
    ...missing.map((item) => `This page lacks ${item}.`),
  ]
}

export function kitMarkdown({at, computer, files, missing, places, steps}: Kit): string {
  return [
    `# Recovery kit of ${computer}`,
    `Made on ${at.slice(0, 10)}. ${PRIVATE}`,
    '## Where the backups are',
    places
      .map(({address, name, services}) => `- **${name}**: ${address} (${services.join(', ') || 'no services yet'})`)
      .join('\n'),
    '## Start from nothing',
    'On any Linux computer with `homelab`, `restic` and `zstd`, save these files in a new folder, and make them private (`chmod 600 *`).',
    ...files.flatMap(({name, text}) => [`\`${name}\`:`, `\`\`\`\n${text.trimEnd()}\n\`\`\``]),
    'Then run, in this folder:',
    steps.map(({command, why}, index) => `${index + 1}. ${why}: \`${command}\``).join('\n'),
    ...closingNotes(missing),
  ].join('\n\n')
}
