import {dictionary} from '../../../domain/dictionary.js'
import {prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import type {DatabasePlan} from '../../core/settings/database.js'

/** If a service has more SQLite databases than this limit, they are counted instead of listed. */
const MAX_LISTED_FILES = 5

const METHODS = dictionary<string>({
  copy: 'copied in a consistent state',
  dump: 'dumped',
  files: 'not in use, so its files are copied directly',
  pause: 'copied while the database is paused',
  stop: 'copied while the database is stopped',
})

/**
 * Returns a line for each of a service's databases that says how it is backed up, or why it cannot be backed up safely.
 */
export function databaseLines(service: string, plans: readonly DatabasePlan[]): Prose[] {
  const files = plans.filter(({engine}) => engine === 'sqlite')
  const isSummarized = files.length > MAX_LISTED_FILES
  const listed = plans.filter((plan) => !isSummarized || !files.includes(plan))
  return [
    ...listed.map((plan) => prose`${service}: ${plan.name}: ${methodText(plan)}`),
    ...(isSummarized ? [`${service}: ${counted(files.length, 'SQLite database')}: ${METHODS['copy']}`] : []),
  ]
}

function methodText({container, method, problem, remedy}: DatabasePlan): Prose {
  if (problem !== undefined) return prose`not backed up safely while it is in use, because ${problem}. ${remedy}`
  return `${METHODS[method]}${container === undefined ? '' : ` in the container ${container}`}`
}
