import type {ServiceView} from '../data/service-views.js'
import {healthLabel, hasWarningSign} from './service-states.js'

/** The values of the search form on the overview. */
export interface Filter {
  /** Text to find in the name, type, node or health of a service. */
  readonly text: string
  /** The selected service filter: `attention` for services with problems, a service type, or empty for all services. */
  readonly show: string
  readonly isGrouped: boolean
}

export function filterServices({show, text}: Filter, services: readonly ServiceView[]): readonly ServiceView[] {
  const wanted = text.trim().toLowerCase()
  return services.filter((service) => {
    const {isMuted, name, node = '', type} = service
    const isShown = show === '' || (show === 'attention' ? hasWarningSign(service) : type === show)
    const words = [name, type, node, healthLabel(service), isMuted ? 'muted' : '']
    return isShown && words.some((word) => word.toLowerCase().includes(wanted))
  })
}

export function FilterForm({filter, services}: {readonly filter: Filter; readonly services: readonly ServiceView[]}) {
  const types = [...new Set(services.map(({type}) => type))].sort()
  const options = [['', 'All'], ['attention', 'Problems'], ...types.map((type) => [type, type])]
  return (
    <form class="filter" role="search">
      <input
        type="search"
        name="q"
        value={filter.text}
        placeholder="Search"
        aria-label="Search by name, type, node or health"
      />
      <select name="show" aria-label="Show">
        {options.map(([value, text]) => (
          <option value={value} selected={value === filter.show}>
            {text}
          </option>
        ))}
      </select>
      <label>
        <input type="checkbox" name="group" value="node" checked={filter.isGrouped} /> By node
      </label>
      <button type="submit" class="secondary" aria-label="Search">
        <svg viewBox="0 0 16 16" aria-hidden="true">
          <circle cx="7" cy="7" r="4.75" />
          <path d="m10.5 10.5 4 4" />
        </svg>
      </button>
    </form>
  )
}
