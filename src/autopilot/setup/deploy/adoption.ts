import fs from 'node:fs'
import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {AUTOPILOT_FILE, filesOf} from '../../../config/autopilot-files.js'
import {deploymentIdentity, recordDeployment} from '../../../config/deployments.js'
import type {AppEnvironment} from '../../../config/locations.js'
import {ENVIRONMENT_CONTEXT} from '../../../config/resolve-context.js'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {PowerService} from '../../../services/guest/power.js'
import {findAutopilotFile, isRecoveryFile, newAutopilotFile, type AutopilotOptions} from '../../config/load.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import type {ConfigFile} from '../../restore/bundle/portable-config.js'
import {writeFiles} from '../../restore/recover/working-config.js'
import {openContainer, savedStateFile, type DeployParts} from './deployment.js'
import {FOLDER, PUBLIC_FOLDER} from './files.js'
import {
  foreignConfig,
  foreignDestinations,
  foreignHosts,
  LIST_FILES,
  listedFiles,
  listingOf,
  servicesWithoutHost,
  type ForeignConfig,
} from './foreign-config.js'
import {NEW_SIGNING_KEY, rescueConfig, type Rescue, type RescuedConfig} from './lost-secrets.js'
import {shareSigningKey} from './signing-key.js'

/**
 * Returns the path at which `deploy --adopt` saves the container's config file. Undefined if this machine has its own.
 * @param named the value of `--file`
 */
export function missingConfigFile(environment: AppEnvironment, named: string | undefined): string | undefined {
  const found = findAutopilotFile(environment, {file: named, onUnapproved() {}}).unwrapOr(undefined)
  const exists = found !== undefined && fs.existsSync(found) && !isRecoveryFile(environment, found)
  return exists ? undefined : newAutopilotFile(environment, named)
}

/** `deploy --adopt` is often repeated until every host accepts the container. Those runs are one adoption. */
const REPEAT_MS = 7 * DAY_MS

/**
 * Returns the time to record for `deploy --adopt`, in ms since 1970. Exports from before it describe the old cluster.
 * @param isMarked true if the cluster already knows the container as the autopilot's
 */
export function adoptionTime(earlier: number | undefined, isMarked: boolean, now: number): number {
  return isMarked && earlier !== undefined && now - earlier < REPEAT_MS ? earlier : now
}

/**
 * Takes over the config of a container, for a machine that has none. The copy stays in memory until `save`, so a refused
 * one leaves nothing that a later command would load.
 */
export class Adoption {
  #config: ForeignConfig = {files: [], programs: [], absent: []}
  /** Set if the container has lost its volume for secrets. */
  #rescued: RescuedConfig | undefined
  #hasStarted = false
  readonly #folder: string

  /** @param file see `missingConfigFile` */
  constructor(
    private readonly parts: DeployParts,
    private container: Guest,
    private readonly file: string,
    private readonly rescue: Rescue,
  ) {
    this.#folder = path.dirname(file)
  }

  isStopped(): ResultAsync<boolean, Failure> {
    const status = this.parts.pve.repository(GuestRepository).status(this.container)
    return status.map((text) => text === 'stopped')
  }

  start(): ResultAsync<unknown, Failure> {
    this.#hasStarted = true
    return this.#power('start')
  }

  /** Runs the steps of an adoption. Then stops the container if they started it, unless its config was accepted. */
  async during<T>(steps: () => Promise<T>): Promise<T> {
    try {
      return await steps()
    } finally {
      const stopped = this.#hasStarted ? await this.#power('stop') : ok()
      if (stopped.isErr()) {
        this.parts.options.onWarning?.(`${guestLabel(this.container)} may still run: ${stopped.error.message}`)
      }
    }
  }

  /**
   * Reads and checks the config of the running container, and returns the options that load it from memory. Fails with
   * `refused` if it is unsafe, or if files of this machine are in its way.
   */
  async read(): Promise<Result<Pick<AutopilotOptions, 'file' | 'serviceTexts' | 'text'>, Failure>> {
    const {name} = this.parts.context
    const hypervisor = name === ENVIRONMENT_CONTEXT ? {type: 'proxmox' as const} : {context: name}
    // The cluster's list of guests shows a start only after some seconds.
    this.container = {...this.container, status: 'running'}
    const listing = await this.#listing()
    return listing
      .andThen((text) => foreignConfig(text, this.#folder, hypervisor).mapErr((failed) => this.#refusal(failed)))
      .andThrough((config) => this.#checkFolder(config))
      .map((config) => {
        this.#config = config
        const settings = config.files.filter(({binary}) => binary === undefined)
        const serviceTexts = new Map(settings.map((copy) => [this.#pathOf(copy), copy.text]))
        const text = serviceTexts.get(this.file) ?? ''
        serviceTexts.delete(this.file)
        return {file: this.file, text, serviceTexts}
      })
  }

  /** The secret files that the config names, but that nothing could bring back. */
  get absentFiles(): string[] {
    return this.#config.absent.map(({file}) => file)
  }

  /** Names everything that is missing from the config. */
  get problems(): string[] {
    return [
      ...(this.#rescued !== undefined && this.rescue.kit?.signing_key === undefined ? [NEW_SIGNING_KEY] : []),
      ...this.#config.absent.map(
        ({file, setting}) =>
          `the secret for ${setting} is missing. Save it as ${file} or remove the setting, and deploy again`,
      ),
      ...(this.#rescued?.lacks ?? []).map((lack) => `the config lacks ${lack}. Add it, and deploy again`),
    ]
  }

  /** Describes what the owner has to trust. Fails with `refused` if an SSH address is unsafe. */
  plan(settings: AutopilotSettings): Result<string, Failure> {
    const section = (title: string, items: readonly string[]): string[] =>
      items.length === 0 ? [] : [title, ...items.map((item) => `  ${item}`)]
    return foreignHosts(settings)
      .mapErr((failed) => this.#refusal(failed))
      .map((hosts) =>
        [
          `copy the config of ${guestLabel(this.container)} and its secrets to ${this.file}`,
          ...section('the container has lost its secrets, so the config comes from:', compact([this.#rescued?.origin])),
          ...section('these are lost:', this.problems),
          ...section("log in with this machine's SSH key, and authorize the container's key on:", hosts),
          ...section(
            'backups go to these destinations, also from this machine with --local:',
            foreignDestinations(settings),
          ),
          ...section(
            'these services have no host, so --local would back up their files from this machine:',
            servicesWithoutHost(settings),
          ),
          ...section(
            'these can run code on this machine, in later commands that are not forwarded, such as with --local:',
            this.#config.programs,
          ),
        ].join('\n'),
      )
  }

  /** Writes the copy to this machine. Fails with `refused` if a file cannot be written. */
  save(): ResultAsync<unknown, Failure> {
    const {container, file, parts, rescue} = this
    const {context, environment, options} = parts
    const files = this.#config.files.map((copy) => ({...copy, path: path.relative(this.#folder, this.#pathOf(copy))}))
    return safeTry(async function* () {
      const inside = yield* await openContainer(parts, container)
      yield* shareSigningKey(inside, environment, options.onWarning, {
        keepsOwnPrivate: true,
        printed: rescue.kit?.signing_key,
      })
      // The record comes first. Without it, commands would run the copy on this machine if the deployment fails.
      yield* recordDeployment(environment, {
        ...deploymentIdentity({file}, context.name, container.name ?? ''),
        digest: '',
      })
      return writeFiles(path.dirname(file), files, 'replace', environment)
    }).map(() => (this.#hasStarted = false))
  }

  /** Lists the container's config folder, or the files that replace it if it is lost. */
  async #listing(): Promise<Result<string, Failure>> {
    const opened = await openContainer(this.parts, this.container)
    const list = (folder: string) =>
      opened.asyncAndThen((inside) => inside.run('read the config', LIST_FILES, {words: [folder]}))
    const hasConfig = (listing: string): boolean => listing.includes(` ${AUTOPILOT_FILE}\n`)
    const own = await list(FOLDER)
    if (own.isErr() || hasConfig(own.value)) return own

    const copy = await list(PUBLIC_FOLDER)
    if (copy.isErr() || !hasConfig(copy.value)) return copy.isErr() ? copy : own
    return listedFiles(copy.value)
      .mapErr((failed) => this.#refusal(failed))
      .asyncAndThen((files) => rescueConfig(this.rescue, files))
      .map((rescued) => {
        this.#rescued = rescued
        return listingOf(rescued.files)
      })
  }

  /** `deploy` uploads everything in `services.d` and `plugins.d`, and a saved state. None of it may be this machine's. */
  #checkFolder({absent, files}: ForeignConfig): Result<void, Failure> {
    const contents = new Map(
      files.map((copy) => [this.#pathOf(copy), Buffer.from(copy.text, copy.binary === undefined ? 'utf8' : 'base64')]),
    )
    const state = savedStateFile(this.parts.environment, this.container.name ?? '')
    const own = [...filesOf(this.file), ...contents.keys(), ...absent.map(({file}) => file), state].find(
      (name) => fs.existsSync(name) && contents.get(name)?.equals(fs.readFileSync(name)) !== true,
    )
    if (own === undefined) return ok()
    return fail('refused', `${own} already exists, and does not belong to the config of the container`, {
      hint: 'Move that file elsewhere, and run the same command again',
    })
  }

  #pathOf(copy: ConfigFile): string {
    return copy.path === AUTOPILOT_FILE ? this.file : path.join(this.#folder, copy.path)
  }

  #refusal(failed: Failure): Failure {
    return {
      ...failed,
      message: `cannot copy the config of ${guestLabel(this.container)}: ${failed.message}`,
      hint: `Someone may have tampered with the container. Restore an older backup of it. If you trust it, save your own config file as ${this.file}, and run the same command again`,
    }
  }

  #power(verb: 'start' | 'stop'): ResultAsync<unknown, Failure> {
    const {options, pve} = this.parts
    const planned = pve.service(PowerService).plan(verb, this.container, {})
    return planned.andThen((plan) => plan.apply(options))
  }
}
