import type {Snapshot, SnapshotSet} from './snapshot.js'

/** A line of the tree: a snapshot, or the current state of the guest. */
export interface TreeLine {
  /** The tree-drawing prefix of the line, e.g. `│ └─`. */
  readonly branch: string
  /** Undefined for the current state. */
  readonly snapshot?: Snapshot
}

/**
 * The snapshots as a tree: each one before its children, and older children first. The current state comes last among the
 * children of its snapshot.
 */
export function buildTree(set: SnapshotSet): TreeLine[] {
  const names = new Set(set.snapshots.map(({name}) => name))
  const knownParent = (parent: string | undefined): string => (parent !== undefined && names.has(parent) ? parent : '')
  const children = new Map<string, (Snapshot | undefined)[]>()
  const add = (parent: string, child: Snapshot | undefined): void => {
    children.set(parent, [...(children.get(parent) ?? []), child])
  }

  for (const snapshot of set.snapshots) add(knownParent(snapshot.parent), snapshot)

  add(knownParent(set.parent), undefined)

  const lines: TreeLine[] = []
  const shown = new Set<string>()
  const walk = (parent: string, indent: string): void => {
    const here = children.get(parent) ?? []
    for (const [index, snapshot] of here.entries()) {
      const last = index === here.length - 1
      lines.push({branch: `${indent}${last ? '└─ ' : '├─ '}`, ...(snapshot !== undefined && {snapshot})})
      if (snapshot === undefined || shown.has(snapshot.name)) continue

      shown.add(snapshot.name)
      walk(snapshot.name, `${indent}${last ? '   ' : '│  '}`)
    }
  }

  walk('', '')
  // Snapshots in a cycle have no root. Proxmox VE never creates a cycle, but the configuration file can be edited.
  for (const snapshot of set.snapshots) {
    if (!shown.has(snapshot.name)) {
      shown.add(snapshot.name)
      lines.push({branch: '?  ', snapshot})
    }
  }

  return lines
}
