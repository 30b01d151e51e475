import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {Result} from 'neverthrow'
import * as z from 'zod/mini'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {isAlive, processIdentity} from '../../config/process/identity.js'
import {replaceFile} from '../../config/replace-file.js'
import {readChecked, writing} from '../../config/state/state-file.js'
import type {Failure} from '../../domain/failure.js'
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
    const key = createHash('sha256')
      .update([os.hostname(), ...endpoints.toSorted()].join('\n'))
      .digest('hex')
    this.folder = path.join(stateFolder(environment), 'test-guests', key.slice(0, 12))
  }

  add(claim: Claim): Result<void, Failure> {
    const file = this.fileOf(claim)
    return writing(file, () => {
      fs.mkdirSync(this.folder, {mode: 0o700, recursive: true})
      replaceFile(file, JSON.stringify({...claim, process: processIdentity(process.pid)}), this.environment.unique())
    })
  }

  remove(claim: Claim): void {
    fs.rmSync(this.fileOf(claim), {force: true})
  }

  abandoned(): Claim[] {
    const names = fs.existsSync(this.folder) ? fs.readdirSync(this.folder) : []
    return names
      .filter((name) => name.endsWith('.json'))
      .map((name) => readChecked(path.join(this.folder, name), savedClaim).unwrapOr(undefined))
      .filter((claim) => claim !== undefined)
      .filter((claim) => claim.obstacle !== undefined || !isAlive(claim.process))
  }

  private fileOf({run, vmid}: Claim): string {
    return path.join(this.folder, `${run}-${vmid}.json`)
  }
}
