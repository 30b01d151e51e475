import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {GuestRef} from '../../domain/guest.js'
import {stateFolder, type AppEnvironment} from '../locations.js'
import {replaceFile} from '../replace-file.js'
import {readChecked, writing} from './state-file.js'

const schema = z.object({name: z.optional(z.string())})

/** The guests that the drain of a storage has shut down. Each has its own file, so that two drains lose no entry. */
export class StoppedGuestFiles {
  constructor(
    private readonly environment: AppEnvironment,
    private readonly context: string,
    private readonly storage: string,
  ) {}

  /** False for another guest with the same VMID. */
  has(guest: GuestRef): Result<boolean, Failure> {
    return readChecked(this.fileOf(guest), schema).map((stored) => stored !== undefined && stored.name === guest.name)
  }

  add(guest: GuestRef): Result<void, Failure> {
    const file = this.fileOf(guest)
    return writing(file, () => {
      fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
      replaceFile(file, `${JSON.stringify({name: guest.name})}\n`, this.environment.unique())
    })
  }

  remove(guest: GuestRef): Result<void, Failure> {
    const file = this.fileOf(guest)
    return writing(file, () => fs.rmSync(file, {force: true}))
  }

  private fileOf({vmid}: GuestRef): string {
    // Context names may contain characters that file names may not.
    const key = createHash('sha256').update(`${this.context}\n${this.storage}`).digest('hex').slice(0, 12)
    return path.join(stateFolder(this.environment), 'storage-drains', `${vmid}-${key}.json`)
  }
}
