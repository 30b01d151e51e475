import {err, errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {pvesmCommand} from '../../domain/guest/native-command.js'
import {nodeNotFound} from '../../domain/node/node.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {
  checkNewStorage,
  checkStorageValues,
  matchesDefinition,
  matchesStorageValue,
  withNewerContent,
  type NewStorage,
  type StorageValues,
} from '../../domain/storage/new-storage.js'
import {releaseOf, storageTypeOf} from '../../domain/storage/types.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {esxiLoginProblem} from '../../repositories/failure.js'
import {objectionWarning, explainProblem, schemaObjections} from '../../repositories/parameter-errors.js'
import {StorageRepository, type StorageParameters} from '../../repositories/storage/storages.js'
import {ReleaseGate} from '../access/release.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {retryIfLost} from '../operation/repeat.js'
import {Service} from '../service.js'
import {BackupLosses} from './backup-losses.js'
import {StorageService, type StorageReport} from './storages.js'

/** Passwords and keys, which are read only when the change is made. */
export interface StorageSecrets {
  /** How the secrets are written in command lines for a shell. */
  readonly native: StorageParameters
  read(): ResultAsync<StorageParameters, Failure>
}

/** A new storage as `--dry-run` prints it. */
export interface AdditionPreview {
  /** `none` means that the storage already exists with these settings. */
  readonly action: 'add' | 'none'
  readonly storage: string
  readonly type: string
  readonly parameters: StorageValues
  readonly nodes: readonly string[]
}

/** A storage change as `--dry-run` prints it, with only the values that differ. */
export interface ChangePreview {
  readonly action: 'set'
  readonly storage: string
  readonly parameters: StorageValues
  /** Options that are reset to their defaults. */
  readonly remove: readonly string[]
}

export interface SwitchPreview {
  readonly action: 'disable' | 'enable'
  readonly storage: string
  readonly changed: boolean
}

export interface StorageSettings {
  /** Comma-separated entries to add to the storage's current lists. */
  readonly add?: {readonly content?: string; readonly nodes?: string}
  readonly values: StorageValues
  readonly remove: readonly string[]
}

interface StorageChange extends StorageSettings {
  readonly definition: StorageDefinition
}

/** The storage after the change, and its state on each node. */
export interface StorageOutcome extends StorageReport, TaskResult {
  readonly changed: boolean
}

/** Options of every type that can be reset. */
const REMOVABLE = ['bwlimit', 'content', 'disable', 'nodes', 'shared']

/** Adds storages, and changes their configuration. `parallel` is the number of nodes whose state is read at the same time. */
export class StorageChangeService extends Service {
  private readonly definitions = this.pve.repository(StorageRepository)
  private readonly storages = this.pve.service(StorageService)
  private readonly releases = this.pve.service(ReleaseGate)

  planAddition(
    request: NewStorage,
    secrets: StorageSecrets,
    parallel: number,
  ): ResultAsync<Plan<AdditionPreview, StorageOutcome>, Failure> {
    return this.steps(async function* () {
      const checked = yield* checkNewStorage(request)
      const {storage, type, values} = checked
      yield* this.supportsType(type)
      yield* this.supported(values)

      const [definitions, resources] = yield* ResultAsync.combine([
        this.definitions.list(),
        this.cluster.resources('node'),
      ] as const)
      const existing = definitions.find((definition) => definition.storage === storage)
      if (existing !== undefined && !matchesDefinition(existing, checked)) return err(alreadyExists(existing))

      const nodes = yield* membersFrom(values['nodes'], resources)
      yield* baseProblem(values, definitions)

      const changes = existing === undefined
      const plan = makePlan<AdditionPreview, StorageOutcome>({
        preview: {action: changes ? 'add' : 'none', storage, type, parameters: values, nodes},
        changes,
        commands: [
          {
            node: nodes[0] ?? '',
            command: pvesmCommand('add', [type, storage], {...values, ...secrets.native}),
          },
        ],
        apply: ({signal}) =>
          (changes ? this.add(checked, secrets) : okAsync(undefined))
            .andThen(() => this.storages.show(storage, {parallel, ...defined({signal})}))
            .map((report) => ({...report, changed: changes})),
      })
      return ok(plan)
    })
  }

  /**
   * Plans a change of options, and refuses those that cannot be changed. `before` is the current configuration.
   * The plan is destructive if a new retention policy would delete backups. A warning describes them.
   */
  planChange(
    name: string,
    settings: StorageSettings,
    secrets: StorageSecrets,
    parallel: number,
  ): ResultAsync<Plan<ChangePreview, StorageOutcome> & {readonly before: StorageDefinition}, Failure> {
    return this.steps(async function* () {
      const change = yield* this.compare(name, settings)
      const {definition, remove, values} = change
      const kept = Object.entries(definition.options).filter(([option]) => !remove.includes(option))
      const after = {...Object.fromEntries(kept), ...values}
      const losses = yield* this.pve.service(BackupLosses).ofStorage(name, definition.options, after)
      const parameters = {...values, ...secrets.native, ...(remove.length > 0 && {delete: remove.join(',')})}
      const preview = {action: 'set' as const, storage: name, parameters: values, remove}
      const command = pvesmCommand('set', [name], parameters)
      return ok({
        ...this.planSetting(change, preview, secrets, parallel),
        commands: [{node: definition.nodes?.[0] ?? 'any node', command}],
        before: definition,
        warnings: [...(await this.objections(name, values).unwrapOr([])), ...losses],
        destructive: losses.length > 0,
      })
    })
  }

  planSwitch(
    name: string,
    enabled: boolean,
    parallel: number,
  ): ResultAsync<Plan<SwitchPreview, StorageOutcome>, Failure> {
    const action = enabled ? 'enable' : 'disable'
    const settings = enabled ? {values: {}, remove: ['disable']} : {values: {disable: true}, remove: []}
    const secrets: StorageSecrets = {native: {}, read: () => okAsync({})}
    return this.compare(name, settings).map((change) =>
      this.planSetting(change, {action, storage: name, changed: hasChanges(change)}, secrets, parallel),
    )
  }

  /** Warnings about the values that the bundled schema rejects. The server decides about them. */
  private objections(storage: string, values: StorageValues): ResultAsync<string[], Failure> {
    const sent = Object.entries(values).map(
      ([option, value]) => [option, String(typeof value === 'boolean' ? Number(value) : value)] as const,
    )
    return this.releases.version().map(async (release) => {
      const errors = await schemaObjections(
        {release, method: 'put', path: `/storage/${storage}`},
        Object.fromEntries(sent),
      )
      return Object.entries(errors).map(([option, problem]) =>
        objectionWarning(option, explainProblem(problem, release)),
      )
    })
  }

  private planSetting<P extends object>(
    {definition, remove, values}: StorageChange,
    preview: P,
    secrets: StorageSecrets,
    parallel: number,
  ): Plan<P, StorageOutcome> {
    const {digest, storage} = definition
    const changes = hasChanges({remove, values}) || Object.keys(secrets.native).length > 0
    const set = (hidden: StorageParameters) =>
      retryIfLost(() =>
        this.definitions.set(storage, {parameters: {...values, ...hidden}, remove, ...defined({digest})}),
      ).orElse((failed) => {
        // If the response was lost, the configuration shows whether the storage was changed. It does not show secrets.
        if (failed.kind !== 'outcome-unknown' || !hasChanges({remove, values})) return errAsync(failed)
        return this.compare(storage, {remove, values})
          .andThen((left) => (hasChanges(left) ? errAsync(failed) : okAsync(undefined)))
          .mapErr(() => failed)
      })
    return makePlan<P, StorageOutcome>({
      preview,
      changes,
      apply: ({signal}) =>
        (changes ? secrets.read().andThen(set) : okAsync(undefined))
          .andThen(() => this.storages.show(storage, {parallel, ...defined({signal})}))
          .map((report) => ({...report, changed: changes})),
    })
  }

  /** The settings that differ from the configuration now. */
  private compare(name: string, {add, remove, values}: StorageSettings): ResultAsync<StorageChange, Failure> {
    return this.steps(async function* () {
      const [definition, resources, isDescribed] = yield* ResultAsync.combine([
        this.storages.find(name),
        this.cluster.resources('node'),
        this.releases.isDescribed(),
      ] as const)

      const requested = {values: {...values, ...extendedLists(definition, add)}, remove}
      const checked = yield* possibleChange(definition, requested, isDescribed)
      yield* membersFrom(checked['nodes'], resources)
      yield* this.supported(checked)

      return ok({
        definition,
        values: Object.fromEntries(
          Object.entries(checked).filter(([option, value]) => !matchesStorageValue(definition, option, value)),
        ),
        remove: remove.filter((option) => isSet(definition, option)),
      })
    })
  }

  private add({storage, type, values}: NewStorage, secrets: StorageSecrets): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      const hidden = yield* secrets.read()
      const added = await retryIfLost(() => this.definitions.add(storage, type, {...values, ...hidden}))
      if (added.isOk()) return added

      // If the response was lost or late, the configuration shows whether the storage was added.
      const found = await this.storages.find(storage)
      if (found.isOk() && matchesDefinition(found.value, {type, values})) return ok()
      return err(type === 'esxi' ? explainEsxiLogin(added.error) : added.error)
    })
  }

  private supportsType(type: string): ResultAsync<void, Failure> {
    const since = storageTypeOf(type)?.since
    return since === undefined ? okAsync(undefined) : this.releases.require(`a storage of type ${type}`, since)
  }

  private supported(values: StorageValues): ResultAsync<void, Failure> {
    const gates = compact(Object.keys(values).map((option) => releaseOf(option)))
    if (/(?:^|,)import(?:,|$)/.test(String(values['content'] ?? ''))) {
      gates.push({what: 'content "import"', since: '8.3'})
    }

    return gates.reduce<ResultAsync<void, Failure>>(
      (before, {since, what}) =>
        before.andThen(() => this.releases.require(what, since, 'Omit this option on this server')),
      okAsync(undefined),
    )
  }
}

/** Explains why a node cannot log in to an ESXi host. Proxmox VE cannot pin its certificate, so a self-signed one fails. */
function explainEsxiLogin(failed: Failure): Failure {
  const problem = esxiLoginProblem(failed)
  if (problem === 'credentials') {
    return {...failed, kind: 'authentication', hint: 'Check --username and the password of the ESXi host'}
  }

  if (problem === undefined) return failed
  return {
    ...failed,
    kind: 'certificate-untrusted',
    hint: 'Install the CA certificate of the ESXi host on every node, and use the host name from its certificate. On a network that you trust, add --skip-cert-verification instead',
  }
}

function extendedLists({content, nodes}: StorageDefinition, add: StorageSettings['add'] = {}): StorageValues {
  const extend = (list: readonly string[], entries: string) => [...new Set([...list, ...entries.split(',')])].join(',')
  // Proxmox VE refuses `none` together with other types.
  const types = content.filter((type) => type !== 'none')
  return {
    ...(add.content !== undefined && {content: extend(types, add.content)}),
    // A storage without a list is on all nodes already.
    ...(add.nodes !== undefined && nodes !== undefined && {nodes: extend(nodes, add.nodes)}),
  }
}

/** The nodes in a list, or all nodes. */
function membersFrom(
  list: boolean | number | string | undefined,
  {nodes}: Pick<ClusterResources, 'nodes'>,
): Result<string[], Failure> {
  const members = nodes.map(({node}) => node).sort(naturalOrder)
  const desired = list === undefined ? members : String(list).split(',')
  const wrong = desired.find((node) => !members.includes(node))
  return wrong === undefined
    ? ok(desired)
    : err({...nodeNotFound(wrong, nodes), details: {field: 'nodes', node: wrong}})
}

/** Checks that the storage named by `--base` exists. LVM on an iSCSI LUN needs it. */
function baseProblem(values: StorageValues, definitions: readonly StorageDefinition[]): Result<void, Failure> {
  const [base] = String(values['base'] ?? '').split(':')
  if (base === undefined || base === '' || definitions.some(({storage}) => storage === base)) return ok(undefined)
  return fail('not-found', `storage "${base}" of --base not found`, {
    hint: prose`Add the iSCSI storage first: ${homelab`proxmox storage add iscsi NAME`}`,
    details: {field: 'base', storage: base},
  })
}

/** @param isDescribed false for a newer server, which decides itself about unknown options and content types */
function possibleChange(
  {type, ...definition}: StorageDefinition,
  {remove, values}: StorageSettings,
  isDescribed: boolean,
): Result<StorageValues, Failure> {
  const known = storageTypeOf(type)
  const twice = remove.find((option) => values[option] !== undefined)
  if (twice !== undefined) return fail('usage', `cannot set and delete ${twice} at once`, {details: {field: twice}})
  // Leave the validation of unknown storage types to the server.
  if (known === undefined) return ok(values)

  const options = [...known.changeable, 'bwlimit', 'content', 'nodes'].sort()
  const suitable = [...known.required, ...known.fixed, ...known.changeable, ...known.secret, ...REMOVABLE]
  for (const option of [...Object.keys(values), ...remove]) {
    // A storage may have options that are unknown here.
    const isSuitable = !isDescribed || suitable.includes(option) || Object.hasOwn(definition.options, option)
    if (!isSuitable || (option === 'shared' && known.shared !== 'as-defined')) {
      return fail('usage', `cannot change "${option}" of a storage of type ${type}`, {
        hint: `${didYouMean(option, options)}Options that can change: ${options.join(', ')}`,
        details: {field: option, type},
      })
    }

    const canChange = option === 'server' || known.changeable.includes(option)
    if (known.fixed.includes(option) || (known.required.includes(option) && (remove.includes(option) || !canChange))) {
      return fail('refused', `${option} of storage "${definition.storage}" cannot change`, {
        hint: `Remove the storage and add it again with the right ${option}; its contents are kept`,
        details: {field: option, storage: definition.storage},
      })
    }
  }

  return checkStorageValues(type, isDescribed ? known : withNewerContent(known, values), values)
}

function hasChanges({remove, values}: StorageSettings): boolean {
  return remove.length > 0 || Object.keys(values).length > 0
}

function isSet(definition: StorageDefinition, option: string): boolean {
  switch (option) {
    case 'content':
      return true
    case 'disable':
      return !definition.enabled
    case 'nodes':
      return definition.nodes !== undefined
    case 'shared':
      return definition.shared
    default:
      // The API never shows whether a secret is set, so assume that it is.
      return (
        definition.options[option] !== undefined || (storageTypeOf(definition.type)?.secret.includes(option) ?? false)
      )
  }
}

function alreadyExists({enabled, storage, type}: StorageDefinition): Failure {
  return failure(
    'already-exists',
    `storage "${storage}" already exists with other settings (type ${type}${enabled ? '' : ', disabled'})`,
    {
      hint: prose`To show it: ${homelab`proxmox storage show ${storage}`}. To change it: ${homelab`proxmox storage set ${storage}`}`,
      details: {storage, type},
      isDefinite: true,
    },
  )
}
