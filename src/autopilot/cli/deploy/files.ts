import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {isScalar, parseAllDocuments, stringify, visit, type Document, type Pair} from 'yaml'

import {AUTOPILOT_FILE, filesOf} from '../../../config/autopilot-files.js'
import type {ContextSettings} from '../../../config/configuration.js'
import {sourceOf} from '../../../config/format/settings-of.js'
import {secretsFolder, type AppEnvironment} from '../../../config/locations.js'
import {resolveSecret} from '../../../config/resolve-secret.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {secretCommandEnvironment} from '../../programs/environment.js'
import type {AutopilotSettings} from '../../settings/settings.js'
import {replaceMachineSettings} from '../../file/hypervisor.js'

/** The folder of the configuration in the container. */
export const FOLDER = '/root/.config/homelab'
/** The only context there. */
export const CONTEXT = 'cluster'
/** Settings that name a file, a variable or a command of this computer. */
const SOURCE = /^(\w+)_(command|env|file)$/

/** A file for the container. */
export interface DeployedFile {
  /** Below `FOLDER`. */
  readonly path: string
  readonly content: Uint8Array
  readonly isProgram?: boolean
}

/**
 * Returns the autopilot file, the services and plugins next to it, and all secrets and files that they name. In the container,
 * every secret is in a file of its own, because variables and commands of this computer do not exist there.
 * @returns `config-invalid` for a secret that cannot be read
 */
export async function autopilotFiles(
  {approved, environment: passed, file}: Pick<AutopilotSettings, 'approved' | 'environment' | 'file'>,
  environment: AppEnvironment,
  signal: AbortSignal,
): Promise<Result<readonly DeployedFile[], Failure>> {
  const files: DeployedFile[] = []
  const located = approved?.locate() ?? ok(file)
  if (located.isErr()) return err(located.error)
  const main = located.value
  const folder = path.dirname(main)
  const reading = {file, env: environment.env, home: environment.home, uid: environment.uid, signal}
  const commandEnv = secretCommandEnvironment(environment.env, passed)
  for (const one of filesOf(main)) {
    const name = one === main ? AUTOPILOT_FILE : path.relative(folder, one)
    if (/[\n\r]/.test(name))
      return fail('refused', `${JSON.stringify(name)}: a name with a line break`, {hint: 'rename it'})
    const isSettings = one === main || /^services\.d[/\\][^.].*\.ya?ml$/.test(name)
    if (!isSettings) {
      const isProgram = (fs.statSync(one).mode & 0o100) !== 0
      files.push({path: name, content: fs.readFileSync(one), isProgram})
      continue
    }

    const documents = parseAllDocuments(fs.readFileSync(one, 'utf8')) as Document.Parsed[]
    for (const {pair, base, kind} of documents.flatMap((document) => sources(document))) {
      const value = (pair.value as {toJSON(): string[] | string}).toJSON()
      const source = sourceOf(
        {value: undefined, file: undefined, env: undefined, command: undefined, [kind]: value},
        {...reading, file: one === main ? file : path.join(path.dirname(file), name)},
      )
      const content =
        source?.kind === 'file'
          ? readFile(source.path, base)
          : await resolveSecret(source!, kind === 'command' ? {...reading, env: commandEnv} : reading).map((secret) =>
              Buffer.from(`${secret.reveal()}\n`),
            )
      if (content.isErr()) return err(content.error)
      const target = `secrets/autopilot/${files.length}-${base}`
      files.push({path: target, content: content.value})
      ;(pair.key as {value: string}).value = `${base}_file`
      pair.value = documents[0]!.createNode(`${FOLDER}/${target}`)
    }

    if (one === main) for (const document of documents) replaceMachineSettings(document, {context: CONTEXT})
    files.push({
      path: name,
      content: Buffer.from(
        documents.map((document) => document.toString({lineWidth: 0, flowCollectionPadding: false})).join('---\n'),
      ),
    })
  }

  return ok(files)
}

/** The context with which the container logs in to the cluster, and the key that signs backups. */
export function loginFiles(
  {endpoints, ssh, trust}: ContextSettings,
  token: string,
  secret: string | undefined,
  environment: AppEnvironment,
): readonly DeployedFile[] {
  const {identityFile: _, ...hosts} = ssh ?? {}
  const context = {
    endpoints: [...endpoints],
    ...(trust.kind === 'pin' && {fingerprint: trust.fingerprint}),
    ...(trust.kind === 'ca' && {caFile: 'ca.pem'}),
    token: {id: token, secretFile: `secrets/${CONTEXT}`},
    ...(Object.keys(hosts).length > 0 && {ssh: hosts}),
  }
  const key = path.join(secretsFolder(environment), 'backup-key')
  return [
    {path: 'config.yaml', content: Buffer.from(stringify({currentContext: CONTEXT, contexts: {[CONTEXT]: context}}))},
    ...(trust.kind === 'ca' ? [{path: 'ca.pem', content: fs.readFileSync(trust.file)}] : []),
    ...(secret === undefined ? [] : [{path: `secrets/${CONTEXT}`, content: Buffer.from(`${secret}\n`)}]),
    ...(fs.existsSync(key) ? [{path: 'secrets/backup-key', content: fs.readFileSync(key)}] : []),
  ]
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
    return ok(fs.readFileSync(file))
  } catch (error) {
    return fail('config-invalid', `${name}_file: ${file} cannot be read (${(error as NodeJS.ErrnoException).code})`, {
      hint: 'check its path and permissions',
    })
  }
}
