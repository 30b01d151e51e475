import {failure, type Failure} from '../domain/failure.js'
import {homelab, prose, type Prose} from '../domain/text/advice.js'

/** A problem in a config file. */
export interface ConfigProblem {
  readonly file: string
  /** Line number, starting at 1; absent if the problem concerns the whole file. */
  readonly line?: number
  readonly column?: number
  /** Path of the key, e.g. `contexts.lab.endpoints`; absent at the top level. */
  readonly path?: string
  readonly message: string
  readonly remedy: Prose
}

/** A problem without its remedy: `config.yaml:3:5: contexts.lab: is empty`. */
function problemText({column, file, line, message, path}: ConfigProblem): string {
  const place = line === undefined ? file : `${file}:${line}:${column ?? 1}`
  return `${place}: ${path === undefined ? '' : `${path}: `}${message}`
}

/** A problem with its remedy. */
export function problemLine(problem: ConfigProblem): string {
  return `${problemText(problem)} (${String(problem.remedy)})`
}

/** All problems as one failure (exit 78). */
export function configurationFailure(problems: readonly ConfigProblem[]): Failure {
  return problemsFailure(
    'config-invalid',
    'configuration',
    problems,
    prose`after fixing them, check with: ${homelab`config validate`}`,
  )
}

export function problemsFailure(
  kind: 'config-invalid' | 'usage',
  what: string,
  problems: readonly ConfigProblem[],
  remedyOfSeveral: Prose,
): Failure {
  const [first] = problems
  const lines = problems.map((problem) => ({where: problemText(problem), remedy: problem.remedy}))
  const message =
    lines.length === 1
      ? `invalid ${what}: ${lines[0]?.where}`
      : [`invalid ${what}: ${lines.length} problems`, ...problems.map((problem) => problemLine(problem))].join('\n')
  return failure(kind, message, {
    hint: lines.length === 1 ? (first?.remedy ?? '') : remedyOfSeveral,
    details: {problems},
  })
}
