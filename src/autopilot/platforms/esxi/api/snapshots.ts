import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Esxi} from './client.js'
import type {Ref, XmlNode} from './soap.js'
import type {Vm} from './vms.js'

export interface VmSnapshot {
  readonly ref: Ref
  readonly name: string
}

/** Lists the snapshots of a VM. Fails with `not-found` if the VM no longer exists. */
function listSnapshots(esxi: Esxi, vm: Vm): ResultAsync<readonly VmSnapshot[], Failure> {
  return esxi.properties(vm.ref, ['snapshot']).map((values) => flatten(values.get('snapshot')?.all('rootSnapshotList')))
}

function flatten(trees: readonly XmlNode[] = []): VmSnapshot[] {
  return trees.flatMap((tree) => {
    const ref = tree.find('snapshot')?.ref
    const children = flatten(tree.all('childSnapshotList'))
    return ref === undefined ? children : [{ref, name: tree.textAt('name') ?? ''}, ...children]
  })
}

/**
 * Waits for a VM's snapshot tasks to finish, and then lists its snapshots. A killed run may have left such tasks
 * running. Fails with `timeout` if they do not finish. Also returns the failures of `listSnapshots`.
 */
export function settledSnapshots(esxi: Esxi, vm: Vm): ResultAsync<readonly VmSnapshot[], Failure> {
  return safeTry(async function* () {
    const recent = (yield* esxi.properties(vm.ref, ['recentTask'])).get('recentTask')?.all() ?? []
    for (const {ref} of recent) {
      // ESXi discards the status of a task a few minutes after it ends.
      const info = yield* esxi
        .properties(ref, ['info'])
        .map((values) => values.get('info'))
        .orElse((failed) => (failed.kind === 'not-found' ? ok(undefined) : err(failed)))
      const isOpen = ['queued', 'running'].includes(info?.textAt('state') ?? '')
      if (isOpen && /snapshot/i.test(info?.textAt('descriptionId') ?? '')) {
        yield* esxi.awaitTask(ref, `change a snapshot of ${vm.name}`)
      }
    }

    return listSnapshots(esxi, vm)
  })
}

/**
 * Takes a snapshot without the VM's memory, because ESXi refuses memory snapshots of VMs with independent disks. Passes
 * on the failures of `Esxi.task`.
 */
export function createSnapshot(
  esxi: Esxi,
  vm: Vm,
  {description, name, quiesce}: {readonly name: string; readonly description: string; readonly quiesce: boolean},
): ResultAsync<VmSnapshot, Failure> {
  const parameters = {name, description, memory: false, quiesce}
  return esxi
    .task({action: `take a snapshot of ${vm.name}`, method: 'CreateSnapshot_Task', target: vm.ref, parameters})
    .andThen((created) =>
      created
        ? ok({ref: created.ref, name})
        : fail('protocol-error', `${esxi.name} did not return the ID of the new snapshot`),
    )
}

/**
 * Removes one snapshot, keeps its children, and checks that it is gone. Fails with `task-failed` if it is still listed.
 * Also returns the failures of `Esxi.task`.
 */
export function removeSnapshot(esxi: Esxi, vm: Vm, {name, ref}: VmSnapshot): ResultAsync<void, Failure> {
  const action = `remove the snapshot ${name} of ${vm.name}`
  const parameters = {removeChildren: false, consolidate: true}
  return safeTry(async function* () {
    yield* esxi.task({action, method: 'RemoveSnapshot_Task', target: ref, parameters})
    const left = yield* listSnapshots(esxi, vm)
    if (left.every((snapshot) => snapshot.ref.id !== ref.id)) return ok()
    return fail('task-failed', `cannot ${action}: ${esxi.name} reports success, but still lists the snapshot`)
  })
}

/** Reverts a VM to a snapshot. Fails like `Esxi.task`. */
export function revertToSnapshot(esxi: Esxi, vm: Vm, {name, ref}: VmSnapshot): ResultAsync<unknown, Failure> {
  return esxi.task({action: `revert ${vm.name} to ${name}`, method: 'RevertToSnapshot_Task', target: ref})
}

/**
 * True if a VM needs disk consolidation: ESXi removed a snapshot without merging its files, which then keep growing.
 * Passes on the failures of `Esxi.properties`.
 */
export function needsConsolidation(esxi: Esxi, vm: Vm): ResultAsync<boolean, Failure> {
  return esxi
    .properties(vm.ref, ['runtime'])
    .map((values) => values.get('runtime')?.textAt('consolidationNeeded') === 'true')
}
