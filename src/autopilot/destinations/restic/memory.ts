import {createHash} from 'node:crypto'
import type {AutopilotState} from '../../state/state.js'

type Store = Pick<AutopilotState, 'lastTime' | 'rootId' | 'setLastTime' | 'setRootId'>

/** Returns the key under which the state database has facts about a repository. The address may contain a password. */
export function stateKey(address: string): string {
  return `restic ${createHash('sha256').update(address).digest('hex')}`
}

/** What earlier checks found out about a repository. */
export class CheckMemory {
  constructor(
    private readonly state: Store,
    private readonly key: string,
  ) {}

  /**
   * Whether there is damage that has not been repaired. `yes`: any snapshot may be affected. `located`: the repository's folder
   * lists the affected snapshots.
   */
  get damage(): 'located' | 'no' | 'yes' {
    const value = this.state.rootId(`${this.key} damaged`)
    return value === 'yes' || value === 'located' ? value : 'no'
  }

  set damage(value: 'located' | 'no' | 'yes') {
    if (value !== this.damage) this.state.setRootId(`${this.key} damaged`, value)
  }

  /** The message of the check or read that found the damage. */
  get cause(): string {
    return this.state.rootId(`${this.key} cause`) ?? 'a check found errors'
  }

  recordDamage(cause: string): void {
    this.damage = 'yes'
    this.state.setRootId(`${this.key} cause`, cause)
  }

  /** The last day whose slice of the data was read, in days since 1970. */
  get sliceDay(): number | undefined {
    return this.state.lastTime(`${this.key} day`)
  }

  set sliceDay(day: number) {
    this.state.setLastTime(`${this.key} day`, day)
  }

  /** The newest ctime among the files that were read, and the number of packs and indexes at that time. */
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
}
