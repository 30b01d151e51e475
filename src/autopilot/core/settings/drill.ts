import {defined} from '../../../domain/defined.js'
import type {Prose} from '../../../domain/text/advice.js'
import {formatDuration} from '../../../domain/time/duration.js'
import type {Dependent} from './health-check.js'

/** A disaster recovery drill, such as for the loss of a node. Its steps are restores and manual tasks. */
export interface Drill {
  readonly name: string
  readonly targetMs?: number
  readonly steps: readonly DrillStep[]
}

/** A drill step: either the description of a manual task, or a list of services to restore. */
type DrillStep = string | {readonly restore: readonly string[]}

/** Returns the names of services and their dependencies. Dependencies come first. */
export function inDependencyOrder(names: readonly string[], services: readonly Dependent[]): string[] {
  const known = new Map(services.map((service) => [service.name, service.dependsOn]))
  const ordered = new Set<string>()
  const visited = new Set<string>()
  const add = (name: string): void => {
    if (visited.has(name)) return

    visited.add(name)
    for (const needed of known.get(name) ?? []) add(needed)

    ordered.add(name)
  }

  for (const name of names) add(name)
  return [...ordered]
}

/**
 * Validates disaster recovery drills, and returns each problem with its position in the `drills` list. A drill may only
 * restore services that have backups.
 * @param areAll false if the list of services may be incomplete, in which case unknown names are accepted
 */
export function drillProblems(
  {
    drills,
    services,
  }: {
    readonly drills: readonly Drill[]
    readonly services: readonly {readonly name: string; readonly backup: boolean}[]
  },
  areAll = true,
): {readonly path: readonly PropertyKey[]; readonly message: string; readonly remedy: Prose}[] {
  const stored = new Set(services.filter(({backup}) => backup).map(({name}) => name))
  return drills.flatMap(({name, steps}, index) => [
    ...(drills.findIndex((drill) => drill.name === name) === index
      ? []
      : [
          {
            path: [index, 'name'],
            message: 'another recovery drill has this name',
            remedy: 'give each recovery drill a unique name',
          },
        ]),
    ...steps.flatMap((step, at) =>
      (typeof step === 'string' ? [] : step.restore)
        .filter((service) => !stored.has(service) && (areAll || services.some((other) => other.name === service)))
        .map((service) => ({
          path: [index, 'steps', at],
          message: `${service} is not a service with backups enabled`,
          remedy: 'correct the service name, or enable backups for the service',
        })),
    ),
  ])
}

/**
 * Returns the names under which the steps of a recovery drill are recorded. A restore step is named after its service.
 * A manual step gets a name such as `1. Plug in the disk`, which cannot collide with a service name.
 */
export function stepNames({steps}: Drill): string[] {
  let manual = 0
  return [...new Set(steps.flatMap((step) => (typeof step === 'string' ? `${++manual}. ${step}` : step.restore)))]
}

export function isManual(step: string): boolean {
  return step.includes(' ')
}

/** The result of one step of a disaster recovery drill. */
interface DrillRow {
  readonly step: string
  readonly outcome: 'failed' | 'ok' | 'open'
  readonly seconds?: number
  /** How long each phase of this step took, in seconds. */
  readonly phases?: Readonly<Record<string, number>>
  /** The note that the user entered for the step, or the error if the step failed. */
  readonly finding?: string
  /** How to fix the failure of this step. */
  readonly hint?: Prose
}

export interface DrillReport {
  readonly drill: string
  readonly time: string
  /** Total duration of all steps of the drill, in seconds. */
  readonly seconds: number
  readonly targetSeconds?: number
  readonly steps: readonly DrillRow[]
}

export function isTooSlow({seconds, targetSeconds = Number.POSITIVE_INFINITY}: DrillReport): boolean {
  return seconds > targetSeconds
}

const OUTCOMES = {failed: '**failed**', ok: 'ok', open: 'not done'} as const

/**
 * Returns the Markdown report of a disaster recovery drill.
 * @param time formatted time of the drill
 */
export function drillText(report: DrillReport, time: string): string {
  const {drill, seconds, steps} = report
  const [failed, open] = (['failed', 'open'] as const).map(
    (wanted) => steps.filter(({outcome}) => outcome === wanted).length,
  )
  const result = failed === 0 ? 'no step failed' : `**${failed} of ${steps.length} steps failed**`
  const limit = timeLimitText(report)
  const found = steps.filter(({finding}) => finding !== undefined)
  return [
    `# Drill: ${escaped(drill)}`,
    '',
    `${time}: ${open === 0 ? result : `**not finished**, ${result}`}. It took ${formatDuration(seconds)}${limit}.`,
    '',
    '| step | result | time |',
    '| --- | --- | --- |',
    ...steps.map(({outcome, phases = {}, seconds: stepSeconds, step}) => {
      const parts = Object.entries(phases).filter(([, phase]) => phase > 0)
      const split =
        parts.length < 2
          ? ''
          : ` (${parts.map(([name, duration]) => `${name} ${formatDuration(duration)}`).join(', ')})`
      return `| ${escaped(step)} | ${OUTCOMES[outcome]} | ${stepSeconds === undefined ? '' : formatDuration(stepSeconds)}${split} |`
    }),
    ...(found.length === 0 ? [] : ['', '## Findings', '']),
    ...found.map(({finding = '', step}) => `- ${escaped(step)}: ${escaped(finding)}`),
    ...nextSteps(steps),
  ].join('\n')
}

function timeLimitText(report: DrillReport): string {
  if (report.targetSeconds === undefined) return ''

  const limit = formatDuration(report.targetSeconds)
  return isTooSlow(report) ? `, **more than the time limit of ${limit}**` : ` of ${limit}`
}

/** Lists the hints as code blocks, because Markdown escapes would break the commands in them. */
function nextSteps(steps: readonly DrillRow[]): string[] {
  const lines = steps.flatMap(({hint, step}) => {
    if (!hint) return []

    const block = String(hint)
      .split(/[\n\r]+/)
      .map((line) => `    ${line}`)
    return ['', `### ${escaped(step)}`, '', ...block]
  })
  return lines.length === 0 ? [] : ['', '## Next steps', ...lines]
}

/** Escapes text from users and guests, so that it cannot change the structure of the Markdown report. */
function escaped(text: string): string {
  return text.replaceAll(/\s+/g, ' ').replaceAll(/[<>\\`|*[\]]/g, String.raw`\$&`)
}

export function drillReport(
  drill: Pick<Drill, 'name' | 'targetMs'>,
  time: string,
  steps: readonly DrillRow[],
): DrillReport {
  return {
    drill: drill.name,
    time,
    steps,
    seconds: steps.reduce((sum, {seconds = 0}) => sum + seconds, 0),
    ...defined({targetSeconds: drill.targetMs === undefined ? undefined : drill.targetMs / 1000}),
  }
}
