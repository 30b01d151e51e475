import {needsAttention} from '../../catalog/status.js'
import type {ServiceRow} from '../data/facts.js'

/** What a visitor wants to see of many services. */
export interface Filter {
  /** Part of a name, type or state. */
  readonly text: string
  /** `attention`, a type of services, or empty for all. */
  readonly show: string
}

export function chosenBy({show, text}: Filter, services: readonly ServiceRow[]): readonly ServiceRow[] {
  const wanted = text.trim().toLowerCase()
  return services.filter((row) => {
    const isShown = show === '' || (show === 'attention' ? needsAttention(row) : row.type === show)
    return isShown && [row.name, row.type, row.health ?? ''].some((word) => word.toLowerCase().includes(wanted))
  })
}

export function FilterForm({filter, services}: {readonly filter: Filter; readonly services: readonly ServiceRow[]}) {
  const types = [...new Set(services.map(({type}) => type))].sort()
  const options = [['', 'all'], ['attention', 'what needs attention'], ...types.map((type) => [type, type])]
  return (
    <form class="choices" role="search">
      <label>
        Name, type or state
        <input type="search" name="q" value={filter.text} />
      </label>
      <label>
        Show
        <select name="show">
          {options.map(([value, text]) => (
            <option value={value} selected={value === filter.show}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <button type="submit" class="quiet">
        Search
      </button>
    </form>
  )
}
