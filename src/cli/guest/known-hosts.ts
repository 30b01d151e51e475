import {createHash, randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Result} from 'neverthrow'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {GuestInstance, KnownHost} from '../../domain/guest-config/host-keys.js'
import type {HostKeys} from '../../services/guest/host-keys.js'

/**
 * The host keys of one cluster's guests. Each guest has its own file, so commands can run at the same time without a
 * lock. Methods fail with `unexpected` if the folder cannot be used.
 */
export class KnownHosts {
  private readonly folder: string

  /** @param endpoints the first one identifies the cluster, because a server could claim the name of another */
  constructor(
    environment: AppEnvironment,
    private readonly endpoints: readonly string[],
  ) {
    this.folder = path.join(stateFolder(environment), 'known_hosts.d')
  }

  /** Records that this machine has created a guest, which allows ssh to accept its first key. */
  markCreated(instance: GuestInstance): Result<void, Failure> {
    return this.attempt(() => this.write(this.locate(instance).marker, ''))
  }

  /**
   * Replaces the stored keys of a guest, if any were read.
   * @returns undefined if no key is stored, and this machine has not created the guest
   */
  update({instance, keys}: HostKeys): Result<KnownHost | undefined, Failure> {
    const {alias, file, marker} = this.locate(instance)
    return this.attempt(() => {
      const stored = fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : ''
      const current = keys.length === 0 ? stored : keys.map((key) => `${alias} ${key}\n`).join('')
      if (current !== stored) this.write(file, current)

      const hasKey = current !== ''
      if (!hasKey) {
        if (!fs.existsSync(marker)) return undefined

        // If ssh could not store the first key, it would accept any key at every connection.
        fs.appendFileSync(file, '', {mode: 0o600})
      }

      return {alias, folder: this.folder, file, hasKey}
    })
  }

  private locate({id, vmid}: GuestInstance): {alias: string; file: string; marker: string} {
    const digest = createHash('sha256').update(`${this.endpoints[0]} ${id}`).digest('hex')
    const alias = `homelab-${vmid}-${digest.slice(0, 24)}`
    const file = path.join(this.folder, alias)
    return {alias, file, marker: `${file}.created`}
  }

  private write(file: string, text: string): void {
    fs.mkdirSync(this.folder, {recursive: true, mode: 0o700})
    replaceFile(file, text, randomUUID())
  }

  private attempt<T>(action: () => T): Result<T, Failure> {
    return Result.fromThrowable(action, (error) => {
      const {code = 'unknown error'} = error as NodeJS.ErrnoException
      return failure('unexpected', `cannot store SSH host keys in ${this.folder} (${code})`)
    })()
  }
}
