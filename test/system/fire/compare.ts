import type {RecoveryReport} from '../../../src/autopilot/restore/recover/report.js'
import {differencesBetween} from '../../helpers/resources/whole-cluster.js'

type Answers = Record<string, unknown>
type Row = Record<string, unknown>

/** The values of an interface that belong to the hardware, or that the server fills in. */
const OWN_VALUES = /^(?:address|cidr|bridge_fd|bridge_stp|method6)$/

/** Applies the mapping of a report to the answers of the old cluster. */
function mapped(answers: Answers, {mapping}: RecoveryReport): Answers {
  const to = (kind: string, name: string): string =>
    mapping.find((entry) => entry.kind === kind && entry.from === name)?.to ?? name
  const text = JSON.stringify(answers)
    .replaceAll(/(?<=\/nodes\/)[^/]+/g, (node) => to('node', node))
    .replaceAll(/[\w-]+(?=:(?:VOLUME|vm-\d+-cloudinit))/g, (storage) => to('storage', storage))
  return JSON.parse(text)
}

/** Indexes storages and bridges by name, so that one missing row is one difference. */
function byName(answers: Answers): Answers {
  const entries = Object.entries(answers).map(([path, answer]) => {
    if (path === '/storage') {
      const rows = (answer as string[]).map((row): Row => JSON.parse(row))
      return [path, Object.fromEntries(rows.map((row) => [row['storage'], row]))]
    }

    if (!path.endsWith('/network')) return [path, answer]

    const bridges = (answer as Row[]).filter(({type}) => type === 'bridge')
    const portable = (row: Row) => Object.fromEntries(Object.entries(row).filter(([key]) => !OWN_VALUES.test(key)))
    return [path, Object.fromEntries(bridges.map((row) => [row['iface'], portable(row)]))]
  })
  return Object.fromEntries(entries)
}

/** Returns the differences between the old and the new cluster that the mapping does not explain, as `PATH key: old != new`. */
export function unmappedDifferences(old: Answers, recovered: Answers, report: RecoveryReport): string[] {
  return differencesBetween(byName(mapped(old, report)), byName(recovered))
}
