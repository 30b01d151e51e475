import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, Result} from 'neverthrow'
import type {AppEnvironment} from '../../../../config/locations.js'
import {replaceFile} from '../../../../config/replace-file.js'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {homelab, prose} from '../../../../domain/text/advice.js'
import {credentialFolder} from '../../../core/secret-paths.js'
import {hashOf, SCOPES, type Credentials, type AccessScope, type Token} from './scopes.js'

const SECRET = /^[\w-]{43}$/
const NAME = /^[\da-z][\w-]{0,62}$/i
const DASHBOARD = 'dashboard-token'
const METRICS = 'metrics-token'
/**
 * Tokens that the daemon creates itself. They are stored unhashed, because the user has to read them from their files.
 */
const BUILT_IN: ReadonlyMap<string, AccessScope> = new Map([
  [DASHBOARD, 'act'],
  [METRICS, 'metrics'],
])
const CREATED = 'access/tokens'
const ENDED_SESSIONS = 'access/ended-sessions'

interface TokenRow {
  readonly name: string
  readonly scope: AccessScope | 'push'
  readonly createdAt?: string
  /** The file with the secret of a built-in token. */
  readonly file?: string
}

interface CredentialOptions extends Pick<AppEnvironment, 'uid' | 'unique'> {
  /** Names of the services that have a push check. Each gets a secret URL at which a user's script checks in. */
  readonly pushServices: readonly string[]
  now(): number
  /**
   * Called if a credential file cannot be read or written. The daemon then keeps the secret in memory and continues.
   */
  onUnsaved?(problem: string): void
}

const newSecret = (): string => randomBytes(32).toString('base64url')
/**
 * Returns the path of the file with the secret of a service's push (check-in) URL. The file name is a hash, because
 * service names can contain any character.
 */
const pushFile = (service: string): string => `access/push/${createHash('sha256').update(service).digest('hex')}`

/**
 * Stores the dashboard's tokens, the secrets of push (check-in) URLs, and the list of logged-out sessions. Each has its
 * own file in the state folder, so changes need no lock.
 */
export class CredentialFiles implements Credentials {
  /** The last secret read from each file, as a fallback while that file is unreadable. */
  readonly #known = new Map<string, string>()
  readonly #unsaved = new Set<string>()
  readonly #ended = new Set<string>()

  constructor(
    private readonly folder: string,
    private readonly options: CredentialOptions,
  ) {}

  /** Creates any missing built-in tokens and secrets for push (check-in) URLs. Returns the dashboard token. */
  prepare(): string {
    const token = this.secret(DASHBOARD)
    for (const service of this.options.pushServices) this.secret(pushFile(service))

    this.secret(METRICS)
    return token
  }

  tokens(): readonly Token[] {
    const builtIn = [...BUILT_IN].map(([name, scope]) => ({scope, hash: hashOf(this.secret(name))}))
    return [...builtIn, ...this.created()]
  }

  signingKey(): string {
    return this.secret(DASHBOARD)
  }

  pushSecret(service: string): string {
    return this.secret(pushFile(service))
  }

  endedSessions(): readonly string[] {
    return [...this.#ended, ...this.savedLogouts().map(([, id]) => id!)]
  }

  endSession(id: string, expiresAt: number): void {
    this.#ended.add(id)
    const lines = [...this.savedLogouts(), [expiresAt, id]].map((words) => words.join(' '))
    const written = this.write(ENDED_SESSIONS, lines.join('\n'))
    if (written.isErr()) this.options.onUnsaved?.(written.error.message)
  }

  /** Lists all tokens and push (check-in) URLs that can be revoked, without their secrets. */
  list(): readonly TokenRow[] {
    const builtIn = [...BUILT_IN].map(([name, scope]) => ({name, scope, file: this.path(name)}))
    return [
      ...builtIn.filter(({file}) => fs.existsSync(file)),
      ...this.created().map(({hash: _, ...row}) => row),
      ...this.options.pushServices.map((service) => ({name: `push:${service}`, scope: 'push' as const})),
    ]
  }

  /**
   * Creates a token and returns its secret; only the hash is stored. Fails with `usage` if the name is invalid,
   * `conflict` if it is taken, and `unexpected` if the file cannot be written.
   */
  create(name: string, scope: AccessScope): Result<string, Failure> {
    if (!NAME.test(name)) {
      return fail('usage', `invalid token name "${name}"`, {hint: 'Use up to 63 letters, digits, "-" and "_"'})
    }

    if (BUILT_IN.has(name) || this.created().some((token) => token.name === name)) {
      return fail('conflict', `token "${name}" already exists`, {
        hint: prose`Choose another name, or run: ${homelab`autopilot token revoke ${name}`}`,
        isDefinite: !BUILT_IN.has(name),
      })
    }

    const secret = newSecret()
    const record = {scope, hash: hashOf(secret), createdAt: new Date(this.options.now()).toISOString()}
    return this.write(`${CREATED}/${name}`, JSON.stringify(record)).map(() => secret)
  }

  /**
   * Deletes a user-created token, or replaces the secret of a built-in token or a push URL. Fails with `not-found` for
   * an unknown name, and `unexpected` if the file cannot be written.
   */
  revoke(name: string): Result<TokenRow, Failure> {
    const row = this.list().find((token) => token.name === name)
    if (row === undefined) {
      return fail('not-found', `token "${name}" not found`, {
        hint: prose`To list the tokens: ${homelab`autopilot token list`}`,
      })
    }

    if (row.scope !== 'push' && row.file === undefined) {
      fs.rmSync(this.path(`${CREATED}/${name}`))
      return ok(row)
    }

    const file = row.scope === 'push' ? pushFile(name.slice('push:'.length)) : name
    return this.write(file, newSecret()).map(() => row)
  }

  private created(): readonly (Token & TokenRow)[] {
    const names = Result.fromThrowable(() => fs.readdirSync(this.path(CREATED)))().unwrapOr([])
    const parse = Result.fromThrowable((name: string) => {
      const {createdAt, hash, scope} = JSON.parse(this.read(`${CREATED}/${name}`) ?? '') as Token & Required<TokenRow>
      return SCOPES.includes(scope) && typeof hash === 'string' ? [{name, scope, createdAt, hash}] : []
    })
    return names.filter((name) => NAME.test(name)).flatMap((name) => parse(name).unwrapOr([]))
  }

  /** Returns the expiry time and ID of each logged-out dashboard session that has not expired yet. */
  private savedLogouts(): readonly (readonly string[])[] {
    const text = Result.fromThrowable(() => fs.readFileSync(this.path(ENDED_SESSIONS), 'utf8'))().unwrapOr('')
    const lines = text.split('\n').map((line) => line.split(' '))
    return lines.filter(([expiresAt]) => Number(expiresAt) > this.options.now())
  }

  /** Returns the secret stored in a credential file. Generates the secret and the file on first use. */
  private secret(name: string): string {
    const read = Result.fromThrowable(() => this.read(name))()
    const stored = read.unwrapOr(undefined)
    if (stored !== undefined && SECRET.test(stored)) {
      this.#known.set(name, stored)
      return stored
    }

    const known = this.#known.get(name)
    if (known !== undefined && (stored === undefined || this.#unsaved.has(name))) return known

    const secret = newSecret()
    this.#known.set(name, secret)
    // Never overwrite an unreadable credential file, because it may still hold the valid secret.
    const saved = read.mapErr((error) => this.failure(name, error)).andThen(() => this.write(name, secret))
    if (saved.isErr()) {
      this.#unsaved.add(name)
      this.options.onUnsaved?.(`${saved.error.message}. Fix the problem, and restart the daemon`)
    }

    return secret
  }

  private read(name: string): string | undefined {
    return readPrivateFile(this.path(name), this.options.uid)
  }

  private write(name: string, text: string): Result<void, Failure> {
    const write = (): void => {
      fs.mkdirSync(path.dirname(this.path(name)), {recursive: true, mode: 0o700})
      replaceFile(this.path(name), `${text}\n`, this.options.unique())
      if (this.read(name) === '') throw new Error('the file system does not support private file permissions')
    }

    return Result.fromThrowable(write, (error) => this.failure(name, error))()
  }

  private failure(name: string, error: unknown): Failure {
    return failure('unexpected', `cannot save ${this.path(name)}: ${(error as Error).message}`)
  }

  private path(name: string): string {
    return path.join(this.folder, name)
  }
}

/** Returns the dashboard token of a state folder, and never creates one. Fails with `permission` if its file is missing or unsafe. */
export function readDashboardToken(folder: string, uid: number | undefined): Result<string, Failure> {
  const file = path.join(credentialFolder(folder), DASHBOARD)
  const token = Result.fromThrowable(readPrivateFile)(file, uid).unwrapOr(undefined) ?? ''
  if (SECRET.test(token)) return ok(token)
  return fail('permission', `cannot use the dashboard token: ${file} is missing, damaged or not private to this user`, {
    hint: 'Run this command as the user that runs the daemon, or restart the daemon to create a new token',
  })
}

/**
 * Returns the trimmed content of a secret file; undefined if the file is missing. Returns an empty string if another
 * user owns the file or can access it.
 * @throws file system errors
 */
export function readPrivateFile(file: string, uid: number | undefined): string | undefined {
  const stats = fs.statSync(file, {throwIfNoEntry: false})
  if (stats === undefined) return undefined

  const isPrivate = (stats.mode & 0o077) === 0 && stats.uid === (uid ?? stats.uid)
  return isPrivate ? fs.readFileSync(file, 'utf8').trim() : ''
}
