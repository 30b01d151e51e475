import {Args, Flags, type Command, type Interfaces} from '@oclif/core'
import {ResultAsync} from 'neverthrow'
import {
  flagOf,
  parametersOf,
  type Entry,
  type EntryField,
  type EntryKind,
  type Parameters,
  type Place,
} from '../../domain/entry/kind.js'
import {FIREWALL_OPTIONS, RULE} from '../../domain/entry/network.js'
import {itemKey} from '../../domain/resource/firewall/items.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {EntryService, type EntryChange, type EntryPreview, type EntrySettings} from '../../services/entry/entries.js'
import {PlaceService, type PlaceChoice} from '../../services/entry/place.js'
import type {Plan} from '../../services/operation/plan.js'
import {BaseCommand} from '../base-command.js'
import {type ChangeFlags, runChange} from '../change.js'
import {ifExistsFlag, keepExistingFlag, confirmFlags, dryRunFlag} from '../flags.js'
import {ListCommand} from '../list-command.js'
import {columnHeader, type Column} from '../output/columns.js'
import {asTime} from '../output/human.js'
import {secretFrom} from '../terminal/secret.js'
import {fieldFlags, ownerFlags} from './flags.js'
import {LOCKOUT_WARNING, UndoableCommand} from './undoable-command.js'

/**
 * The commands of a kind of entry: each file below `commands/` names the kind and the verb.
 * `scripts/docs/result-fields.mjs` calls `entryKind` for their JSON fields. As a function, it stays out of the manifest.
 */

type Values = Readonly<Record<string, unknown>>
type EntryOutput = Awaited<ReturnType<typeof runChange<EntryPreview, EntryChange>>>

const flagsOf = ({owner}: EntryKind): Interfaces.FlagInput => (owner === undefined ? {} : ownerFlags[owner])

const article = (noun: string): string => (/^(?:[aeio]|SDN)/i.test(noun) ? `an ${noun}` : `a ${noun}`)
const pluralOf = ({noun, plural}: EntryKind): string => plural ?? `${noun}s`

/** ` to an IP set`, or nothing for a kind without a parent. */
const parentPhrase = (preposition: string, {parent}: EntryKind): string =>
  parent === undefined ? '' : ` ${preposition} ${article(parent.noun)}`

const parentArg = ({parent}: EntryKind): Interfaces.ArgInput =>
  parent === undefined ? {} : {parent: Args.string({description: `Name of the ${parent.noun}.`, required: true})}

function idArg(kind: EntryKind): Interfaces.ArgInput {
  const {idDescription, isSingle, noun} = kind
  const description = idDescription ?? `Name of the ${noun}.`
  return {...parentArg(kind), ...(isSingle !== true && {id: Args.string({description, required: true})})}
}

function columnsOf({fields, isNumbered, isSingle}: EntryKind): readonly Column<Entry>[] {
  return [
    ...(isSingle === true ? [] : [{key: 'id', header: isNumbered === true ? 'POS' : 'NAME', whole: true}]),
    ...Object.entries(fields).flatMap(([key, {isMinor, type}]): Column<Entry>[] => {
      if (type === 'secret') return []

      const format = type === 'time' ? asTime : undefined
      const isText = key === 'comment' || key === 'privileges'
      return [
        {
          key,
          ...(/^is[A-Z]/.test(key) && {header: columnHeader({key: key.slice(2)}).trim()}),
          ...(isText && {isText}),
          ...(key === 'errors' && {isFootnote: true}),
          ...(format !== undefined && {format}),
          ...(isMinor === true && {default: false}),
        },
      ]
    }),
  ]
}

export function listOf(kind: EntryKind) {
  return class extends ListCommand<Entry, Values, Values> {
    static override summary = `List ${pluralOf(kind)}${parentPhrase('in', kind)}.`
    static override examples = [`<%= config.bin %> <%= command.id %>${parentExample(kind)}`]
    static override args = parentArg(kind)
    static override flags = flagsOf(kind)
    static entryKind = () => kind
    protected readonly columns = columnsOf(kind)
    protected readonly noun = pluralOf(kind)
    protected override readonly nameKey = 'id'
    protected override readonly ofCluster = true

    protected async fetch(flags: Values, args: Values) {
      const entries = await this.use(EntryService)
      const place = (await this.use(PlaceService)).of(kind, choiceOf(flags, args))
      return place.andThen((found) => entries.list(kind, found))
    }
  }
}

export function showOf(kind: EntryKind) {
  return class extends BaseCommand<Entry> {
    static override summary = `Show ${kind.isSingle === true ? kind.noun : article(kind.noun)}.`
    static override examples = [`<%= config.bin %> <%= command.id %>${idExample(kind)}`]
    static override args = idArg(kind)
    static override flags = flagsOf(kind)
    static entryKind = () => kind
    protected override readonly queryKind = 'details'

    override async run(): Promise<Entry> {
      const {args, flags} = await this.parse()
      const place = await this.unwrap((await this.use(PlaceService)).of(kind, choiceOf(flags, args)))
      const entry = await this.unwrap((await this.use(EntryService)).show(kind, place, String(args['id'] ?? '')))
      const columns = columnsOf(kind).map((column) => ({...column, default: true}))
      if (Object.keys(entry).length === 0) return this.present(entry, {text: `all ${kind.noun} have their defaults`})
      return this.present<Entry, Entry>(entry, {columns, nameKey: 'id'})
    }
  }
}

/** The entry that a command changes, and the flags. */
export interface EntryTarget {
  readonly id: string
  readonly place: Place
  readonly flags: Values
}

/** The steps that changes have in common for all kinds of entries. */
abstract class EntryChangeCommand extends UndoableCommand {
  // oclif stops collecting inherited statics at the first class that does not define them.
  static override baseFlags = BaseCommand.baseFlags

  protected abstract readonly kind: EntryKind

  protected async target(): Promise<EntryTarget> {
    const {args, flags} = await this.parse()
    const place = await this.unwrap((await this.use(PlaceService)).of(this.kind, choiceOf(flags, args)))
    return {id: String(args['id'] ?? ''), place, flags}
  }

  protected async wanted({flags}: EntryTarget): Promise<EntrySettings> {
    return {parameters: parametersOf(this.kind, flags), secrets: await this.secrets(flags)}
  }

  /** Reads secrets from the files that flags name. */
  private async secrets(flags: Values): Promise<Parameters> {
    const secrets = Object.entries(this.kind.fields).flatMap(([name, {api, type}]) => {
      const flag = `${flagOf(name)}-file`
      const file = flags[flag]
      if (type !== 'secret' || typeof file !== 'string') return []
      return [secretFrom(`--${flag}`, file, this.runtime).map((value): [string, string] => [api, value.reveal()])]
    })
    return Object.fromEntries(await this.unwrap(ResultAsync.combine(secrets)))
  }

  /** Makes a change. If it can block access to the server, it asks first, and lists earlier changes that take effect as well. */
  protected async change(planned: Plan<EntryPreview, EntryChange>, target: EntryTarget, question?: string) {
    const {kind} = this
    const {flags, place} = target
    const plan = {...planned, warnings: [...planned.warnings, ...(await this.firewallWarnings(place, planned.preview))]}
    const text = textOf(kind)
    const isApplied = kind.pending !== undefined && flags['apply'] === true
    const others = isApplied ? await this.unwrap((await this.pendingService()).list(kind.pending, nodeOf(place))) : []
    const mayAsk = flags['yes'] !== true && flags['dry-run'] !== true
    const entries = await this.use(EntryService)
    const isRisky = mayAsk && (isApplied || (await this.unwrap(entries.canLockOut(kind, place, plan.preview))))
    const questions = [question, ...(isRisky && (isApplied || question === undefined) ? [riskOf(kind, place)] : [])]
    const asked = questions.filter((entry) => entry !== undefined).join(' ')
    const make = async (guarded: typeof planned) => {
      const done = await runChange(this, guarded, flags as ChangeFlags, {
        ...text,
        planned: (preview) =>
          [
            text.planned(preview),
            ...(others.length > 0 ? ['Earlier pending changes that will also be applied:', ...others] : []),
          ].join('\n'),
        ...(asked !== '' && {question: asked}),
      })
      return this.finish(done, flags, place)
    }

    // If earlier changes are applied as well, nothing can be undone, because their old values are not known.
    if (!isRisky || others.length > 0) return make(plan)

    const {riskyChangeOf} = await import('./risky-change.js')
    const entry =
      kind.alias !== undefined && plan.preview.action !== 'create'
        ? await this.unwrap(entries.show(kind, place, target.id))
        : {}
    const id = String(entry[kind.alias ?? ''] ?? target.id)
    return this.keepOrUndo(riskyChangeOf(kind, place, id, plan.preview), plan, make)
  }

  private async firewallWarnings(place: Place, preview: EntryPreview): Promise<Prose[]> {
    if (this.kind !== RULE && this.kind !== FIREWALL_OPTIONS) return []

    const {FirewallCheck} = await import('../../services/device/firewall-check.js')
    return (await this.use(FirewallCheck)).warningsOfEntry(this.kind, place, preview)
  }

  private async pendingService() {
    const {PendingService} = await import('../../services/entry/pending.js')
    return this.use(PendingService)
  }

  /** Applies a pending change if requested, or explains how to do that. */
  private async finish(
    done: EntryOutput,
    flags: ChangeFlags & {readonly apply?: boolean},
    place: Place,
  ): Promise<EntryOutput | (EntryChange & {task: TaskReport})> {
    const {pending} = this.kind
    if (pending === undefined || flags['dry-run'] === true) return done

    const node = nodeOf(place)
    if (flags.apply === true) {
      this.progress.start('apply the changes')
      const applied = await this.unwrap((await this.pendingService()).apply(pending, node, this.waitOptions(flags)))
      this.progress.stop()
      return {...done, ...applied}
    }

    const apply = node === '' ? homelab`proxmox ${pending} apply` : homelab`proxmox network apply --node ${node}`
    this.note(prose`not in effect yet; to apply it: ${apply}`)
    return done
  }
}

const choiceOf = (flags: Values, args: Values): PlaceChoice => ({...flags, ...args})

const nodeOf = ({values}: Place): string => String(values['node'] ?? '')

/** Flags of changes that must be applied separately. */
const applyFlags = ({owner, pending}: EntryKind): Interfaces.FlagInput => ({
  ...(pending !== undefined && {
    apply: Flags.boolean({description: 'Apply the change immediately, along with all other pending network changes.'}),
  }),
  ...((pending ?? owner?.startsWith('firewall')) && confirmFlags),
})

/** The confirmation question for a change that can block access to the server. */
function riskOf({pending}: EntryKind, place: Place): string {
  if (pending === undefined) return 'Change the firewall now?'
  if (pending === 'sdn') return 'Apply this to all nodes now?'
  return `Apply this to ${nodeOf(place)} now? ${LOCKOUT_WARNING}`
}

const keepIdenticalFlag = {
  'if-not-exists': Flags.boolean({
    description: 'Succeed without a change if an identical rule exists at any position.',
  }),
}

export function createOf(kind: EntryKind) {
  const verb = kind.isPart === true ? 'Add' : 'Create'
  return class extends EntryChangeCommand {
    static override summary = `${verb} ${article(kind.noun)}${parentPhrase(kind.isPart === true ? 'to' : 'in', kind)}.`
    static override description = kind.about
    static override examples: Command.Example[] = [createExample(kind)]
    static override args = kind.isNumbered === true ? parentArg(kind) : idArg(kind)
    static override flags: Interfaces.FlagInput = {
      ...fieldFlags(kind, true),
      ...(kind.isNumbered === true ? keepIdenticalFlag : keepExistingFlag),
      ...flagsOf(kind),
      ...applyFlags(kind),
      ...dryRunFlag,
    }
    static entryKind = () => kind
    protected readonly kind = kind

    override async run() {
      const target = await this.target()
      return this.change(await this.plan(target), target)
    }

    protected async plan(target: EntryTarget): Promise<Plan<EntryPreview, EntryChange>> {
      const {flags, id, place} = target
      const settings = {...(await this.wanted(target)), isUnique: flags['if-not-exists'] === true}
      return this.unwrap((await this.use(EntryService)).planCreate(kind, place, id, settings))
    }
  }
}

export function setOf(kind: EntryKind) {
  const isSettable = ({isFixed}: EntryField): boolean => isFixed !== true
  const isClearable = ({flag, isRequired, type}: EntryField): boolean =>
    flag !== undefined && isRequired !== true && type !== 'flag' && type !== 'inverse'
  const clearable = Object.entries(kind.fields).filter(([, field]) => isSettable(field) && isClearable(field))
  return class extends EntryChangeCommand {
    static override summary = `Update ${kind.isSingle === true ? kind.noun : article(kind.noun)}.`
    static override examples = [
      `<%= config.bin %> <%= command.id %>${idExample(kind)} ${kind.setSample ?? kind.sample}`,
    ]
    static override args = idArg(kind)
    static override flags: Interfaces.FlagInput = {
      ...fieldFlags(kind, false, isSettable),
      ...(clearable.length > 0 && {
        unset: Flags.string({
          description: 'Remove the value of this setting. Can be repeated.',
          options: clearable.map(([name]) => flagOf(name)),
          multiple: true,
          multipleNonGreedy: true,
        }),
      }),
      ...flagsOf(kind),
      ...applyFlags(kind),
      ...dryRunFlag,
    }
    static entryKind = () => kind
    protected readonly kind = kind

    override async run() {
      const target = await this.target()
      const {flags, id, place} = target
      const emptied = (flags['unset'] as string[] | undefined) ?? []
      const both = emptied.find((name) => (flags[name] ?? flags[`${name}-file`]) !== undefined)
      if (both !== undefined) this.fail('usage', `cannot set and unset ${both} at once`)

      const unset = clearable.flatMap(([name, {api}]) => (emptied.includes(flagOf(name)) ? [api] : []))
      const settings = {...(await this.wanted(target)), unset}
      const plan = await this.unwrap((await this.use(EntryService)).planSet(kind, place, id, settings))
      return this.change(plan, target)
    }
  }
}

export function deleteOf(kind: EntryKind) {
  const verb = kind.isPart === true ? 'Remove' : 'Delete'
  return class extends EntryChangeCommand {
    static override summary = `${verb} ${article(kind.noun)}${parentPhrase('from', kind)}.`
    static override examples = [`<%= config.bin %> <%= command.id %>${idExample(kind)} --yes`]
    static override args = idArg(kind)
    static override flags = {
      ...confirmFlags,
      ...(kind.isNumbered !== true && ifExistsFlag),
      ...(kind.itemType !== undefined && {
        force: Flags.boolean({description: `Delete the ${kind.noun} even if firewall rules use it.`}),
      }),
      ...flagsOf(kind),
      ...applyFlags(kind),
      ...dryRunFlag,
    }
    static entryKind = () => kind
    protected readonly kind = kind
    protected override readonly filteredList = kind.filteredList

    override async run() {
      const target = await this.target()
      const {id, place} = target
      const plan = await this.unwrap((await this.use(EntryService)).planDelete(kind, place, id))
      const question = `${verb} ${kind.noun} ${id}?${kind.loss === undefined ? '' : ` ${kind.loss}`}`
      return this.change({...plan, warnings: await this.checkUnused(target)}, target, question)
    }

    /** Ends the command if firewall rules use the entry. Returns warnings. */
    protected async checkUnused({flags, id, place}: EntryTarget): Promise<Prose[]> {
      if (kind.itemType === undefined) return []

      const {FirewallDeletionService} = await import('../../services/resource/firewall/deletion.js')
      const deletion = await this.use(FirewallDeletionService)
      return this.unwrap(deletion.check(place, itemKey(kind.itemType, id), flags['force'] === true))
    }
  }
}

function textOf({isPart, noun}: EntryKind) {
  const verbs = {
    change: 'change',
    create: isPart === true ? 'add' : 'create',
    delete: isPart === true ? 'remove' : 'delete',
  }
  return {
    planned: ({action, before = {}, entry, id = '', parameters}: EntryPreview) =>
      [
        `would ${verbs[action]} ${noun} ${id}`.trim(),
        ...Object.entries(parameters ?? entry ?? {}).flatMap(([key, value]) =>
          key === 'id' || String(value) === '' ? [] : [`  ${key}: ${changeOf(before[key], value)}`],
        ),
      ].join('\n'),
    done: ({action = 'change', id, secret}: Partial<EntryPreview>) =>
      [
        `${[noun, id].filter(Boolean).join(' ')} ${verbs[action].replace(/e?$/, 'ed')}`,
        ...(secret === undefined ? [] : [`Secret (shown only once): ${secret}`]),
      ].join('\n'),
    nameKey: 'id',
  }
}

/** Describes a changed value, e.g. `192.0.2.11/24 -> 192.0.2.12/24`. */
const changeOf = (before: unknown, value: unknown): string =>
  before === undefined || String(before) === String(value) ? String(value) : `${String(before)} -> ${String(value)}`

const parentExample = ({parent}: EntryKind): string => (parent === undefined ? '' : ` ${parent.example}`)
const idExample = (kind: EntryKind): string =>
  parentExample(kind) + (kind.isSingle === true ? '' : ` ${shellWord(kind.example)}`)

function createExample(kind: EntryKind): string {
  const named = kind.isNumbered === true ? parentExample(kind) : idExample(kind)
  return `<%= config.bin %> <%= command.id %>${named} ${kind.sample}`
}
