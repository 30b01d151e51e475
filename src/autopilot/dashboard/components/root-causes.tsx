import {dictionary} from '../../../domain/dictionary.js'
import type {ServiceRow} from '../data/facts.js'
import {pathOf} from '../pages/action.js'
import {Icon, type Tone} from './indicators.js'

/** One reason for the problems of several services. */
interface Cause {
  readonly text: string
  readonly names: readonly string[]
  readonly tone: Tone
}

const MAX_NAMES = 12
/** What is said of backups if no problem is known. */
const LACKS = dictionary<string>({missing: 'no backup yet', stale: 'the last backup is too old'})

/** Returns what several services suffer from: something that they all need, or the same problem. */
export function causesOf(services: readonly ServiceRow[]): readonly Cause[] {
  const found = new Map<string, ServiceRow[]>()
  for (const row of services) {
    const text = reasonOf(row)
    if (text !== undefined) found.set(text, [...(found.get(text) ?? []), row])
  }

  return [...found].flatMap(([text, rows]) =>
    rows.length === 1
      ? []
      : {text, names: rows.map(({name}) => name), tone: rows.some(({health}) => health === 'down') ? 'bad' : 'warn'},
  )
}

function reasonOf({backup, cause, failure, problem}: ServiceRow): string | undefined {
  if (cause !== undefined) return `because of ${cause}`
  if (failure !== undefined && failure.message === problem) return `last ${failure.kind} failed: ${problem}`
  return problem ?? LACKS[backup]
}

export function Causes({causes}: {readonly causes: readonly Cause[]}) {
  if (causes.length === 0) return <></>
  return (
    <ul class="causes">
      {causes.map(({names, text, tone}) => (
        <li>
          <Icon tone={tone} />
          {names.length} services: {text}
          <p class="problem">
            {names.slice(0, MAX_NAMES).map((name, at) => (
              <>
                {at > 0 && ', '}
                <a href={pathOf(name)}>{name}</a>
              </>
            ))}
            {names.length > MAX_NAMES && ` and ${names.length - MAX_NAMES} others`}
          </p>
        </li>
      ))}
    </ul>
  )
}
