import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {Document, isScalar, parseAllDocuments, stringify, visit, type Pair} from 'yaml'
import {trustedCas} from '../../../cli/connect.js'
import {AUTOPILOT_FILE, filesOf} from '../../../config/autopilot-files.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {sourceOf} from '../../../config/format/settings-of.js'
import {secretsFolder, userFile, type AppEnvironment} from '../../../config/locations.js'
import {readTextBytes} from '../../../config/read-text.js'
import {resolveSecret} from '../../../config/resolve-secret.js'
import {ignoreRuleText} from '../../../domain/audit/ignore.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {CONFIG_ALIASES, LIMITS} from '../../../domain/limits.js'
import {textTooLarge} from '../../../domain/text/decode.js'
import {replaceMachineSettings} from '../../config/hypervisor.js'
import {isMultiLineSecret} from '../../core/config-context.js'
import {secretCommandEnvironment} from '../../core/programs/environment.js'
import {isWithin} from '../../core/programs/paths.js'
import type {AutopilotSettings} from '../../core/settings/settings.js'
import {realPath} from '../../platforms/files/backup-folders.js'
import {SECRETS_VOLUME} from '../../platforms/proxmox/secrets-volume.js'
import {strippedSettings} from '../../restore/bundle/portable-config.js'

/** The config folder inside the container. */
export const FOLDER = `${SECRETS_VOLUME}/homelab`
/** While this file exists in the container, `deploy` has yet to replace the API token and the SSH key. */
export const RENEW = `${SECRETS_VOLUME}/homelab-renew`
/** The copy of the config without secrets. It is on the root disk, so that a restored container has it. */
export const PUBLIC_FOLDER = '/root/.local/share/homelab-config'
/** The file of that copy that lists what was removed from it. */
export const LEFT_OUT = 'secrets/left-out'
/** The name of the saved cluster connection (context) in the autopilot's container, which has only one. */
const CONTEXT = 'cluster'
/** Matches config keys that read a secret from a file, an environment variable or a command on this machine. */
export const SOURCE = /^(\w+)_(command|env|file)$/

/** A file that `deploy` copies into the container. */
export interface DeployedFile {
  /** Path relative to the container's config folder. */
  readonly path: string
  readonly content: Uint8Array
  readonly isProgram?: boolean
}

/**
 * Returns the files to deploy: the config file, its services and plugins, and all secrets and files that they refer to.
 * Each secret is written to a file, because the environment variables and commands that supply it here do not exist in
 * the container. Fails with `config-invalid` if a secret cannot be read, and `refused` if a file name contains a line
 * break or a link leads to the user's saved logins.
 * @param absent the secret files that are known to be lost. The container's config names them, and lacks them too.
 */
export async function filesToDeploy(
  {approved, environment: passed, file}: Pick<AutopilotSettings, 'approved' | 'environment' | 'file'>,
  environment: AppEnvironment,
  signal: AbortSignal,
  absent: readonly string[] = [],
): Promise<Result<readonly DeployedFile[], Failure>> {
  const files: DeployedFile[] = []
  const located = approved?.locate() ?? ok(file)
  if (located.isErr()) return err(located.error)

  const main = located.value
  const folder = path.dirname(main)
  const reading = {file, env: environment.env, home: environment.home, uid: environment.uid, signal}
  const commandEnv = secretCommandEnvironment(environment.env, passed)
  const logins = [secretsFolder(environment), userFile(environment)].map((login) => withSlashes(realPath(login)))
  for (const configFile of filesOf(main)) {
    const name = configFile === main ? AUTOPILOT_FILE : withSlashes(path.relative(folder, configFile))
    if (/[\n\r]/.test(name)) {
      return fail('refused', `cannot deploy ${JSON.stringify(name)}: its name contains a line break`, {
        hint: 'Rename the file',
      })
    }

    if (!isSettingsFile(name)) {
      if (logins.some((login) => isWithin(withSlashes(realPath(configFile)), login))) {
        return fail('refused', `cannot deploy ${name}: it may hold your own login`, {
          hint: 'A symbolic link in services.d or plugins.d leads into the config folder. Replace the link with its file',
        })
      }

      // Windows has neither user IDs nor an executable bit.
      const isProgram =
        environment.uid === undefined ? name.startsWith('plugins.d/') : (fs.statSync(configFile).mode & 0o100) !== 0
      files.push({path: name, content: fs.readFileSync(configFile), isProgram})
      continue
    }

    // Only the values are copied, because comments and anchors can hold old passwords.
    const parsed = parseAllDocuments(fs.readFileSync(configFile, 'utf8'), {merge: true})
    const documents = parsed.map(
      (document) => new Document(document.toJS(CONFIG_ALIASES), {aliasDuplicateObjects: false}),
    )
    // This comes first, so that the password of the user's own login is not among the secrets below.
    if (configFile === main) for (const document of documents) replaceMachineSettings(document, {context: CONTEXT})

    for (const {pair, base, kind} of documents.flatMap((document) => sources(document))) {
      const value = (pair.value as {toJSON(): string[] | string}).toJSON()
      const source = sourceOf(
        {value: undefined, file: undefined, env: undefined, command: undefined, [kind]: value},
        {...reading, file: configFile === main || base === 'ca' ? file : path.join(path.dirname(file), name)},
      )
      const content =
        source?.kind === 'file'
          ? readFile(source.path, base)
          : await resolveSecret(source!, {
              ...reading,
              env: kind === 'command' ? commandEnv : reading.env,
              isMultiLine: isMultiLineSecret(base),
            }).map((secret) => Buffer.from(`${secret.reveal()}\n`))
      const isAbsent = source?.kind === 'file' && absent.includes(source.path)
      if (content.isErr() && !isAbsent) return err(content.error)

      const target = `secrets/autopilot/${isAbsent ? 'missing' : files.length}-${base}`
      ;(pair.key as {value: string}).value = `${base}_file`
      pair.value = documents[0]!.createNode(`${FOLDER}/${target}`)
      if (content.isOk() && !isAbsent) files.push({path: target, content: content.value})
    }

    files.push({
      path: name,
      content: Buffer.from(
        documents.map((document) => document.toString({lineWidth: 0, flowCollectionPadding: false})).join('---\n'),
      ),
    })
  }

  return ok(files)
}

/** @param name a path relative to the config folder */
export function isSettingsFile(name: string): boolean {
  return name === AUTOPILOT_FILE || /^services\.d\/[^.].*\.ya?ml$/.test(name)
}

/** Returns what may be in a guest backup of the deployed files. That is what an unencrypted recovery bundle has. */
export function publicFiles(files: readonly DeployedFile[]): DeployedFile[] {
  const settings = files.filter((file) => isSettingsFile(file.path))
  const stripped = strippedSettings(
    settings.map((file) => ({path: file.path, text: Buffer.from(file.content).toString()})),
  )
  const plugins = files.filter((file) => file.path.startsWith('plugins.d/'))
  const lacks = [
    ...stripped.lacks,
    ...plugins.filter(({isProgram}) => !isProgram).map((file) => `the file ${file.path}`),
  ]
  return [
    ...stripped.files.map((file) => ({path: file.path, content: Buffer.from(file.text)})),
    ...plugins.filter(({isProgram}) => isProgram),
    ...files.filter((file) => /^secrets\/autopilot\/\d+-ca$/.test(file.path)),
    {path: LEFT_OUT, content: Buffer.from(lacks.join('\n'))},
  ]
}

/**
 * Returns the credential files for the autopilot's container: its login to the cluster, and the key that signs backups.
 */
export function loginFiles(
  {auditIgnore = [], endpoints, ssh, trust}: ContextSettings,
  token: string,
  secret: string | undefined,
  environment: AppEnvironment,
): readonly DeployedFile[] {
  const {identityFile: _, jump: _jump, ...hosts} = ssh ?? {}
  const ignore = auditIgnore.map((rule) => ignoreRuleText(rule))
  const cas = trustedCas(trust)
  const context = {
    endpoints: [...endpoints],
    ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
    ...(cas !== undefined && {caFile: 'ca.pem'}),
    token: {id: token, secretFile: `secrets/${CONTEXT}`},
    ...(Object.keys(hosts).length > 0 && {ssh: hosts}),
    ...(ignore.length > 0 && {audit: {ignore}}),
  }
  const key = path.join(secretsFolder(environment), 'backup-key')
  return [
    {path: 'config.yaml', content: Buffer.from(stringify({currentContext: CONTEXT, contexts: {[CONTEXT]: context}}))},
    ...(cas === undefined ? [] : [{path: 'ca.pem', content: cas}]),
    ...(secret === undefined ? [] : [{path: `secrets/${CONTEXT}`, content: Buffer.from(`${secret}\n`)}]),
    ...(fs.existsSync(key) ? [{path: 'secrets/backup-key', content: fs.readFileSync(key)}] : []),
  ]
}

function withSlashes(file: string): string {
  return file.replaceAll(path.sep, '/')
}

function sources(document: Document): {readonly pair: Pair; readonly base: string; readonly kind: string}[] {
  const found: {pair: Pair; base: string; kind: string}[] = []
  visit(document, {
    Pair(_, pair) {
      const [, base, kind] = (isScalar(pair.key) && SOURCE.exec(String(pair.key.value))) || []
      if (base !== undefined && kind !== undefined) found.push({pair, base, kind})
    },
  })
  return found
}

function readFile(file: string, name: string): Result<Uint8Array, Failure> {
  try {
    const bytes = readTextBytes(file)
    return bytes.length > LIMITS.textBytes ? err(textTooLarge(`${name}_file: ${file}`)) : ok(bytes)
  } catch (error) {
    return fail('config-invalid', `${name}_file: ${file} cannot be read (${(error as NodeJS.ErrnoException).code})`, {
      hint: 'check the path and permissions of the file',
    })
  }
}
