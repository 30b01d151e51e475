import {createHash} from 'node:crypto'
import {StoredValue, type ValueStore} from '../../core/state/stored-value.js'
import {isSelected, type DataPortion, type Rotation} from './read-back/slices.js'

// Each is stored by repository, and described at its accessor in `CheckHistory`.
const DAMAGE = new StoredValue<'no' | 'yes'>('restic-damage')
const DAMAGE_CAUSE = new StoredValue<string>('restic-damage-cause')
const DAMAGE_COUNT = new StoredValue<number>('restic-damage-count')
const DAMAGED_PACKS = new StoredValue<readonly DamagedPack[]>('restic-damaged-packs')
const DAMAGED_SNAPSHOTS = new StoredValue<readonly string[]>('restic-damaged-snapshots')
const PACKS = new StoredValue<readonly string[]>('restic-packs')
const INHERITED = new StoredValue<Inherited>('restic-inherited')
const ROTATION = new StoredValue<Rotation>('restic-rotation')
const CHECK_DAY = new StoredValue<number>('restic-check-day')
const LAST_SCAN = new StoredValue<LocalScan>('restic-last-scan')

/**
 * How many hex digits of each restic pack ID are stored in the state database. This is enough to tell packs apart, and
 * takes about 200 kB for a 1 TB repository.
 */
const PACK_DIGITS = 12

/**
 * A damaged pack file in a restic repository. It counts as forged if its checksum is correct but its data does
 * not match the repository's index.
 */
export interface DamagedPack {
  readonly id: string
  readonly isForged?: true | undefined
}

/** The packs that a repository had before the autopilot first used it. */
interface Inherited {
  readonly packCount: number
  /** How many have not been read, by the first byte of their ID. restic selects the packs to read by that byte. */
  readonly unread: readonly number[]
  /** The size of the whole repository. */
  readonly sizeBytes?: number
}

interface LocalScan {
  readonly readUntil: number
  readonly fileCount: number
}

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
    private readonly state: ValueStore,
    private readonly key: string,
  ) {}

  /** Whether the repository has unrepaired damage, which may affect any snapshot. */
  get damage(): 'no' | 'yes' {
    return DAMAGE.get(this.state, this.key) ?? 'no'
  }

  set damage(value: 'no' | 'yes') {
    if (value !== this.damage) DAMAGE.set(this.state, this.key, value)
  }

  /** The error message that revealed the damage to the restic repository. */
  get cause(): string {
    return DAMAGE_CAUSE.get(this.state, this.key) ?? 'a repository check found errors'
  }

  /**
   * How many times damage was recorded in this repository. If the count changes during an upload, the repository was
   * damaged in the meantime, even if it has since been repaired.
   */
  get damageCount(): number {
    return DAMAGE_COUNT.get(this.state, this.key) ?? 0
  }

  /** Records that the repository is damaged at an unknown location, so that the next check reads all of its data. */
  recordDamage(cause: string): void {
    DAMAGE_COUNT.set(this.state, this.key, this.damageCount + 1)
    DAMAGED_PACKS.delete(this.state, this.key)
    this.damage = 'yes'
    DAMAGE_CAUSE.set(this.state, this.key, cause)
  }

  /**
   * Records that specific packs are damaged. Unlike `recordDamage`, this does not make the next
   * check download the entire repository.
   */
  recordDamagedPacks(cause: string, packs: readonly DamagedPack[]): void {
    const isLocated = this.damagedPacks !== undefined
    this.recordDamage(cause)
    if (isLocated) this.damagedPacks = packs
  }

  /**
   * The damaged pack files of a restic repository. Undefined if the repository is damaged, but the affected
   * files are not known yet.
   */
  get damagedPacks(): readonly DamagedPack[] | undefined {
    return this.damage === 'no' ? [] : DAMAGED_PACKS.get(this.state, this.key)
  }

  set damagedPacks(packs: readonly DamagedPack[]) {
    DAMAGED_PACKS.set(this.state, this.key, packs)
  }

  /** Returns the IDs of the snapshots that have lost data. */
  damagedSnapshots(): Set<string> {
    return new Set(DAMAGED_SNAPSHOTS.get(this.state, this.key))
  }

  setDamagedSnapshots(ids: Iterable<string>): void {
    DAMAGED_SNAPSHOTS.set(this.state, this.key, [...new Set(ids)])
  }

  /** True once the packs of a remote repository have been listed at least once. */
  get knowsPacks(): boolean {
    return PACKS.get(this.state, this.key) !== undefined
  }

  get readPackCount(): number {
    return PACKS.get(this.state, this.key)?.length ?? 0
  }

  /**
   * Returns the restic pack files that have not been verified since their upload. Packs that already existed when the
   * autopilot first saw the repository are skipped: see `inherited`.
   */
  unreadPacks(ids: readonly string[]): string[] {
    const read = PACKS.get(this.state, this.key)
    const known = new Set(read)
    return read === undefined ? [] : ids.filter((id) => !known.has(id.slice(0, PACK_DIGITS)))
  }

  setReadPacks(ids: readonly string[]): void {
    PACKS.set(this.state, this.key, ids.map((id) => id.slice(0, PACK_DIGITS)).sort())
  }

  /** Undefined until `inherit` is called. */
  get inherited(): Inherited | undefined {
    return INHERITED.get(this.state, this.key)
  }

  get hasUnreadData(): boolean {
    return this.inherited?.unread.some((count) => count > 0) === true
  }

  inherit(packs: readonly string[]): void {
    const byByte = Map.groupBy(packs, (id) => Number.parseInt(id.slice(0, 2), 16))
    const unread = packs.length === 0 ? [] : Array.from({length: 256}, (_, byte) => byByte.get(byte)?.length ?? 0)
    INHERITED.set(this.state, this.key, {packCount: packs.length, unread})
  }

  setInheritedSize(sizeBytes: number): void {
    const {inherited} = this
    if (inherited !== undefined) INHERITED.set(this.state, this.key, {...inherited, sizeBytes})
  }

  /** Records that restic has read a portion of the repository. */
  recordRead(portion: DataPortion): void {
    if (portion === 'all') return this.inherit([])

    const {inherited} = this
    if (inherited === undefined) return

    const isRead = (byte: number): boolean => isSelected(portion, byte.toString(16).padStart(2, '0'))
    const unread = inherited.unread.map((count, byte) => (isRead(byte) ? 0 : count))
    INHERITED.set(this.state, this.key, {...inherited, unread})
  }

  /** Clears the recorded check results. Called when a different repository now exists at the same address. */
  reset(): void {
    this.damage = 'no'
    for (const value of [CHECK_DAY, DAMAGED_SNAPSHOTS, INHERITED, PACKS, ROTATION]) value.delete(this.state, this.key)
  }

  get rotation(): Rotation | undefined {
    return ROTATION.get(this.state, this.key)
  }

  set rotation(rotation: Rotation) {
    ROTATION.set(this.state, this.key, rotation)
  }

  /** The day on which the daily repository check last finished, in days since 1970. */
  get checkDay(): number | undefined {
    return CHECK_DAY.get(this.state, this.key)
  }

  set checkDay(day: number) {
    CHECK_DAY.set(this.state, this.key, day)
  }

  /**
   * The state of a local repository at its last verification: the newest ctime of its files, and the number of pack and
   * index files.
   */
  get lastScan(): LocalScan {
    return LAST_SCAN.get(this.state, this.key) ?? {readUntil: Infinity, fileCount: 0}
  }

  set lastScan({fileCount, readUntil}: LocalScan) {
    LAST_SCAN.set(this.state, this.key, {fileCount, readUntil})
  }
}
