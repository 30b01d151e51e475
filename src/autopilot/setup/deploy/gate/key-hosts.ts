import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {DeploymentRecord} from '../../../../config/deployments.js'
import {stateFolder, type AppEnvironment} from '../../../../config/locations.js'
import {replaceFile} from '../../../../config/replace-file.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {ReachedHost} from '../ssh.js'

type KeyOwner = Pick<DeploymentRecord, 'context' | 'file' | 'name'>

interface Entry extends KeyOwner {
  readonly host: ReachedHost
}

/**
 * Tracks the hosts that might have a deployed autopilot's SSH key installed. The list is stored on this machine, so
 * that the autopilot's container cannot change it.
 */
export class KeyHosts {
  constructor(
    private readonly environment: AppEnvironment,
    private readonly owner: KeyOwner,
  ) {}

  get file(): string {
    return path.join(stateFolder(this.environment), 'deployed', 'ssh-hosts.json')
  }

  /**
   * Returns the hosts that might have the autopilot's SSH key installed. Fails with `config-invalid` if the list of
   * hosts cannot be read.
   */
  list(): Result<ReachedHost[], Failure> {
    return this.read().map((entries) => entries.filter((entry) => this.isOurs(entry)).map(({host}) => host))
  }

  replace(hosts: readonly ReachedHost[]): Result<void, Failure> {
    const {context, file, name} = this.owner
    return this.read().map((entries) => {
      const others = entries.filter((entry) => !this.isOurs(entry))
      const all = [...others, ...hosts.map((host) => ({name, file, context, host}))]
      fs.mkdirSync(path.dirname(this.file), {recursive: true, mode: 0o700})
      replaceFile(this.file, `${JSON.stringify(all, undefined, 2)}\n`, this.environment.unique())
    })
  }

  /**
   * True if an entry in the list of SSH hosts belongs to this deployment. Other deployments store their hosts in the
   * same file.
   */
  private isOurs({context, file, name}: Entry): boolean {
    const {owner} = this
    return name === owner.name && (file === owner.file || (context !== undefined && context === owner.context))
  }

  private read(): Result<readonly Entry[], Failure> {
    if (!fs.existsSync(this.file)) return ok([])

    try {
      const entries = JSON.parse(fs.readFileSync(this.file, 'utf8')) as Entry[]
      if (entries.every(({host}) => typeof host.target.host === 'string')) return ok(entries)
    } catch {
      // An unreadable file gets the same `config-invalid` error as one with invalid entries.
    }

    return fail(
      'config-invalid',
      `cannot read ${this.file}, which lists the hosts that accept the autopilot's SSH key`,
      {
        hint: 'Repair that file, or delete it. If you delete it, manually remove the SSH key of the autopilot from hosts that are no longer in the config file',
      },
    )
  }
}
