import {createHash} from 'node:crypto'
import * as z from 'zod/mini'
import type {AutopilotState} from '../../state/state.js'
import {parseJson} from './messages.js'
import {rotationSchema, type Rotation} from './read-back/slices.js'

/**
 * How many hex digits of each restic pack ID are stored in the state database. This is enough to tell packs apart, and
 * takes about 200 kB for a 1 TB repository.
 */
const PACK_DIGITS = 12
const idsSchema = z.array(z.string())
const damagedPacksSchema = z.array(z.object({id: z.string(), isForged: z.optional(z.literal(true))}))

/**
 * A damaged pack file in a remote restic repository. It counts as forged if its checksum is correct but its data does
 * not match the repository's index.
 */
export type DamagedPack = z.infer<typeof damagedPacksSchema>[number]

type Store = Pick<AutopilotState, 'lastTime' | 'rootId' | 'setLastTime' | 'setRootId'>

/**
 * Returns the key for a repository's records in the state database. The address is hashed, because it may contain a
 * password.
 */
export function stateKey(address: string): string {
  return `restic ${createHash('sha256').update(address).digest('hex')}`
}

/** The stored results of earlier integrity checks of a restic repository. */
export class CheckHistory {
  constructor(
    private readonly state: Store,
    private readonly key: string,
  ) {}

  /**
   * Whether the repository has unrepaired damage.
   * - `yes`: any snapshot may be affected.
   * - `located`: the affected snapshots have been identified. A file in the repository's folder lists them.
   */
  get damage(): 'located' | 'no' | 'yes' {
    const value = this.state.rootId(`${this.key} damaged`)
    return value === 'yes' || value === 'located' ? value : 'no'
  }

  set damage(value: 'located' | 'no' | 'yes') {
    if (value !== this.damage) this.state.setRootId(`${this.key} damaged`, value)
  }

  /** The error message that revealed the damage to the restic repository. */
  get cause(): string {
    return this.state.rootId(`${this.key} cause`) ?? 'a repository check found errors'
  }

  /**
   * How many times damage was recorded in this repository. If the count changes during an upload, the repository was
   * damaged in the meantime, even if it has since been repaired.
   */
  get damageCount(): number {
    return this.#read('damage count', z.int()) ?? 0
  }

  /** Records that the repository is damaged at an unknown location, so that the next check reads all of its data. */
  recordDamage(cause: string): void {
    this.#write('damage count', this.damageCount + 1)
    this.#write('damaged packs', null)
    this.damage = 'yes'
    this.state.setRootId(`${this.key} cause`, cause)
  }

  /**
   * Records that specific packs in a remote repository are damaged. Unlike `recordDamage`, this does not make the next
   * check download the entire repository.
   */
  recordDamagedPacks(cause: string, packs: readonly DamagedPack[]): void {
    const isLocated = this.damagedPacks !== undefined
    this.recordDamage(cause)
    if (isLocated) this.damagedPacks = packs
  }

  /**
   * The damaged pack files of a remote restic repository. Undefined if the repository is damaged, but the affected
   * files are not known yet.
   */
  get damagedPacks(): readonly DamagedPack[] | undefined {
    return this.damage === 'no' ? [] : this.#read('damaged packs', damagedPacksSchema)
  }

  set damagedPacks(packs: readonly DamagedPack[]) {
    this.#write('damaged packs', packs)
  }

  /** Returns the IDs of the snapshots in a remote repository that have lost data. */
  damagedSnapshots(): Set<string> {
    return new Set(this.#read('damaged snapshots', idsSchema))
  }

  setDamagedSnapshots(ids: Iterable<string>): void {
    this.#write('damaged snapshots', [...new Set(ids)])
  }

  /** True once the packs of a remote repository have been listed at least once. */
  get knowsPacks(): boolean {
    return this.#read('packs', idsSchema) !== undefined
  }

  get readPackCount(): number {
    return this.#read('packs', idsSchema)?.length ?? 0
  }

  /**
   * Returns the restic pack files that have not been verified since their upload. Packs that already existed when the
   * autopilot first saw the repository are skipped, because the daily checks verify those gradually.
   */
  unreadPacks(ids: readonly string[]): string[] {
    const read = this.#read('packs', idsSchema)
    const known = new Set(read)
    return read === undefined ? [] : ids.filter((id) => !known.has(id.slice(0, PACK_DIGITS)))
  }

  setReadPacks(ids: readonly string[]): void {
    this.#write('packs', ids.map((id) => id.slice(0, PACK_DIGITS)).sort())
  }

  /** Clears the recorded check results. Called when a different repository now exists at the same address. */
  reset(): void {
    this.damage = 'no'
    for (const name of ['damaged snapshots', 'packs', 'rotation']) this.#write(name, null)
  }

  get rotation(): Rotation | undefined {
    return this.#read('rotation', rotationSchema)
  }

  set rotation(rotation: Rotation) {
    this.#write('rotation', rotation)
  }

  /** The day on which the daily repository check last finished, in days since 1970. */
  get checkDay(): number | undefined {
    return this.state.lastTime(`${this.key} day`)
  }

  set checkDay(day: number) {
    this.state.setLastTime(`${this.key} day`, day)
  }

  /**
   * The state of a local repository at its last verification: the newest ctime of its files, and the number of pack and
   * index files.
   */
  get lastScan(): {readonly readUntil: number; readonly fileCount: number} {
    return {
      readUntil: this.state.lastTime(`${this.key} read`) ?? Infinity,
      fileCount: this.state.lastTime(`${this.key} files`) ?? 0,
    }
  }

  set lastScan({fileCount, readUntil}: {readonly readUntil: number; readonly fileCount: number}) {
    this.state.setLastTime(`${this.key} read`, readUntil)
    this.state.setLastTime(`${this.key} files`, fileCount)
  }

  #read<T>(name: string, schema: z.ZodMiniType<T>): T | undefined {
    return parseJson(this.state.rootId(`${this.key} ${name}`) ?? '', schema)
  }

  #write(name: string, value: unknown): void {
    const text = JSON.stringify(value)
    if (text !== this.state.rootId(`${this.key} ${name}`)) this.state.setRootId(`${this.key} ${name}`, text)
  }
}
