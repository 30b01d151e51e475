import {homelab, prose} from '../../domain/text/advice.js'
import type {Database} from '../core/state/database.js'

/** Stands in place of a name in the mute that covers all problems. */
export const EVERYTHING = '*'

export const ALL_STILL_MUTED = prose`all alerts are still muted. To end that: ${homelab`autopilot unmute --all`}`

/** The mutes that the owner has set, by the name of a service or another subject. `Ledger.mutedUntil` applies them. */
export class Mutes {
  constructor(
    private readonly database: Database,
    private readonly now: () => number,
  ) {}

  /** Returns when each mute ends, in ms since 1970. Infinity means once its subject has recovered. */
  all(): Map<string, number> {
    const rows = this.database.all('select * from mutes where until is null or until > ?', this.now())
    return new Map(rows.map(({name, until}) => [String(name), until === null ? Infinity : Number(until)]))
  }

  /** @param until ms since 1970; undefined to mute until the subject has recovered */
  set(name: string, until: number | undefined): void {
    this.database.run('insert or replace into mutes values (?, ?, ?)', name, this.now(), until ?? null)
  }

  end(name: string): void {
    this.database.run('delete from mutes where name = ?', name)
  }

  /**
   * Ends the mute of a name if it was to last until the recovery.
   * @param before only a mute that began before this time is ended
   */
  endAtRecovery(name: string, before = Number.MAX_SAFE_INTEGER): void {
    this.database.run('delete from mutes where name = ? and until is null and since < ?', name, before)
  }
}
