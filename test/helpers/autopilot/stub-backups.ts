import {okAsync} from 'neverthrow'
import type {Destination} from '../../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import type {FileEntry, Receipt} from '../../../src/autopilot/core/state/catalog-records.js'

/** A read-only destination with one intact backup. */
export function destinationWith(receipt: Receipt, payload: Payload, files: readonly FileEntry[]): Partial<Destination> {
  return {
    accepts: ['stream'],
    distance: () => 0,
    list: () => okAsync({address: 'stub', replicas: [{receipt, isAuthentic: true, isVerified: true}]}),
    get: () => okAsync(payload),
    files: () => okAsync(files),
  }
}
