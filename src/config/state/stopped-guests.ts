import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {GuestRef} from '../../domain/guest.js'
import type {AppEnvironment} from '../locations.js'
import {jsonStateFile, stateKey} from './state-file.js'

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
    return this.fileOf(guest)
      .read()
      .map((stored) => stored !== undefined && stored.name === guest.name)
  }

  add(guest: GuestRef): Result<void, Failure> {
    return this.fileOf(guest).write({name: guest.name})
  }

  remove(guest: GuestRef): Result<void, Failure> {
    return this.fileOf(guest).remove()
  }

  private fileOf({vmid}: GuestRef) {
    return jsonStateFile(this.environment, `storage-drains/${vmid}-${stateKey([this.context, this.storage])}`, schema)
  }
}
