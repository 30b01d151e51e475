import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {Outdated} from '../../domain/guest/made-from.js'
import {creationDifferences, settingDifferences} from '../../domain/resource/differences.js'
import {pathOf, toDocument} from '../../domain/resource/format.js'
import {
  resourceTitle,
  stateOf,
  type Change,
  type Desired,
  type Difference,
  type Position,
  type Resource,
} from '../../domain/resource/resource.js'
import {joinProse, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {shareAdvice} from '../../domain/text/shared-advice.js'
import {asRecord} from '../../domain/unknown-value.js'
import type {Assessment, Comparison, Refusal} from './kind.js'
import {resourceKindOf} from './stages.js'

/** A refusal with its position in the files. */
export interface ResourceProblem extends Partial<Position> {
  readonly code: Failure['kind']
  /** Path in the document, e.g. `disks.scsi0`. */
  readonly key?: string
  readonly message: string
  readonly hint?: Prose
  /** Set if the setting refers to a resource that does not exist. `id` names it, except in a firewall. */
  readonly details?: {readonly reason: 'reference-missing'; readonly id?: string}
}

/** What `diff` and `apply` say about one resource. Empty lists are absent. */
export interface ResourceReport {
  readonly kind: string
  /** Absent if resources may be missing from the list of the kind. */
  readonly id?: string
  /** Kind and name for messages, e.g. `vm web (120)`. */
  readonly title: string
  readonly file?: string
  /** `unknown`: the resource could not be read. `unmanaged`: no file describes it. */
  readonly action: Change['action'] | 'none' | 'unknown' | 'unmanaged'
  readonly differences?: readonly Difference[]
  /** Settings that the files do not name. */
  readonly unmanaged?: readonly Difference[]
  /** Keys that are saved but not in effect yet, and the action that applies them. */
  readonly pending?: {readonly until: 'reload' | 'restart'; readonly keys: readonly string[]}
  /** Secrets that will be sent, as the file refers to them. */
  readonly secrets?: readonly string[]
  /** Keys of secrets, which cannot be read back. */
  readonly notCompared?: readonly string[]
  /** How a guest was made from something else than its file names. Only `--replace` changes that. */
  readonly outdated?: readonly Outdated[]
  readonly notes?: readonly string[]
  readonly warnings?: readonly Prose[]
  /** What `undo` cannot revert. */
  readonly irreversible?: readonly Prose[]
  readonly problems?: readonly ResourceProblem[]
}

const unlessEmpty = <T>(items: readonly T[] | undefined): readonly T[] | undefined =>
  items?.length === 0 ? undefined : items

/** @param showsUnmanaged also list the settings that the document does not name */
export function reportOf(comparison: Comparison, assessment: Assessment = {}, showsUnmanaged = false): ResourceReport {
  const {change, desired, present, unfinished} = comparison
  const kind = resourceKindOf(desired)
  const before = stateOf(present)
  const named = desired.patch(before)
  const unnamed =
    showsUnmanaged && !desired.isAbsent
      ? Object.keys(present?.settings ?? {}).filter((key) => !Object.hasOwn(named, key))
      : []
  const sent = change?.secrets ?? []
  const stays = (key: string) =>
    !desired.isAbsent && change?.action !== 'replace' && change?.keys.includes(key) !== true
  const pending = unlessEmpty(present?.pending?.filter(stays).map((key) => fileKeyOf(present, key)))
  const notes = compact([unfinished, comparison.notes, present && kind.notes?.(desired, present)]).flat()
  const isNew = change?.action === 'create' || change?.action === 'replace'
  const sources = isNew ? creationDifferences(kind, desired.document) : []
  return defined({
    kind: desired.kind,
    id: present?.id ?? desired.id,
    title: resourceTitle(present ?? {...desired, title: kind.titleOf?.(desired.document) ?? desired.id}),
    file: desired.locate?.([]).file,
    action: change?.action ?? ('none' as const),
    differences: unlessEmpty(change && [...sources, ...settingDifferences(kind, change.keys, before, change.settings)]),
    unmanaged: unlessEmpty(settingDifferences(kind, unnamed, before, {})),
    pending: pending && {until: kind.pendingUntil ?? 'restart', keys: [...new Set(pending)]},
    secrets: unlessEmpty(sent.map(({field, reference}) => `${field}: ${[reference].flat().join(' ')}`)),
    notCompared: unlessEmpty(
      desired.secrets.filter((secret) => !desired.isAbsent && !sent.includes(secret)).map(({field}) => field),
    ),
    outdated: unlessEmpty(comparison.outdated),
    notes: unlessEmpty([...notes, ...(assessment.notes ?? [])]),
    warnings: unlessEmpty(assessment.warnings),
    irreversible: unlessEmpty(assessment.irreversible),
    problems: unlessEmpty(assessment.refusals?.map((refusal) => problemOf(refusal, desired))),
  })
}

/** The report for something that could not be read. */
export function unknownReport(kind: string, id: string | undefined, cause: Failure, file?: string): ResourceReport {
  const problem = defined({code: cause.kind, message: cause.message, hint: cause.hint})
  const title = id === undefined ? `${kind} list` : resourceTitle({kind, id})
  return defined({kind, id, title, file, action: 'unknown' as const, problems: [problem]})
}

/** The name of a setting in files: `onBoot` for `onboot`, `disks.scsi0` for `scsi0`. */
export function fileKeyOf(resource: Pick<Resource, 'kind' | 'settings'>, key: string): string {
  const value = resource.settings[key]
  const [[field, converted] = []] = Object.entries(
    value === undefined ? {} : toDocument(resourceKindOf(resource), {[key]: value}),
  )
  if (field === undefined) return key

  const [inner] = Object.keys(asRecord(converted))
  return inner === undefined ? field : `${field}.${inner}`
}

/** Combines all refusals of a plan into one failure, or returns undefined if there are none. */
export function refusalFailure(reports: readonly ResourceReport[]): Failure | undefined {
  const refused = reports.filter(({action}) => action !== 'unknown')
  const problems = refused.flatMap(({problems = [], title}) =>
    problems.map((problem) => ({...problem, resource: title})),
  )
  const [first] = problems
  if (first === undefined) return undefined

  const lines = problems.map(({column = 1, file, key, line, message, resource}) => {
    const position = file === undefined || line === undefined ? file : `${file}:${line}:${column}`
    return [position, resource, key, message].filter((part) => part !== undefined).join(': ')
  })
  const code = problems.every((problem) => problem.code === first.code) ? first.code : 'refused'
  const details = {problems}
  if (problems.length === 1) return failure(code, lines.join(''), defined({hint: first.hint, details}))

  // A message cannot hold a command, so those hints follow the list, as do those of several problems.
  const hinted = compact(problems.map(({hint, resource}) => hint !== undefined && ([resource, hint] as const)))
  const advice = shareAdvice(hinted).filter(({subjects, text}) => typeof text !== 'string' || subjects.length > 1)
  for (const [index, {hint}] of problems.entries()) {
    if (typeof hint === 'string' && !advice.some(({text}) => text === hint)) lines[index] += ` (${hint})`
  }

  const hints = advice.map(({subjects, text}) => prose`${subjects.join(', ')}: ${text}`)
  const isForAll = advice.length === 1 && advice[0]?.subjects.length === problems.length
  const hint =
    hints.length > 1
      ? joinProse(['Nothing was changed. To continue:', ...hints], '\n')
      : sentences('Nothing was changed', isForAll ? advice[0]?.text : hints[0])
  return failure(code, [`${problems.length} problems`, ...lines].join('\n'), {hint, details})
}

function problemOf({failure: failed, key}: Refusal, desired: Desired): ResourceProblem {
  const {details: {id, reason} = {}, hint, kind, message} = failed
  const details = reason === 'reference-missing' ? {reason, ...(typeof id === 'string' && {id})} : undefined
  const path = key === undefined ? [] : pathOf(resourceKindOf(desired), desired.document, key)
  return defined({
    code: kind,
    ...desired.locate?.(path),
    key: path.length === 0 ? key : path.join('.'),
    message,
    hint,
    details,
  })
}
