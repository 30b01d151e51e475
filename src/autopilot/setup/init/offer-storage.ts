import {okAsync} from 'neverthrow'
import type {BaseCommand} from '../../../cli/base-command.js'
import {applyOptions} from '../../../cli/change.js'
import {wordsOf} from '../../../cli/storage/flags.js'
import {problemsOf} from '../../../cli/storage/table.js'
import {defined} from '../../../domain/defined.js'
import {EXIT_CODES} from '../../../domain/failure.js'
import {checkNewStorage, flagOf, type NewStorage, type StorageValues} from '../../../domain/storage/new-storage.js'
import {homelab, prose, runOn, type Advice} from '../../../domain/text/advice.js'
import {StorageChangeService} from '../../../services/storage/change.js'
import type {Autopilot} from '../../core/autopilot.js'
import {ClusterReads} from '../../platforms/proxmox/reads.js'
import {clusterDifferences, declaredStorages, type DeclaredStorage} from '../declared-storages.js'

interface OfferOptions {
  readonly mayAsk: boolean
  /** False for an unapproved project file, which could send any secret on this machine to a server of its choice. */
  readonly isTrusted: boolean
  /** The context for the printed command. */
  readonly context: string | undefined
}

/**
 * Offers to add each storage that the config file describes and the cluster lacks, or prints the command for it. Ends
 * the command if a storage is invalid or refused. Sets the exit code to `partial` if a new storage is not active.
 * @returns the names of the storages that are still missing
 */
export async function offerStorages(
  command: BaseCommand,
  autopilot: Autopilot,
  {context, isTrusted, mayAsk}: OfferOptions,
): Promise<string[]> {
  const {backup, file, login} = autopilot.settings
  if (declaredStorages(backup).length === 0) return []

  for (const text of await clusterDifferences(autopilot)) await command.warning(text)

  const definitions = await command.unwrap(ClusterReads.of(await command.unwrap(autopilot.cluster())).definitions())
  const names = new Set(definitions.map(({storage}) => storage))
  const missing: string[] = []
  for (const declared of declaredStorages(backup, definitions).filter(({existing}) => existing === undefined)) {
    const request = command.unwrap(checkNewStorage(requestFor(declared, names)))
    names.add(request.storage)
    const {datastore, path, server} = request.values
    const problem = `the cluster has no storage for ${path ?? `datastore ${datastore} on ${server}`}`
    if (!isTrusted) {
      command.note(
        prose`no storage is added from ${file}, which is not approved; to approve it: ${homelab`config trust ${file}`}`,
      )
    }

    if (isTrusted && mayAsk && command.prompt.possible) {
      command.note(problem)
      if (await command.unwrap(command.prompt.confirm(`Add it as storage ${request.storage}?`, '--yes', true))) {
        await addStorage(command, autopilot, request)
        continue
      }
    }

    await command.warning(prose`${problem}. To add it: ${addCommand(request, context)}`)
    missing.push(request.storage)
    if (path === undefined) {
      command.note('that command asks for the password; in a script, add --password-stdin and --fingerprint')
    } else {
      command.note(`if ${path} is below its mount point, pass that mount point to --is-mountpoint`)
    }

    if (login !== undefined) command.note(`run that command in the context of the cluster that ${file} connects to`)
  }

  return missing
}

function requestFor({type, values}: DeclaredStorage, usedNames: ReadonlySet<string>): NewStorage {
  const base = type === 'pbs' ? 'pbs' : 'backups'
  let storage = base
  for (let number = 2; usedNames.has(storage); number++) storage = `${base}-${number}`

  // Without is_mountpoint, Proxmox VE writes to the system disk while the share is not mounted.
  const defaults = type === 'pbs' ? {username: 'root@pam'} : {is_mountpoint: 'yes'}
  return {storage, type, values: {...defaults, ...values, content: 'backup'}}
}

function addCommand({storage, type, values}: NewStorage, context: string | undefined): Advice {
  // The form --flag=value keeps a value that starts with a dash from becoming a flag.
  const flags = Object.entries<StorageValues[string]>({...values, ...defined({context})})
    .filter(([, value]) => value !== false)
    .map(([option, value]) => (value === true ? flagOf(option) : `${flagOf(option)}=${value}`))
  return homelab`proxmox storage add ${type} ${storage} ${flags}`
}

async function addStorage(command: BaseCommand, autopilot: Autopilot, request: NewStorage): Promise<void> {
  const isServer = request.type === 'pbs'
  const values = isServer ? await withFingerprint(command, request.values) : await withMount(command, request.values)
  const askPassword = () => command.prompt.secret(`Password of ${values['username']}:`, '--yes')
  const readPassword = autopilot.settings.backup.serverLogin?.password ?? askPassword
  const read = () => (isServer ? readPassword().map((password) => ({password})) : okAsync({}))
  const changes = (await command.unwrap(autopilot.cluster())).service(StorageChangeService)
  const plan = await command.unwrap(changes.planAddition({...request, values}, {native: {}, read}, 4))
  const problems = problemsOf(await command.unwrap(plan.apply(applyOptions(command, {}))))
  command.note(`storage ${request.storage} was added`)
  for (const problem of problems) await command.warning(problem)
  if (problems.length > 0) command.endWith(EXIT_CODES.partial)
}

async function withFingerprint(command: BaseCommand, values: StorageValues): Promise<StorageValues> {
  if ('fingerprint' in values) return values

  command.note(
    prose`to see the fingerprint, run on the backup server: ${runOn('host')`proxmox-backup-manager cert info`}`,
  )
  const answer = await ask(command, 'Fingerprint (Enter if the nodes trust the certificate):')
  // People paste the whole line of that command.
  const fingerprint = answer?.replace(/^Fingerprint \(sha256\): */i, '')
  return {...values, ...defined({fingerprint})}
}

async function withMount(command: BaseCommand, values: StorageValues): Promise<StorageValues> {
  const path = String(values['path'])
  const nodes = values['nodes'] ?? wordsOf(await ask(command, 'Nodes that mount it, with commas (Enter for all):'))
  const answer = (await ask(command, `Mount point of the disk or share (Enter for ${path}):`)) ?? path
  const mountPoint = answer.replace(/\/+$/, '')
  if (mountPoint === '' || !`${path}/`.startsWith(`${mountPoint}/`)) {
    command.fail('usage', `the mount point must be ${path} or one of its parent folders, other than /`)
  }

  return {...values, ...defined({nodes}), is_mountpoint: mountPoint}
}

/** Returns undefined for an empty answer. */
async function ask(command: BaseCommand, question: string): Promise<string | undefined> {
  return (await command.unwrap(command.prompt.text(question, '--yes'))).trim() || undefined
}
