import path from 'node:path'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {didYouMean} from '../../domain/text/suggest.js'
import {adviceFor, canAcknowledge, isOmission} from '../backup/catalog/findings.js'
import {pathOfSubject} from '../backup/changes/wording.js'
import {acknowledge} from '../backup/findings.js'
import type {Autopilot} from '../core/autopilot.js'
import {literalPattern} from '../core/programs/exclude-patterns.js'
import {isWithin} from '../core/programs/paths.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {StoredFinding, IgnoreRule} from '../core/state/catalog-records.js'
import {isDeployed} from '../platforms/proxmox/deployed.js'
import {inline} from './draft.js'
import {closeIgnored} from './ignore-audit.js'
import type {Insertion} from './insert.js'
import {
  checkEditable,
  fileWithService,
  saveConfig,
  settingsAfter,
  withInsertions,
  type ConfigTarget,
  type ConfigFileChange,
} from './save.js'

/** An entry for one of a service's lists in the config file. */
export interface ServiceEntry {
  readonly service: ServiceSettings
  readonly setting: IgnoreRule['setting'] | 'ignore'
  /** The chosen path or component. */
  readonly subject: string
  /** `subject` as it is written in the config file. */
  readonly entry: string
  /** The setting as YAML, such as `volatile: [/srv/inbox]`. */
  readonly line: string
  /** True if the service already has the entry. */
  readonly isListed: boolean
  /** A sentence that says which alerts stop. */
  readonly effect: string
}

/** The entry in the config file that declares the cause of a finding intended. */
interface IgnorePlan extends ServiceEntry {
  readonly finding: StoredFinding
  /** `finding`, followed by the service's other open findings that the entry covers. */
  readonly covered: readonly StoredFinding[]
  /** The finding's path or component, followed by its parent folders. */
  readonly choices: readonly string[]
}

/**
 * Returns the entry that declares the cause of a finding intended. Fails with `not-found` for an unknown ID, with
 * `refused` if no setting applies to the finding, and with `usage` if `chosen` is not among the choices.
 * @param chosen the finding's path or one of its parents. Default: the nearest one that still exists.
 */
export function planIgnore({catalog, settings}: Autopilot, id: string, chosen?: string): Result<IgnorePlan, Failure> {
  const finding = catalog.findings().find((candidate) => candidate.id === id)
  if (finding === undefined) {
    const ids = catalog.openFindings().map((open) => open.id)
    return fail('not-found', `finding "${id}" not found`, {
      hint: didYouMean(id, ids) || prose`To list the open findings: ${homelab`autopilot status`}`,
    })
  }

  const {ignore} = finding
  const service = settings.services.find(({name}) => name === finding.service)
  if (ignore === undefined || service === undefined) {
    return fail('refused', `finding ${id} cannot be ignored, because no setting applies to it: ${finding.message}`, {
      hint: sentences(...adviceFor(finding)),
    })
  }

  const {setting} = ignore
  const usual = ignore.parent ?? ignore.subject
  // `not_backed_up` takes exact names.
  const parents =
    setting === 'volatile' ? parentsOf(ignore.subject).filter((folder) => !isAboveSources(service, folder)) : []
  const choices = [...new Set([ignore.subject, ...parents, usual])]
  const subject = chosen?.replace(/(.)\/+$/, '$1') ?? usual
  if (!choices.includes(subject)) {
    return fail('usage', `--path: "${subject}" is neither the subject of finding ${id} nor one of its parents`, {
      hint: `Choose one of: ${choices.join(', ')}`,
    })
  }

  const isVolatile = setting === 'volatile'
  const isCovered = (rule: IgnoreRule | undefined) =>
    rule?.setting === setting && (isVolatile ? isWithin(rule.subject, subject) : rule.subject === subject)
  const others = catalog.openFindings(service.name).filter((other) => other.id !== id && isCovered(other.ignore))
  return ok({
    ...serviceEntry(service, {setting, subject}, finding.code),
    finding,
    covered: [finding, ...others],
    choices,
  })
}

/**
 * Returns the entry that matches only this path or component.
 * @param code the code of the finding, which decides how the effect is described
 */
export function serviceEntry(service: ServiceSettings, rule: IgnoreRule, code: string): ServiceEntry {
  const {setting, subject} = rule
  const entry = setting === 'volatile' ? volatileEntry(subject) : subject
  const listed = setting === 'volatile' ? service.volatile : service.notBackedUp
  return {
    service,
    setting,
    subject,
    entry,
    line: `${setting}: ${inline([entry])}`,
    isListed: listed?.includes(entry) === true,
    effect: effectOf(service, rule, code),
  }
}

/** True if a folder is a parent of one of the service's backed-up folders. */
export function isAboveSources({paths}: ServiceSettings, folder: string): boolean {
  return paths.some((root) => root !== folder && isWithin(root, folder))
}

/** Returns a line for each finding that the entry would close. */
export function previewClosing({covered}: IgnorePlan): string[] {
  return covered.map((finding) => {
    const closing = isOmission(finding) ? 'would close' : 'the next backup would close'
    const outcome = canAcknowledge(finding) ? 'would acknowledge' : closing
    return `${outcome} finding ${finding.id}: ${finding.message}`
  })
}

function effectOf({name}: ServiceSettings, {setting, subject}: IgnoreRule, code: string): string {
  if (setting === 'volatile') {
    return `Deleted or overwritten data in ${inline(subject)} will no longer be reported. It is still backed up, but not checked for changes during a backup.`
  }

  return code === 'component-empty'
    ? `The present contents of ${inline(pathOfSubject(subject))} will be accepted. If it is emptied or replaced again, that will be reported.`
    : `The absence of ${inline(subject)} from the backups of ${name} will no longer be reported.`
}

/**
 * Fails with `refused` in the container of a deployed autopilot. The next deployment would overwrite a change to its
 * config files.
 */
export async function checkNotDeployed(
  autopilot: Autopilot,
  {id}: Pick<StoredFinding, 'id'>,
): Promise<Result<void, Failure>> {
  if (!(await isDeployed(autopilot))) return ok()
  return fail('refused', 'the autopilot is deployed, and its container has only a copy of the config file', {
    hint: prose`On the machine that deployed it, run: ${homelab`autopilot ignore ${id}`}`,
  })
}

/**
 * Returns the validated text of the file with the new entry, and saves nothing. Fails like `checkEditable`,
 * `insertSetting` and `loadAutopilot`.
 */
export function previewEntry(
  autopilot: Autopilot,
  entry: ServiceEntry,
  environment: AppEnvironment,
): ResultAsync<ConfigFileChange, Failure> {
  const {file} = autopilot.settings
  return safeTry(async function* () {
    yield* checkEditable(file, environment)
    const change = yield* withInsertions(file, entry.isListed ? [] : [insertionOf(file, entry)])
    yield* settingsAfter(targetOf(autopilot, environment), [change])
    return ok(change)
  })
}

/** Saves an entry. Fails like `previewEntry` and `saveConfig`. */
export function saveEntry(
  autopilot: Autopilot,
  entry: ServiceEntry,
  environment: AppEnvironment,
): ResultAsync<unknown, Failure> {
  const planChanges = () => previewEntry(autopilot, entry, environment).map((change) => [change])
  return saveConfig(targetOf(autopilot, environment), planChanges)
}

/** Like `previewEntry`, but also fails like `checkNotDeployed` if the entry is new. */
export function previewIgnore(
  autopilot: Autopilot,
  plan: IgnorePlan,
  environment: AppEnvironment,
): ResultAsync<ConfigFileChange, Failure> {
  return safeTry(async function* () {
    if (!plan.isListed) yield* await checkNotDeployed(autopilot, plan.finding)
    return previewEntry(autopilot, plan, environment)
  })
}

/** Saves the entry, and acknowledges the notices that it covers. Fails like `previewIgnore` and `saveConfig`. */
export function applyIgnore(
  autopilot: Autopilot,
  plan: IgnorePlan,
  environment: AppEnvironment,
): ResultAsync<void, Failure> {
  return previewIgnore(autopilot, plan, environment)
    .andThen(() => saveEntry(autopilot, plan, environment))
    .map(() => {
      for (const finding of plan.covered) {
        if (canAcknowledge(finding)) acknowledge(autopilot, finding)
        else if (isOmission(finding)) closeIgnored(autopilot, finding)
      }
    })
}

function targetOf({settings, signal, state}: Autopilot, environment: AppEnvironment): ConfigTarget {
  return {environment, file: settings.file, guests: settings.guests === undefined ? [] : state.guests(), signal}
}

function insertionOf(configFile: string, {entry, service: {name, type, vmid}, setting}: ServiceEntry): Insertion {
  // With `guests: all`, a guest has no entry until it needs settings of its own.
  return fileWithService(configFile, name) === undefined
    ? {keys: ['services'], value: [{name, type, vmid, [setting]: [entry]}]}
    : {service: name, keys: [setting], value: [entry]}
}

/** Returns the parent folders of an absolute path, nearest first and without `/`. */
function parentsOf(subject: string): string[] {
  const parent = path.posix.dirname(subject)
  return parent.startsWith('/') && parent !== '/' ? [parent, ...parentsOf(parent)] : []
}

/** Escapes wildcards, and the brace of `${NAME}`, which the validation of the config file would reject as a variable. */
function volatileEntry(subject: string): string {
  return literalPattern(subject).replaceAll(/(?<=\$)\{/g, String.raw`\$&`)
}
