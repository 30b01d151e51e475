import os from 'node:os'
import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {AppEnvironment} from '../../config/locations.js'
import {isAlive, processIdentity} from '../../config/process/identity.js'
import {readStateFiles, jsonStateFile, stateKey} from '../../config/state/state-file.js'
import type {Failure} from '../../domain/failure.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import type {Claim, Claims} from '../../domain/restore-test/claim.js'

const savedClaim = z.object({
  run: z.string().check(z.regex(/^[\w-]+$/)),
  vmid: z.int(),
  type: z.enum(['lxc', 'qemu']),
  node: z.string(),
  user: z.string(),
  claimedMs: z.number(),
  upid: z.optional(z.string()),
  original: z.optional(z.int()),
  obstacle: z.optional(z.string()),
  process: z.string(),
})

/** Stores each claim in its own file, so that concurrent runs need no lock. */
export class ClaimFiles implements Claims {
  private readonly folder: string

  constructor(
    private readonly environment: AppEnvironment,
    endpoints: readonly string[],
  ) {
    // Machines may share a home folder, but cannot see each other's processes.
    this.folder = `test-guests/${stateKey([os.hostname(), ...endpoints.toSorted()])}`
  }

  add(claim: Claim): Result<void, Failure> {
    return this.fileOf(claim).write({...claim, process: processIdentity(process.pid)})
  }

  remove(claim: Claim): void {
    ignoreFailure(this.fileOf(claim).remove(), 'the next run finds that the guest of the claim is gone')
  }

  abandoned(): Claim[] {
    return readStateFiles(this.environment, this.folder, savedClaim)
      .map((read) => read.unwrapOr(undefined))
      .filter((claim) => claim !== undefined)
      .filter((claim) => claim.obstacle !== undefined || !isAlive(claim.process))
  }

  private fileOf({run, vmid}: Claim) {
    return jsonStateFile(this.environment, `${this.folder}/${run}-${vmid}`, savedClaim)
  }
}
