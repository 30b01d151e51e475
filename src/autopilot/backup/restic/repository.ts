import fs from 'node:fs'
import path from 'node:path'
import {createInterface} from 'node:readline'
import {err, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {Clock} from '../../../domain/time/clock.js'
import {failureOfProgram, type Program, type Programs} from '../../programs/program.js'
import type {ReadSecret} from '../../settings/settings.js'
import {freeBytes} from '../../state/backup-folder.js'
import {readRegular} from '../../state/regular-file.js'
import type {SigningKey} from '../signing.js'
import {signedTags, snapshotSchema, type Snapshot} from './snapshots.js'

const configSchema = z.object({id: z.string()})

/** Which repository earlier backups went to: where its disk is not mounted on another host, a new one would take its place. */
export interface RepositoryMemory {
  /** What starts a new one: `autopilot backup` with this verb. */
  readonly verb?: 'copy' | 'run'
  readonly known?: string
  /** True if damage was found that is not repaired yet. The whole repository is then read before it is used again. */
  isDamaged: boolean
  /** When the newest of the files was changed that were read. Only for repositories on this computer. */
  readUntil?: number | undefined
  /** How many files with data and indexes there were then. */
  fileCount?: number | undefined
  /** The day, counted from 1970, up to which the daily parts of the repository were read. */
  readDay?: number | undefined
  remember(id: string): void
}

/** A line of `restic ls`. */
export interface Entry {
  readonly path: string
  readonly type: string
  readonly size?: number
  readonly uid?: number
  readonly gid?: number
}

const MOST_PASSWORD_BYTES = 4096
/** What restic says if a storage answers, but has no repository. A wrong login or a broken connection is something else. */
const MISSING =
  /repository does not exist|unable to open config.*(?:404|does(?: not|n't) exist|no such file|not ?found)/is

/** How long to wait for other processes that have locked the repository. */
const PATIENCE_MS = 2 * 3_600_000
const PAUSE_MS = 2000

/** After this time without an answer, a server counts as away. restic itself would wait for 15 minutes, or for ever. */
const ANSWER_MS = 120_000
/** The same for its first answer, for which people may be waiting. */
const FIRST_ANSWER_MS = 30_000
/** For Go programs such as restic: they tidy up more often, which costs little time. */
const LITTLE_MEMORY = {GOGC: '20'}

/** What restic says about data that is damaged or gone. */
export const UNREADABLE =
  /ciphertext verification failed|nonce is invalid|decompressing blob|not found in (?:repository|index)|(?:invalid|wrong) data returned|returned invalid hash|<data\/.*(?:not exist|no such file)/
/** Commands that read a backup. After damage, they go on with other files, or print the stack of Go. */
const RESTORING: ReadonlySet<string | undefined> = new Set(['dump', 'ls', 'restore'])

/** Commands that write nothing but a lock. */
const READING: ReadonlySet<string | undefined> = new Set(['check', 'dump', 'ls', 'restore', 'stats'])

/** A repository of restic: its login, and what runs in it. */
export class ResticRepository {
  #ready: Promise<Result<void, Failure>> | undefined
  #last: Promise<unknown> = Promise.resolve()
  /** False if this login can only read a repository on a server, where restic could not even write a lock. */
  #canWrite: Promise<boolean> | undefined

  /**
   * @param password by default, a generated password is stored next to the repository. Anyone who has the disk can then read the
   * backups, as with plain archives.
   */
  constructor(
    readonly address: string,
    private readonly password: ReadSecret | undefined,
    readonly programs: Programs,
    private readonly unique: () => string,
    readonly clock: Clock,
    readonly memory: RepositoryMemory = {isDamaged: false, remember: () => {}},
    private readonly variables: Readonly<Record<string, string>> = {},
    protected readonly key?: SigningKey,
  ) {}

  /** True if restic has at least this version, e.g. 15 for 0.15. */
  async isSince(wanted: number): Promise<boolean> {
    const version = await this.run(['version'])
    const [major = 0, minor = 0] = [...version.unwrapOr('').matchAll(/\d+/g)].map(Number)
    return major > 0 || minor >= wanted
  }

  /** Lists snapshots. That needs no lock, which takes restic a moment, and cannot be written to a read-only disk. */
  async snapshots(tags: readonly string[]): Promise<Result<Snapshot[], Failure>> {
    return this.#json(['snapshots', '--no-lock', '--tag', tags.join(',')], z.array(snapshotSchema))
  }

  /** Replaces the tags of a snapshot, which gets a new id, and signs it. */
  async tag(id: string, tags: readonly string[]): Promise<Result<void, Failure>> {
    const found = await this.#json(['snapshots', '--no-lock', id], z.array(snapshotSchema))
    if (found.isErr()) return err(found.error)
    const [snapshot] = found.value
    if (snapshot === undefined) return fail('check-failed', `backup ${id} does not exist any more`)
    const all = signedTags(snapshot, tags, this.key).flatMap((tag) => ['--set', tag])
    return (await this.run(['tag', ...all, id])).map(() => undefined)
  }

  async #json<T>(args: readonly string[], schema: z.ZodMiniType<T>): Promise<Result<T, Failure>> {
    return (await this.run([...args.slice(0, 1), '--json', ...args.slice(1)])).andThen((text) => {
      const value = lastLine(text, schema)
      return value === undefined ? err(failure('unexpected', `restic ${args[0]} returned no result`)) : ok(value)
    })
  }

  async prepare(create = false): Promise<Result<void, Failure>> {
    // Whoever is about to write will learn soon enough if that is impossible.
    if (create) this.#canWrite = Promise.resolve(true)
    this.#ready ??= this.#open(create)
    const ready = await this.#ready
    if (ready.isErr()) this.#ready = undefined
    return ready
  }

  /** Opens the repository, or creates it for its first backup. */
  open(): Promise<Result<void, Failure>> {
    return this.prepare(true)
  }

  async #canLock(): Promise<boolean> {
    if (path.isAbsolute(this.address)) return hasRoom(this.address)
    this.#canWrite ??= this.run(['list', 'snapshots']).then(
      (listed) => listed.isOk() || !/lock/.test(listed.error.message),
    )
    return this.#canWrite
  }

  /**
   * Checks that the repository is the one of earlier backups.
   * @param create make the repository if there is none; otherwise that fails with `not-found`
   */
  async #open(create: boolean): Promise<Result<void, Failure>> {
    const exists = await this.run(['cat', '--no-lock', 'config'], {}, FIRST_ANSWER_MS)
    // Without a password or restic itself, nothing is known about the repository.
    if (exists.isErr() && exists.error.kind !== 'task-failed') return err(exists.error)
    const local = path.isAbsolute(this.address)
    const isNew =
      exists.isErr() && (local ? !fs.existsSync(path.join(this.address, 'config')) : MISSING.test(exists.error.message))
    const {known} = this.memory
    const found = exists.map((text) => lastLine(text.replaceAll('\n', ' '), configSchema)?.id).unwrapOr(undefined)
    if (known !== undefined && (isNew || (found !== undefined && found !== known))) {
      return fail(
        'refused',
        `the repository of earlier backups is gone: there is ${isNew ? 'none' : 'another one'} now`,
        {
          hint: `Check whether its disk is mounted there. To start a new one: homelab autopilot backup ${this.memory.verb ?? 'run'} --accept-changes`,
        },
      )
    }

    if (isNew && !create) return fail('not-found', `there is no repository in ${withoutLogin(this.address)} yet`)
    const ready = isNew ? await this.run(['init']) : exists
    if (ready.isOk() && known === undefined) {
      const created = found === undefined ? await this.run(['cat', '--no-lock', 'config']) : undefined
      const id = found ?? lastLine(created?.unwrapOr('').replaceAll('\n', ' ') ?? '', configSchema)?.id
      if (id !== undefined) this.memory.remember(id)
    }

    // The address of a server may contain a login.
    const kept = local ? `. If none was set then, it is in ${this.#passwordFile()}` : ''
    const hints = {
      'wrong password': `Use the password of its first backup${kept}`,
      'unknown authority':
        'If the server has a certificate of its own, name it in the environment_file: SSL_CERT_FILE=./FILE',
    }
    return ready
      .map(() => undefined)
      .mapErr((error) => {
        const [, hint] = Object.entries(hints).find(([text]) => error.message.includes(text)) ?? []
        return {...error, ...defined({hint: hint ?? error.hint})}
      })
  }

  async run(
    args: readonly string[],
    variables: Readonly<Record<string, string>> = {},
    patienceMs = ANSWER_MS,
  ): Promise<Result<string, Failure>> {
    const program = await this.program(args)
    if (program.isErr()) return err(program.error)
    const env = {...program.value.env, ...variables}
    return this.patiently(() => this.inTurn(() => this.programs.run({...program.value, env, patienceMs})))
  }

  /** Lets restic find out again what is in the repository. */
  async index(): Promise<Result<string, Failure>> {
    return this.run((await this.isSince(16)) ? ['repair', 'index'] : ['rebuild-index'])
  }

  /** Repeats work while another process has locked the repository, as restic itself does not wait; only once unless `isPatient`. */
  async patiently<T>(work: () => Promise<Result<T, Failure>>, isPatient = true): Promise<Result<T, Failure>> {
    for (let waited = 0; ; waited += PAUSE_MS) {
      const done = await work()
      if (done.isOk() || waited >= (isPatient ? PATIENCE_MS : PAUSE_MS) || !/`unlock` command/.test(done.error.message))
        return done
      // This removes only the locks of processes that have died.
      const unlocked = await this.run(['unlock'])
      if (unlocked.isErr()) return err(unlocked.error)
      await this.clock.sleep(PAUSE_MS)
    }
  }

  /** Runs work one after the other, so that programs of this process do not lock each other out. */
  async inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(work)
    this.#last = done.catch(() => {})
    return done
  }

  async program(args: readonly string[]): Promise<Result<Program, Failure>> {
    const lock = READING.has(args[0]) && !(await this.#canLock()) ? ['--no-lock'] : []
    return (await this.login()).map((env) => ({
      ...{command: 'restic', args: [...lock, ...args], env: {...LITTLE_MEMORY, ...env}},
      patienceMs: ANSWER_MS,
      ...(RESTORING.has(args[0]) && {cause: UNREADABLE}),
    }))
  }

  /** Returns the variables with the address and login of the repository. */
  async login(): Promise<Result<Readonly<Record<string, string>>, Failure>> {
    const password =
      this.password === undefined ? this.#keptPassword() : (await this.password()).map((it) => it.reveal())
    // The address may contain a login, and everybody can read arguments.
    return password.map((secret) => ({
      ...this.variables,
      RESTIC_PASSWORD: secret,
      RESTIC_REPOSITORY: this.address,
    }))
  }

  /** The file with the generated password. */
  #passwordFile(): string {
    const [beside, inside] = [`${this.address}.password`, path.join(this.address, 'homelab.password')]
    if (fs.existsSync(inside) || diskOf(this.address) === diskOf(path.dirname(this.address)))
      return fs.existsSync(inside) ? inside : beside
    // What is beside a repository that fills a whole disk is on another one, and would be lost without it.
    if (fs.existsSync(beside)) copyIfPossible(beside, inside)
    return fs.existsSync(inside) || !fs.existsSync(beside) ? inside : beside
  }

  #keptPassword(): Result<string, Failure> {
    if (!path.isAbsolute(this.address)) {
      return err(
        failure('config-invalid', `missing password for the repository ${withoutLogin(this.address)}`, {
          hint: 'Add backup.repository_password_file or backup.repository_password_command',
        }),
      )
    }

    const file = this.#passwordFile()
    if (!fs.existsSync(file)) {
      if (fs.existsSync(path.join(this.address, 'config'))) {
        return err(
          failure('config-invalid', `the password of ${this.address} is missing: ${file}`, {
            hint: 'Copy it from where the repository was before, or set repository_password_file',
          }),
        )
      }

      fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o700})
      fs.writeFileSync(file, `${this.unique()}\n`, {flag: 'wx', mode: 0o600})
    }

    return ok(readRegular(file, MOST_PASSWORD_BYTES).trim())
  }

  /** Lists everything in a snapshot. */
  async entries(id: string, onEntry: (entry: Entry) => void): Promise<Result<void, Failure>> {
    const listing = await this.program(['ls', '--json', id])
    if (listing.isErr()) return err(listing.error)
    const restic = this.programs.start(listing.value)
    restic.process.stdin.end()
    for await (const line of createInterface({input: restic.process.stdout})) {
      const entry = JSON.parse(line) as Partial<Entry>
      if (entry.path !== undefined) onEntry(entry as Entry)
    }

    const failed = failureOfProgram(listing.value, await restic.ended)
    return failed === undefined ? ok(undefined) : err(failed)
  }
}

/** Returns the disk of a folder, or of the nearest one above that exists. */
function diskOf(folder: string): number {
  return fs.statSync(folder, {throwIfNoEntry: false})?.dev ?? diskOf(path.dirname(folder))
}

function copyIfPossible(from: string, to: string): void {
  try {
    fs.copyFileSync(from, to, fs.constants.COPYFILE_EXCL)
  } catch {
    // The disk may be full or write-protected.
  }
}

/** False if a disk is full or write-protected, e.g. by Linux after errors. Its backups are then needed most. */
function hasRoom(folder: string): boolean {
  try {
    fs.accessSync(folder, fs.constants.W_OK)
    return freeBytes(folder) !== 0
  } catch {
    return false
  }
}

/** Returns the last line of the output, which has the result. The lines before it report progress. */
export function lastLine<T>(text: string, schema: z.ZodMiniType<T>): T | undefined {
  try {
    return schema.safeParse(JSON.parse(text.trimEnd().split('\n').at(-1) ?? '')).data
  } catch {
    return undefined
  }
}

/** The address of a repository for people, without its user and password. */
export function withoutLogin(repository: string): string {
  return repository.replace(/\/\/[^/]*@/, '//')
}
