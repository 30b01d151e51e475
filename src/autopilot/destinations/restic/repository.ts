import {err, ok, okAsync, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {Autopilot} from '../../autopilot.js'
import type {Async} from '../../catalog/payload.js'
import {withoutLogin} from '../../settings/location.js'
import type {DestinationSettings} from '../../settings/settings.js'
import {adoptCommand, type MarkedFolder} from '../marker.js'
import type {RepositoryFolder} from './folder.js'
import {passwordFile, type Login} from './login.js'
import {NO_CONNECTION, NO_REPOSITORY, NO_SPACE, parseJson} from './messages.js'
import {Restic} from './restic.js'
import {idSchema, snapshotSchema, type SnapshotRecord} from './snapshots.js'

/** The first request has a short time limit, because a person may be waiting. */
const FIRST_ANSWER_MS = 30_000
const WRITING: ReadonlySet<string | undefined> = new Set(['backup', 'copy', 'init', 'tag'])
const READ_CONFIG = ['cat', '--no-lock', 'config']
const configSchema = z.object({id: idSchema})

/** Where a repository is. */
export interface Site {
  readonly destination: DestinationSettings
  /** May contain a login. */
  readonly address: string
  /** Absent for a remote repository. */
  readonly local?: {readonly folder: RepositoryFolder; readonly marker: MarkedFolder}
}

/** A restic repository, shared by all services of one `Autopilot` instance. */
export class Repository {
  readonly restic: Restic
  /** The address without its login. */
  readonly name: string
  readonly folder: RepositoryFolder | undefined
  #canLock: Promise<boolean> | undefined
  #snapshots: readonly SnapshotRecord[] | undefined

  constructor(
    private readonly site: Site,
    login: Login,
    {programs, timing}: Autopilot,
  ) {
    this.name = withoutLogin(site.address)
    this.folder = site.local?.folder
    this.restic = new Restic({
      login,
      programs,
      clock: timing,
      canLock: () => this.#isLockable(),
      explain: (failed, command) => this.#explain(failed, command),
    })
  }

  /** Returns the repository's ID, or undefined if there is no repository at the address. */
  identify(): Async<{readonly id: string | undefined} | undefined> {
    return this.restic.attempt(READ_CONFIG, {stallMs: FIRST_ANSWER_MS}).andThen(({failure: failed, stderr, stdout}) => {
      if (failed === undefined) return ok({id: parseJson(stdout, configSchema)?.id})
      const isAbsent = this.folder === undefined && failed.kind !== 'unreachable' && NO_REPOSITORY.test(stderr)
      return isAbsent ? ok(undefined) : err(failed)
    })
  }

  /** Fails if the disk or server has disappeared. restic reports that as missing data, which must not count as damage. */
  confirmPresent(): Async<void> {
    return this.checkMarker()
      .asyncAndThen(() => this.restic.run(READ_CONFIG))
      .map(() => undefined)
  }

  checkMarker(): Result<void, Failure> {
    return this.site.local?.marker.check() ?? ok()
  }

  /** Skips the test for a read-only login. A writer will notice one anyway. */
  assumeWritable(): void {
    this.#canLock = Promise.resolve(true)
  }

  /** Lists all snapshots. This takes no lock, so it is quick and works on a read-only disk. */
  snapshots(): Async<readonly SnapshotRecord[]> {
    return this.restic.run(['snapshots', '--json', '--no-lock']).andThen((text) => {
      const values = parseJson(text.trimEnd().split('\n').at(-1) ?? '', z.nullable(z.array(z.unknown())))
      if (values === undefined) return fail('unexpected', 'restic snapshots returned no result')
      // One malformed snapshot must not hide the others.
      const snapshots = (values ?? []).flatMap((value) => snapshotSchema.safeParse(value).data ?? [])
      this.#snapshots = snapshots
      return this.checkMarker().map(() => snapshots)
    })
  }

  /** Returns the previous listing if it contains these IDs, which saves a process. Its snapshots may have been deleted since. */
  recentSnapshots(ids: readonly string[] = []): Async<readonly SnapshotRecord[]> {
    const recent = this.#snapshots
    const isUsable = recent !== undefined && ids.every((id) => recent.some((snapshot) => snapshot.id === id))
    return isUsable ? okAsync(recent) : this.snapshots()
  }

  /** @param prune also delete the data that no other snapshot needs */
  forget(ids: readonly string[], {prune = false} = {}): Async<void> {
    if (ids.length === 0) return okAsync()
    return this.restic.run(['forget', ...(prune ? ['--prune'] : []), ...ids]).map(() => {
      this.#snapshots = this.#snapshots?.filter(({id}) => !ids.includes(id))
    })
  }

  /** Makes the index match the packs that exist. */
  rebuildIndex(): Async<void> {
    const {restic} = this
    return safeTry(async function* () {
      yield* restic.run((await restic.isAtLeast(16)) ? ['repair', 'index'] : ['rebuild-index'])
      return ok()
    })
  }

  /** The failure for a remote repository that was used before. Its disk may not be mounted on the server. */
  gone(found: 'another one' | 'none'): Failure {
    return failure('refused', `the repository of earlier backups is gone: there is ${found} now`, {
      hint: `Check whether its disk is mounted there. To start a new one: ${adoptCommand(this.site.destination)}`,
      details: {reason: 'folder-away'},
    })
  }

  async #isLockable(): Promise<boolean> {
    if (this.folder !== undefined) return this.folder.isWritable()
    this.#canLock ??= this.restic.run(['list', 'snapshots']).match(
      () => true,
      ({message}) => !message.includes('lock'),
    )
    return this.#canLock
  }

  #explain(original: Failure, command: string | undefined): Failure {
    const marker = this.checkMarker()
    if (marker.isErr()) return marker.error
    const {address} = this.site
    const message = original.message.replaceAll(address, () => this.name)
    const failed = {...original, message}
    if (failed.kind !== 'task-failed') return failed
    if (WRITING.has(command) && NO_SPACE.test(message)) return {...failed, kind: 'no-capacity'}
    if (this.folder === undefined && NO_CONNECTION.test(message)) return {...failed, kind: 'unreachable'}
    if (this.folder === undefined && NO_REPOSITORY.test(message)) return this.gone('none')
    if (message.includes('wrong password')) {
      const generated = this.folder === undefined ? '' : `. If none was set then, it is in ${passwordFile(address)}`
      return {...failed, hint: `Use the password of its first backup${generated}`}
    }

    if (!message.includes('unknown authority')) return failed
    return {
      ...failed,
      hint: 'If the server has a certificate of its own, name it in the environment_file: SSL_CERT_FILE=./FILE',
    }
  }
}
