import type {RecordedNode} from '../../domain/cluster-power/record.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {until} from '../../domain/time/until.js'
import type {Pve} from '../../repositories/pve.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

type StorageOnNode = Pick<NodeStorage, 'node' | 'storage' | 'type'>

const POLL_MS = 2000
const keyOf = ({node, storage}: StorageOnNode): string => `${node}/${storage}`

/** Waits for the storages that were available before a shutdown. An instance serves one start. */
export class StorageWait extends Service {
  /** Each storage gets the time limit only once, however many guests need it. */
  private readonly givenUp = new Set<string>()

  /** @param options returns the options for a wait that begins now */
  constructor(
    pve: Pve,
    private readonly nodes: readonly RecordedNode[],
    private readonly options: () => WaitOptions,
  ) {
    super(pve)
  }

  /** Reads only what the nodes report by themselves, because a request to a hung share blocks an API worker. */
  async unavailable(): Promise<StorageOnNode[]> {
    const expected = this.nodes.flatMap(({node, storages}) => storages.map((storage) => ({node, storage})))
    const resources = await this.cluster.resources()
    if (resources.isErr()) return expected

    // A storage that was deleted or disabled is not listed. A node that has just booted reports nothing yet.
    const {stalled = [], storages} = resources.value
    return storages
      .filter(({node, storage}) => expected.some((entry) => entry.node === node && entry.storage === storage))
      .filter(({available, node}) => !available || stalled.includes(node))
  }

  /** Returns the selected storages that are still unavailable after the wait. */
  async waitFor(isSelected: (storage: StorageOnNode) => boolean): Promise<StorageOnNode[]> {
    const {deadline, onStep, pollIntervalMs = POLL_MS, signal} = this.options()
    let absent: StorageOnNode[] = []
    const poll = async (): Promise<true | undefined> => {
      absent = (await this.unavailable()).filter(isSelected)
      const awaited = absent.filter((entry) => !this.givenUp.has(keyOf(entry))).map(({storage}) => storage)
      if (awaited.length === 0) return true

      onStep?.({text: `waiting for storage ${[...new Set(awaited)].join(', ')}`})
      return undefined
    }

    await until(poll, {clock: this.clock, deadline, pauseMs: pollIntervalMs, signal, late: () => true})
    for (const entry of absent) this.givenUp.add(keyOf(entry))
    return absent
  }
}
