import {diffArrays} from 'diff'
import {isDocument, type Difference, type FileValue} from '../../domain/resource/resource.js'
import {joinProse, mapText, prose, sentences, type Prose} from '../../domain/text/advice.js'
import {shareAdvice, type SharedAdvice} from '../../domain/text/shared-advice.js'
import {differs, type Applied} from '../../services/resource/apply.js'
import type {Destroyed} from '../../services/resource/destroy.js'
import type {ResourceProblem, ResourceReport} from '../../services/resource/report.js'
import type {View} from '../output/format.js'

const MARKS = {
  create: '+',
  update: '~',
  finish: '~',
  replace: '-/+',
  delete: '-',
  unknown: '?',
  unmanaged: ' ',
  none: '=',
} as const
/** Comparing lists takes quadratic time, so a list with more changes than this is shown as replaced. */
const MAX_EDITS = 1000
const COLORS = new Map<string, 'green' | 'red' | 'yellow'>([
  ['+', 'green'],
  ['-', 'red'],
  ['-/+', 'red'],
  ['~', 'yellow'],
  ['?', 'red'],
  ['!', 'red'],
])
const INDENT = '    '
const REPLACE_HINT = 'To create a guest again from its file, add --replace NAME to apply.'

/**
 * Formats the output of `diff`, and the plan of `apply` and `undo`. Unchanged resources are only counted.
 * @param isBrief put the settings of a new resource on one line
 */
export function planText(reports: readonly ResourceReport[], restarts = false, isBrief = false): Prose {
  const notes = sharedBy(reports, 'notes')
  const warnings = sharedBy(reports, 'warnings')
  const lines = reports.flatMap((report) => {
    if (!sharesAdvice(report)) return reportLines(report, restarts)

    const own = {...report, notes: without(report.notes, notes), warnings: without(report.warnings, warnings)}
    return reportLines(isBrief && report.action === 'create' ? withSettingsInTitle(own) : own, restarts)
  })
  lines.push(...sharedLines('warning', warnings), ...sharedLines('note', notes))
  const isReplacing = reports.some(({action}) => action === 'replace')
  const hints = !isReplacing && reports.some(({outdated}) => outdated) ? [REPLACE_HINT] : []
  return joinProse([...lines, ...(lines.length > 0 ? [''] : []), summaryOf(reports), ...hints], '\n')
}

const sharesAdvice = ({action, outdated}: ResourceReport) => ['create', 'replace'].includes(action) || outdated

/** The notes or warnings that several new or outdated resources have word for word. */
function sharedBy(reports: readonly ResourceReport[], key: 'notes' | 'warnings'): SharedAdvice[] {
  const created = reports.filter(sharesAdvice)
  const items = created.flatMap((report) => (report[key] ?? []).map((text) => ({title: report.title, text})))
  const groups = [...Map.groupBy(items, ({text}) => String(text)).values()].filter((group) => group.length > 1)
  return groups.map((group) => ({subjects: group.map(({title}) => title), text: group[0]!.text}))
}

function without<T extends Prose>(texts: readonly T[] = [], shared: readonly SharedAdvice[]): T[] {
  return texts.filter((own) => !shared.some(({text}) => String(text) === String(own)))
}

function sharedLines(label: string, shared: readonly SharedAdvice[]): Prose[] {
  return shared.map(({subjects, text}) => mapText(prose`  ${subjects.join(', ')}: ${label}: ${text}`, oneLine))
}

function withSettingsInTitle({differences = [], ...report}: ResourceReport): ResourceReport {
  const settings = Object.fromEntries(bySlot(differences).map(({after, key}) => [key, after ?? null]))
  return differences.length === 0 ? report : {...report, title: `${report.title} ${valueText(settings)}`}
}

/** The text of `diff --since`, whose changes have already happened. */
export function changesText(reports: readonly ResourceReport[]): Prose {
  const count = (wanted: string) => reports.filter(({action}) => action === wanted).length
  const counts = {
    created: count('create'),
    changed: count('update'),
    deleted: count('delete'),
    unknown: count('unknown'),
  }
  if (countsText(counts) === '') return 'No differences.'

  const lines = reports.flatMap((report) => reportLines(report, false))
  return joinProse([...lines, '', `${countsText({...counts, unchanged: count('none')})}.`], '\n')
}

/** The result of `apply`, `destroy` and `undo`. It says "ok" only if the second comparison found no difference. */
export function appliedText(result: Applied & Partial<Destroyed>): Prose {
  const {applied, kept = [], ok, outdated = [], remaining, restarted, skipped = []} = result
  const count = (...actions: string[]) => applied.filter(({action}) => actions.includes(action)).length
  const counts = {
    created: count('create'),
    changed: count('update', 'finish'),
    replaced: count('replace'),
    deleted: count('delete'),
    restarted: restarted.length,
  }
  const done = countsText(counts) || 'nothing to change'
  const waiting = remaining.filter(({pending}) => pending?.until === 'restart').length
  const left = remaining.filter(differs).length
  const ending = waiting === 0 ? '' : `; ${waiting} waiting for a restart`
  const last = ok ? `ok: ${done}${ending}` : `not ok: ${done}; ${left} still different or unknown${ending}`
  const lines = [...kept, ...remaining].flatMap((report) => reportLines(report, false))
  const notes = shareAdvice(
    outdated.flatMap((guest) => (guest.notes ?? []).map((note) => [guest.title, note] as const)),
  )
  const noted = notes.length === 0 ? [] : [...sharedLines('note', notes), REPLACE_HINT]
  const matching =
    skipped.length > 0
      ? [`not replaced, because they match their files: ${oneLine(skipped.join(', '))}. See --force`]
      : []
  return joinProse([...lines, ...noted, ...matching, last], '\n')
}

/** Shows a text about resources. `-o name` and `-o csv` list the resources that differ or were changed. */
export function planView(text: Prose, reports: readonly ResourceReport[]): View<ResourceReport> {
  return {
    text,
    paint: paintPlan,
    rows: reports.filter(({action}) => action !== 'none'),
    columns: [{key: 'kind'}, {key: 'id'}, {key: 'action'}, {key: 'file'}],
    nameOf: ({id, kind}) => (id === undefined ? kind : `${kind}/${id}`),
  }
}

/** Colors the lines of a plan by their marks. */
async function paintPlan(text: string): Promise<string> {
  const {Chalk} = await import('chalk')
  const chalk = new Chalk({level: 1})
  const paint = (line: string) => {
    const color = COLORS.get(/^ *(-\/\+|[+~?!-]) /.exec(line)?.[1] ?? '')
    return color === undefined ? line : chalk[color](line)
  }

  return text.split('\n').map(paint).join('\n')
}

/** The lines for one setting. Lists of maps and texts with several lines show only the items that differ. */
export function differenceLines({after, before, key: path}: Difference): string[] {
  const key = oneLine(path)
  const [earlier, later] = [longItems(before), longItems(after)]
  if (earlier !== undefined || later !== undefined) {
    const lines = listDifference(earlier ?? shortItems(before), later ?? shortItems(after))
    return [`${before === undefined ? '+' : '~'} ${key}:`, ...lines.map((line) => INDENT + line)]
  }

  if (before === undefined) return [`+ ${key}: ${valueText(after)}`]
  return [
    after === undefined ? `- ${key}: ${valueText(before)}` : `~ ${key}: ${valueText(before)} -> ${valueText(after)}`,
  ]
}

function reportLines(report: ResourceReport, restarts: boolean): Prose[] {
  const {
    action,
    differences = [],
    irreversible = [],
    notCompared = [],
    notes = [],
    pending,
    problems = [],
    secrets = [],
  } = report
  const {title, unmanaged = [], warnings = []} = report
  if (action === 'unmanaged') return [`  ${title}: not in the files`]

  const waitsFor = pending?.until === 'reload' ? 'waits for the network to be applied' : 'waits for a restart'
  const lines = [
    ...(action === 'create' ? bySlot(differences) : differences).flatMap(differenceLines),
    ...secrets.map((secret) => `+ ${oneLine(secret)}`),
    ...problems.map((problem) => prose`! ${mapText(problemText(problem), oneLine)}`),
    ...warnings.map((warning) => prose`warning: ${mapText(warning, oneLine)}`),
    ...irreversible.map((part) => prose`cannot be undone: ${mapText(part, oneLine)}`),
    ...(pending === undefined
      ? []
      : [`${restarts && pending.until === 'restart' ? 'will restart for' : waitsFor}: ${pending.keys.join(', ')}`]),
    ...notes.map((note) => prose`note: ${mapText(note, oneLine)}`),
    ...(notCompared.length > 0 ? [`not compared: ${notCompared.join(', ')}`] : []),
    ...unmanaged.map(({before, key}) => `not in the file: ${key}: ${valueText(before)}`),
  ]
  if (lines.length === 0 && action === 'none') return []
  return [`${MARKS[action]} ${oneLine(title)}`, ...lines.map((line) => prose`${INDENT}${line}`)]
}

/** Puts the parts of a new disk or NIC on one line: `disks.scsi0: {storage: local-lvm, size: 8GiB}`. */
function bySlot(differences: readonly Difference[]): Difference[] {
  const lines = new Map<string, Difference>()
  for (const difference of differences) {
    const [, slot, part = ''] = /^(\w+\.\w+)\.([\w-]+)$/.exec(difference.key) ?? []
    const earlier = lines.get(slot ?? '')?.after
    const after = {...(isDocument(earlier) && earlier), [part]: difference.after ?? null}
    lines.set(slot ?? difference.key, slot === undefined ? difference : {key: slot, after})
  }

  return [...lines.values()]
}

function summaryOf(reports: readonly ResourceReport[]): string {
  const count = (...actions: string[]) => reports.filter(({action}) => actions.includes(action)).length
  const refused = reports.filter(({action, problems}) => action !== 'unknown' && problems !== undefined).length
  const counts = {
    'to create': count('create'),
    'to change': count('update', 'finish'),
    'to replace': count('replace'),
    'to delete': count('delete'),
    unknown: count('unknown'),
  }
  const text = countsText(counts)
  if (text === '') return 'No differences.'
  return `${countsText({...counts, unchanged: count('none')})}.${refused > 0 ? ` apply would refuse ${refused} of them.` : ''}`
}

function countsText(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .filter(([, count]) => count !== 0)
    .map(([word, count]) => `${count} ${word}`)
    .join(', ')
}

function problemText({hint, key, message}: ResourceProblem): Prose {
  return sentences(key === undefined ? message : `${key}: ${message}`, hint)
}

/** Keeps a text on one line, so that a line break from the server cannot forge a line of the plan. */
function oneLine(text: string): string {
  return text.replaceAll(/[\n\r]/g, ' ')
}

function valueText(value: FileValue | undefined): string {
  if (Array.isArray(value)) return `[${value.map(valueText).join(', ')}]`
  if (isDocument(value)) {
    const pairs = Object.entries(value).map(([key, inner]) => `${oneLine(key)}: ${valueText(inner)}`)
    return `{${pairs.join(', ')}}`
  }

  return typeof value === 'string' && /^$|^\s|\s$|[\n\r]/.test(value) ? JSON.stringify(value) : String(value)
}

/** The items of a value that is too long for one line; undefined for other values. */
function longItems(value: FileValue | undefined): string[] | undefined {
  if (typeof value === 'string') return value.includes('\n') ? value.split('\n').map(oneLine) : undefined
  return Array.isArray(value) && (value.some(isDocument) || valueText(value).length > 60)
    ? value.map(valueText)
    : undefined
}

function shortItems(value: FileValue | undefined): string[] {
  return ([value ?? []].flat() as FileValue[]).map(valueText)
}

/** Marks removed and added items, and keeps the others in between, because the order of firewall rules matters. */
function listDifference(before: readonly string[], after: readonly string[]): string[] {
  const marked = (mark: string, items: readonly string[]): string[] => items.map((item) => `${mark} ${item}`)
  const changes = diffArrays([...before], [...after], {maxEditLength: MAX_EDITS})
  if (changes === undefined) return [...marked('-', before), ...marked('+', after)]
  return changes.flatMap(({added, removed, value}) => {
    if (added) return marked('+', value)
    if (removed) return marked('-', value)
    return marked(' ', value)
  })
}
