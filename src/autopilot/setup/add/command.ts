import {Flags} from '@oclif/core'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Typed} from '../../../cli/ask-missing.js'
import {CommandError} from '../../../cli/command-error.js'
import {dryRunFlag} from '../../../cli/flags.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, joinProse, prose, type Advice, type Prose} from '../../../domain/text/advice.js'
import type {Secret} from '../../../domain/text/secret.js'
import {localZone} from '../../../domain/time/zone.js'
import {fanOut, successfulValues} from '../../../services/operation/fan-out.js'
import {AutopilotCommand} from '../../cli/command.js'
import {inline} from '../../config/draft.js'
import type {Insertion} from '../../config/insert.js'
import {
  checkUnambiguous,
  existingText,
  findAutopilotFile,
  newAutopilotFile,
  type AutopilotOptions,
} from '../../config/load.js'
import {
  checkEditable,
  saveConfig,
  settingsAfter,
  unusedSecretFile,
  withInsertions,
  writeSecret,
  type ConfigFileChange,
} from '../../config/save.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {KnownGuest} from '../../core/settings/known-guest.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import type {Fields} from '../../platforms/service-kind.js'
import {refusalOf} from './questions.js'
import {copiedPasswordNote} from './repository-password.js'

export const addFlags = {
  ...dryRunFlag,
  'skip-test': Flags.boolean({
    description: 'Save the new entry without testing it, for example while a host is offline.',
  }),
}

type AddFlags = Readonly<Record<keyof typeof addFlags, boolean>>

/** A new config entry, such as a folder or a notification channel, that `autopilot add` tests and saves. */
export interface Addition {
  /** What to call the new config entry in messages, such as `folder`. */
  readonly noun: string
  readonly name: string
  /** The secrets of the new config entry, by config key. Each is saved in its own file in the secrets folder. */
  readonly secrets?: Readonly<Record<string, Secret>>
  /**
   * Returns the settings to add to the config file. Fails with `already-exists` for a duplicate. This is called again
   * just before saving, because another command may have changed the file in the meantime.
   * @param secretKeys the config keys that refer to the entry's secrets, such as `url_file`
   */
  insertions(settings: AutopilotSettings, secretKeys: Fields): Result<readonly Insertion[], Failure>
  /**
   * Tests the new config entry before it is saved, and returns a sentence that says what worked. In a dry run, it must
   * change nothing.
   * @param warnings receives the warnings to show before the entry is saved
   */
  test(autopilot: Autopilot, isDryRun: boolean, warnings: Prose[]): PromiseLike<Result<string, Failure>>
  /**
   * The next step to suggest after `autopilot add` succeeds: a description, and the arguments for `homelab autopilot`.
   */
  readonly next: readonly [purpose: string, command: Advice]
}

/** The config file as it would be after `autopilot add` has inserted its entry. */
interface Candidate {
  readonly change: ConfigFileChange
  readonly insertions: readonly Insertion[]
  readonly settings: AutopilotSettings
}

/**
 * Base class of the `autopilot add` commands. They always edit the config file on this machine, even if the autopilot
 * is deployed to a container.
 */
export abstract class AddCommand extends AutopilotCommand {
  protected override readonly needsCurrentFile = true
  protected override readonly needsGuests: boolean | 'later' = 'later'
  /** The files in which the secrets of the new config entry were saved, by config key. */
  protected savedSecrets: Readonly<Record<string, string>> = {}

  /** The text that a new config file starts with. Undefined if there is a file already. */
  protected initialText: string | undefined

  protected override load(more: Partial<AutopilotOptions> = {}): ResultAsync<AutopilotSettings, Failure> {
    if (this.initialText === undefined && !this.hasConfig()) this.initialText = 'services: []\n'

    const file = newAutopilotFile(this.environment, this.file)
    if (this.initialText === undefined || existingText(file) !== undefined) return super.load(more)
    return super.load({...more, file, text: this.initialText})
  }

  protected hasConfig(): boolean {
    const found = findAutopilotFile(this.environment, {file: this.file, onUnapproved() {}})
    return found.isOk() && existingText(found.value) !== undefined
  }

  /** The name of the container in which the autopilot runs; undefined if it runs on this machine. */
  protected get container(): string | undefined {
    return (this.globals as {readonly local?: boolean}).local ? undefined : this.deploymentRecord()?.name
  }

  /**
   * Refuses a folder on this machine if the autopilot is deployed to a container, because the container cannot access
   * that folder.
   */
  protected refuseIfDeployed(folder: string, hint: string): void {
    const {container} = this
    if (container === undefined) return

    this.fail(
      'refused',
      `the autopilot runs in the container ${container}, so it cannot access ${folder} on this machine`,
      {hint},
    )
  }

  /** Returns the settings as they would be after adding a config entry. The entry's secrets are not written to disk. */
  protected async settingsWith(addition: Addition): Promise<AutopilotSettings> {
    return this.unwrap(await this.trySettingsWith(addition))
  }

  /** Tests an entry while the user is still answering questions. Returns why it would be refused, if it would. */
  protected async refusal(addition: Addition, flags: Typed['flags']): Promise<string | undefined> {
    const settings = await this.trySettingsWith(addition)
    if (settings.isErr() || flags['skip-test'] === true) return refusalOf(settings)
    return refusalOf(await this.test(addition, settings.value, true, []))
  }

  private async trySettingsWith(addition: Addition): Promise<Result<AutopilotSettings, Failure>> {
    const variables: Record<string, string> = {}
    const secretKeys: Record<string, string> = {}
    for (const [key, secret] of Object.entries(addition.secrets ?? {})) {
      const variable = `HOMELAB_NEW_${key.toUpperCase()}`
      variables[variable] = secret.reveal()
      secretKeys[`${key}_env`] = variable
    }

    const guests = await this.knownGuests()
    return this.candidate(addition, secretKeys, guests, variables).map(({settings}) => settings)
  }

  /** Tests a new config entry, saves it, and suggests which command to run next. */
  protected async add(addition: Addition, flags: AddFlags) {
    const {backsUp, result, text} = await this.testAndSave(addition, flags)
    if (flags['dry-run']) return this.present(result, {text, verbatim: true})

    const password = this.savedSecrets['repository_password']
    if (password !== undefined && 'password-file' in flags && flags['password-file']) {
      this.note(copiedPasswordNote(password))
    }

    const isFirst = this.initialText !== undefined
    const [purpose, next] = this.nextStep(addition.next)
    const work = backsUp ? 'back up every night' : 'start the daemon'
    const schedule = isFirst ? [prose`To ${work}: ${homelab`autopilot install --start`}`] : []
    const kit = prose`To prepare for the loss of this machine: ${homelab`autopilot recovery-kit`}`
    const needsKit = (isFirst && backsUp) || addition.noun === 'destination'
    const steps = [...schedule, prose`To ${purpose}: ${next}`, ...(needsKit ? [kit] : [])]
    return this.present({...result, next}, {text: joinProse([text, ...steps], '\n')})
  }

  /**
   * Tests and saves several config entries. An entry that fails does not stop the others.
   * @param nextFor returns the step to suggest for the names of the saved entries
   */
  protected async addEach(
    additions: readonly Addition[],
    flags: AddFlags,
    nextFor: (names: readonly string[]) => Addition['next'],
  ) {
    const attempt = async (addition: Addition) => {
      try {
        return ok(await this.testAndSave(addition, flags))
      } catch (error) {
        if (error instanceof CommandError) return err(error.failure)

        throw error
      }
    }

    const done = await fanOut(additions, ({name}) => name, attempt, {parallel: 1, signal: this.signal})
    const shown = this.showAll(done, additions.length, ({text}) => text, {output: ({result}) => result})

    const saved = successfulValues(done).filter(({result}) => result.changed)
    const [purpose, next] = this.nextStep(nextFor(saved.map(({result}) => result.name)))
    if (saved.length > 0) this.note(prose`To ${purpose}: ${next}`)
    return shown
  }

  private nextStep(next: Addition['next']): Addition['next'] {
    if (this.container === undefined) return next
    return ['apply the change to the deployed autopilot', homelab`autopilot deploy`]
  }

  private async testAndSave(addition: Addition, flags: AddFlags) {
    const {name, noun} = addition
    const dryRun = flags['dry-run']
    const settings = await this.settingsWith(addition)
    if (this.initialText === undefined) this.unwrap(checkEditable(settings.file, this.environment))

    const tested = flags['skip-test'] ? [] : [await this.testOrFail(addition, settings, dryRun)]
    const guests = await this.knownGuests()
    const {change, insertions} = await this.unwrap(
      dryRun
        ? this.candidate(addition, fileKeys(this.secretFiles(addition)), guests)
        : this.save(addition, settings.file, guests),
    )

    const {file} = change
    const added = insertions.map(({keys, value}) => ({key: keys.join('.'), value}))
    const result = {file, name, added, tested: tested.length > 0, changed: !dryRun}
    const backsUp = settings.services.some(({backup}) => backup)
    if (dryRun) {
      const lines = added.map(({key, value}) => `  ${key}: ${inline(value)}`)
      const text = [...tested, `would add ${noun} ${name} to ${file}:`, ...lines].join('\n')
      return {result: {...result, dryRun}, text, backsUp}
    }

    return {result, text: [...tested, `added ${noun} ${name} to ${file}`].join('\n'), backsUp}
  }

  private async test(
    addition: Addition,
    settings: AutopilotSettings,
    isDryRun: boolean,
    warnings: Prose[],
  ): Promise<Result<string, Failure>> {
    const autopilot = await this.openWith(settings, isDryRun ? 'read' : 'create')
    this.progress.start(`test the ${addition.noun}`)
    const tested = await addition.test(autopilot, isDryRun, warnings)
    this.progress.stop()
    if (this.signal.aborted) this.fail('interrupted', 'interrupted; nothing was added')
    return tested
  }

  private async testOrFail(addition: Addition, settings: AutopilotSettings, isDryRun: boolean): Promise<string> {
    const warnings: Prose[] = []
    const tested = await this.test(addition, settings, isDryRun, warnings)
    for (const warning of warnings) await this.warning(warning)
    if (tested.isOk()) return tested.value

    const {hint = 'Fix the cause and try again, or add --skip-test'} = tested.error
    return this.fail({...tested.error, hint: prose`Nothing was added. ${hint}`})
  }

  private save(addition: Addition, file: string, guests: readonly KnownGuest[]): ResultAsync<Candidate, Failure> {
    const {environment, signal} = this
    let saved: Candidate
    const planChanges = () => {
      const files = this.secretFiles(addition)
      return this.candidate(addition, fileKeys(files), guests).map((candidate) => {
        for (const [key, secret] of Object.entries(addition.secrets ?? {})) {
          writeSecret(files[key]!, secret.reveal(), environment)
        }

        this.savedSecrets = files
        saved = candidate
        return [candidate.change]
      })
    }

    return saveConfig({environment, file, guests, signal}, planChanges).map(() => saved)
  }

  private secretFiles({name, secrets = {}}: Addition): Record<string, string> {
    const fileFor = (key: string): string => unusedSecretFile(`autopilot-${name}-${key}`, this.environment)
    return Object.fromEntries(Object.keys(secrets).map((key) => [key, fileFor(key)]))
  }

  private async knownGuests(): Promise<readonly KnownGuest[]> {
    const {guests} = await this.settingsWithGuests()
    return guests === undefined ? [] : (await this.open()).state.guests()
  }

  /** Reads the config file again, adds the new entry to its text, and validates the result. */
  private candidate(
    addition: Addition,
    secretKeys: Fields,
    guests: readonly KnownGuest[],
    variables: Readonly<Record<string, string>> = {},
  ): ResultAsync<Candidate, Failure> {
    const environment = {...this.environment, env: {...this.environment.env, ...variables}}
    const loaded = this.load({timeZone: localZone(), guests, onUnapproved() {}})
    const {initialText, signal} = this
    return safeTry(async function* () {
      const current = yield* loaded
      const insertions = yield* addition.insertions(current, secretKeys)
      const change = yield* withInsertions(current.file, insertions, initialText)
      const settings = yield* settingsAfter({environment, file: current.file, guests, signal}, [change])
        .andThrough(checkUnambiguous)
        .mapErr((invalid): Failure => ({
          ...invalid,
          kind: 'usage',
          message: `cannot add ${addition.noun} ${addition.name}: ${invalid.message}`,
          hint: prose`Nothing was added; ${invalid.hint}`,
        }))
      return ok({change, insertions, settings})
    })
  }
}

/** Fails with `usage` if a name is invalid, and with `already-exists` if it is taken. */
export function checkName(
  noun: string,
  name: string,
  taken: readonly {readonly name: string}[],
  hint = 'Choose another name with --name',
): Result<void, Failure> {
  if (!/^[A-Za-z0-9][\w.-]*$/.test(name)) {
    return fail('usage', `invalid name "${name}"`, {hint: 'Use letters, digits, dots, dashes and underscores'})
  }

  if (taken.every((other) => other.name !== name)) return ok()
  return fail('already-exists', `a ${noun} named ${name} already exists`, {hint})
}

function fileKeys(files: Readonly<Record<string, string>>): Fields {
  return Object.fromEntries(Object.entries(files).map(([key, file]) => [`${key}_file`, file]))
}
