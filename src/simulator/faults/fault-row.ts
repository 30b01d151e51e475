import type {ActiveFault} from './fault.js'

/** A fault in the output of commands: its kind, then its options. */
export type FaultRow = ActiveFault['spec'] & Omit<ActiveFault, 'spec'> & {readonly about?: string}

export function faultRow({id, spec, state, ...counts}: ActiveFault): FaultRow {
  return {id, state, ...spec, ...counts}
}

/** `fail POST /nodes/*` */
export function describeFault(row: FaultRow): string {
  return [row.kind, aboutFault(row)].filter(Boolean).join(' ')
}

/** Describes what a fault applies to. */
export function aboutFault(row: FaultRow): string {
  const fields: Readonly<Record<string, unknown>> = {...row}
  const {id: _id, kind: _kind, state: _state, matched: _matched, hits: _hits, method, path, ...options} = fields
  const said = Object.entries(options).map(([name, value]) => `${name}=${String(value)}`)
  return [method, path, ...said].filter((part) => part !== undefined).join(' ')
}
