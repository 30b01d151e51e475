import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../domain/failure.js'
import {homelab, prose} from '../domain/text/advice.js'
import {stateFolder, type AppEnvironment} from './locations.js'
import {replaceFile} from './replace-file.js'
import {ENVIRONMENT_CONTEXT} from './resolve-context.js'

/** A record of the container to which the autopilot was deployed with one of this machine's config files. */
export interface DeploymentRecord {
  /** Absolute path of the config file. */
  readonly file: string
  /**
   * Name of the container. Its VMID and node are looked up on each use, because a restore or migration can change them.
   */
  readonly name: string
  /**
   * The name of the saved cluster connection (context). Absent if the login comes from the config file or the
   * environment.
   */
  readonly context?: string
  /** Checksum (`digestOf`) of the config file at the time of the deployment. */
  readonly digest: string
  /** The binary that was deployed, and the version and sources of homelab on this machine at that time. */
  readonly program?: {
    readonly file: string
    readonly sha256: string
    readonly version: string
    readonly sources?: string
  }
  /** When `deploy --adopt` took the container over, in ms since 1970. */
  readonly adoptedAt?: number
  /** Set if the deployed program itself warns about secrets on the container's root disk. */
  readonly checksSecrets?: true
}

/**
 * Returns the fields that identify a deployment of the autopilot: the config file, the container name and the cluster
 * context.
 */
export function deploymentIdentity(
  {file, login}: {readonly file: string; readonly login?: unknown},
  context: string,
  name: string,
): Omit<DeploymentRecord, 'digest'> {
  const isSaved = login === undefined && context !== ENVIRONMENT_CONTEXT
  return {file, name, ...(isSaved && {context})}
}

/**
 * Returns the record of where the autopilot was deployed with this config file. Fails with `config-invalid` if the
 * records cannot be read.
 */
export function deploymentOf(environment: AppEnvironment, file: string): Result<DeploymentRecord | undefined, Failure> {
  return readRecords(environment).map((records) => records.find((record) => isSameFile(record.file, file)))
}

/**
 * Returns the deployments that may hold a copy of the settings of these contexts. Fails with `config-invalid` if the
 * records cannot be read.
 */
export function deploymentsUsing(
  environment: AppEnvironment,
  contexts: readonly string[],
): Result<DeploymentRecord[], Failure> {
  const isAffected = ({context}: DeploymentRecord): boolean => contexts.some((name) => (context ?? name) === name)
  return readRecords(environment).map((records) => records.filter(isAffected))
}

/**
 * Records a deployment, and replaces any earlier one of the same config file. Fails with `config-invalid` if the
 * records cannot be read.
 */
export function recordDeployment(environment: AppEnvironment, record: DeploymentRecord): Result<void, Failure> {
  return changeRecords(environment, (records) => [
    ...records.filter(({file}) => !isSameFile(file, record.file)),
    record,
  ])
}

/**
 * Forgets that the autopilot was deployed to a container, so that commands are no longer forwarded there. Fails with
 * `config-invalid` if the list of deployments cannot be read.
 */
export function forgetDeployment(
  environment: AppEnvironment,
  {context, file, name}: Omit<DeploymentRecord, 'digest'>,
): Result<void, Failure> {
  const isGone = (record: DeploymentRecord): boolean =>
    record.name === name && (isSameFile(record.file, file) || (context !== undefined && record.context === context))
  return changeRecords(environment, (records) => records.filter((record) => !isGone(record)))
}

function changeRecords(
  environment: AppEnvironment,
  change: (records: readonly DeploymentRecord[]) => readonly DeploymentRecord[],
): Result<void, Failure> {
  const file = recordsFile(environment)
  return readRecords(environment).map((records) => {
    fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
    replaceFile(file, `${JSON.stringify(change(records), undefined, 2)}\n`, environment.unique())
  })
}

function readRecords(environment: AppEnvironment): Result<readonly DeploymentRecord[], Failure> {
  const file = recordsFile(environment)
  if (!fs.existsSync(file)) return ok([])

  try {
    const records = JSON.parse(fs.readFileSync(file, 'utf8')) as DeploymentRecord[]
    if (records.every((record) => typeof record.file === 'string' && typeof record.name === 'string')) {
      return ok(records)
    }
  } catch {
    // If the list of deployments cannot be read, fall through to the error below.
  }

  return fail('config-invalid', `cannot read the list of deployed autopilots in ${file}`, {
    hint: prose`Delete that file, and run: ${homelab`autopilot deploy`}. To run a command on this machine, add --local`,
  })
}

function recordsFile(environment: AppEnvironment): string {
  return path.join(stateFolder(environment), 'deployed', 'autopilots.json')
}

function isSameFile(first: string, second: string): boolean {
  const resolved = (file: string): string => (fs.existsSync(file) ? fs.realpathSync(file) : file)
  return resolved(first) === resolved(second)
}
