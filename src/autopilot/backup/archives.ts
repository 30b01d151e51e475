import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ok, type Result} from 'neverthrow'
import {UNFINISHED_MS, type ServiceBackup} from '../settings/run.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {FileStore, MakeOptions} from '../settings/store.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {PlaceGuard} from './places.js'
import {betweenCommands, hostFiles, pathsOf, restoreWritten} from './host-files.js'
import {filesOf} from '../services/list.js'
import {addressOf, failureOfProgram, type Programs} from '../programs/program.js'
import {openFolder} from '../state/regular-file.js'
import {TarListing, unpackingProgram} from '../programs/tar.js'
import {
  backupFrom,
  changed,
  idOf,
  manifestsIn,
  manifestText,
  partsFrom,
  type Manifest,
  type StoredManifest,
} from './manifest.js'
import {decompress, drained} from './packing.js'
import {readSealed, sealOf, type Seal} from './sealed-file.js'
import type {SigningKey} from './signing.js'
import {UNFINISHED, writeArchive, type ArchiveSettings} from './write-archive.js'

/**
 * Backups of files as compressed archives, each with a signed manifest and a list of its files with their checksums. Others may be
 * able to write to their folder.
 */
export class ArchiveStore implements FileStore {
  /**
   * @param key signs manifests; without it, all backups are unsigned
   * @param checkDisk fails if the disk was removed since, so that its backups do not count as gone or damaged
   */
  constructor(
    private readonly root: string,
    private readonly settings: ArchiveSettings,
    private readonly programs: Programs,
    private readonly now: () => number,
    private readonly key?: SigningKey,
    private readonly checkDisk: () => Result<void, Failure> = () => ok(),
  ) {}

  async make(
    service: ServiceSettings,
    {backupFolders = [], counts, earlier, isOurs = () => false, others, run}: MakeOptions,
  ): Promise<Result<ServiceBackup, Failure>> {
    const isOver = (one: string): boolean => one === run || isOurs(one)
    const known = this.#manifests(service).find(
      (one) => one.run === run && (one.trust === 'signed' || this.key === undefined),
    )
    if (known !== undefined) return ok(this.#backup(service, known))
    const created = new Date(this.now())
    const name = `${created.toISOString().slice(0, 19).replaceAll(':', '-')}Z-${run}`
    return this.#inFolder(service, async (folder) => {
      removeUnfinished(folder, isOver, this.now())
      try {
        const written = await betweenCommands(service, this.programs, async (begun) => {
          const own = service.host === undefined ? [this.root, ...backupFolders] : []
          const files = await hostFiles(service, run, this.programs, own, {begun, earlier, others})
          if (files.isErr()) return err(files.error)
          try {
            return await writeArchive({...files.value, folder, name}, this.settings, this.programs)
          } finally {
            await files.value.cleanUp()
          }
        })
        if (written.isErr()) return err(written.error)
        const {parts = [], sizeBytes} = written.value
        const manifest: Manifest = {
          ...{version: 1, service: service.name, run, computer: os.hostname(), createdAt: created.toISOString()},
          host: addressOf(service.host),
          ...written.value,
          ...defined({counts: counts?.({parts: partsFrom(parts), sizeBytes})}),
        }
        const read = await this.#unpack(path.join(folder, `${manifest.archive}${UNFINISHED}`), manifest, drained)
        if (read.isErr()) return err(read.error)
        this.#writeManifest(folder, manifest)
        // The manifest is renamed last, because an archive without one is not listed.
        for (const file of [manifest.archive, `${name}.files.gz`, `${name}.json`])
          fs.renameSync(path.join(folder, `${file}${UNFINISHED}`), path.join(folder, file))
        return ok(this.#backup(service, {...manifest, trust: this.key === undefined ? 'unsigned' : 'signed'}))
      } finally {
        removeUnfinished(folder, isOver, this.now())
      }
    })
  }

  async place(service: ServiceSettings): Promise<Result<string, Failure>> {
    return (await pathsOf(service, this.programs)).map(() => this.#folder(service))
  }

  async list(service: ServiceSettings): Promise<Result<ServiceBackup[], Failure>> {
    const backups = this.#manifests(service).map((manifest) => this.#backup(service, manifest))
    return this.checkDisk().map(() => backups)
  }

  /**
   * Reads an archive completely.
   * @param recorded its checksum, if this computer knows it: an archive from before there were signatures is then signed
   */
  async verify(service: ServiceSettings, backup: ServiceBackup, recorded?: string): Promise<Result<void, Failure>> {
    const {id} = backup
    const opened = await this.#open(service, {id, ...defined({checksum: recorded ?? backup.checksum})})
    if (opened.isErr()) return err(opened.error)
    const {trust, ...manifest} = opened.value
    const read = await this.#unpack(this.#archive(service, manifest), manifest, drained)
    if (read.isErr() || trust === 'signed' || recorded === undefined || this.key === undefined) return read
    return this.#inFolder(service, async (folder) => {
      this.#writeManifest(folder, manifest)
      const file = path.join(folder, `${id}.json`)
      fs.renameSync(`${file}${UNFINISHED}`, file)
      return ok()
    })
  }

  async read(
    service: ServiceSettings,
    backup: ServiceBackup,
    take: (tar: AsyncIterable<Uint8Array>) => Promise<void>,
  ): Promise<Result<void, Failure>> {
    const manifest = await this.#open(service, backup)
    if (manifest.isErr()) return err(manifest.error)
    return this.#unpack(this.#archive(service, manifest.value), manifest.value, take)
  }

  async restore(
    service: ServiceSettings,
    backup: ServiceBackup,
    target: string | undefined,
  ): Promise<Result<void, Failure>> {
    if (target === undefined && filesOf(service).putBack !== undefined)
      return restoreWritten(service, backup, {store: this, programs: this.programs})
    const manifest = await this.#open(service, backup)
    if (manifest.isErr()) return err(manifest.error)
    const archive = this.#archive(service, manifest.value)
    const guard = target === undefined ? await PlaceGuard.of(service, this.programs) : ok(undefined)
    if (guard.isErr()) return err(guard.error)
    const sound = await this.#unpack(archive, manifest.value, (pieces) =>
      guard.value === undefined ? drained(pieces) : guard.value.read(pieces),
    )
    const checked = sound.andThen(() => guard.value?.result ?? ok(undefined))
    if (checked.isErr()) return err(checked.error)
    const unpack = unpackingProgram(target ?? '/', target === undefined ? service.host : undefined)
    const tar = this.programs.start(unpack)
    tar.process.stdout.resume()
    const read = await this.#unpack(archive, manifest.value, (pieces) =>
      pipeline(pieces, tar.process.stdin).catch((error: NodeJS.ErrnoException) => {
        // tar may end before its input is closed; its exit code tells whether it succeeded.
        if (error.code !== 'ERR_STREAM_PREMATURE_CLOSE') throw error
      }),
    )
    const failed = failureOfProgram(unpack, await tar.ended)
    // If the archive has changed, tar fails as well.
    return failed === undefined || (read.isErr() && read.error.kind === 'check-failed') ? read : err(failed)
  }

  async compare(
    service: ServiceSettings,
    backup: ServiceBackup,
    folder: string,
  ): Promise<Result<{readonly files: number}, Failure>> {
    let [files, problem]: [number, string | undefined] = [0, undefined]
    const listing = new TarListing(async ({path: name, sha256}) => {
      // File names that are not valid UTF-8 are listed with replacement characters, so they cannot be looked up.
      if (problem !== undefined || sha256 === undefined || name.includes('\uFFFD')) return
      const restored = await checksumOf(path.join(folder, name))
      if (restored !== sha256)
        problem = `${name} is ${restored === undefined ? 'missing' : 'different'} in what was restored`
      files++
    })
    const read = await this.read(service, backup, async (tar) => {
      for await (const _ of listing.through(tar));
      await listing.end()
    })
    return read.andThen(() => (problem === undefined ? ok({files}) : err(damaged(problem))))
  }

  async delete(service: ServiceSettings, backups: readonly ServiceBackup[]): Promise<Result<void, Failure>> {
    return this.#inFolder(service, async (folder) => {
      for (const {id} of backups) {
        // Deletes the manifest first, so that an interrupted deletion leaves an incomplete backup, which is not listed.
        fs.rmSync(path.join(folder, `${id}.json`), {force: true})
        for (const name of fs.readdirSync(folder).filter((one) => one.startsWith(`${id}.`)))
          fs.rmSync(path.join(folder, name), {force: true})
      }

      return ok()
    })
  }

  #folder({name}: ServiceSettings): string {
    return path.join(this.root, name)
  }

  #archive(service: ServiceSettings, {archive}: Manifest): string {
    return path.join(this.#folder(service), archive)
  }

  /** Describes a backup together with what can be seen of its archive without reading it. */
  #backup(service: ServiceSettings, manifest: StoredManifest): ServiceBackup {
    const {archive, storedBytes} = manifest
    const {ctimeMs = 0, size} = fs.lstatSync(this.#archive(service, manifest), {throwIfNoEntry: false}) ?? {}
    const problem =
      manifest.trust === 'changed'
        ? changed(idOf(manifest))
        : size === undefined
          ? `${archive} is gone`
          : size === storedBytes
            ? undefined
            : `${archive} has ${size} bytes instead of ${storedBytes}`
    return {
      ...backupFrom(service, manifest),
      trace: `${size} ${ctimeMs}`,
      ...(problem !== undefined && {isDamaged: true, problem}),
    }
  }

  #manifests(service: ServiceSettings): StoredManifest[] {
    return manifestsIn(this.#folder(service), service, this.key)
  }

  /** Changes files in the folder of a service. Fails if its disk is not mounted, before or afterwards. */
  async #inFolder<T>(
    service: ServiceSettings,
    work: (folder: string) => Promise<Result<T, Failure>>,
  ): Promise<Result<T, Failure>> {
    const folder = this.#folder(service)
    const mounted = this.checkDisk()
    if (mounted.isErr()) return err(mounted.error)
    try {
      fs.mkdirSync(folder, {recursive: true, mode: 0o700})
      const {at, close} = openFolder(folder)
      try {
        const done = await work(at)
        return done.andThen((value) => this.checkDisk().map(() => value))
      } finally {
        close()
      }
    } catch (error) {
      return err(failure('task-failed', `cannot write to ${folder}: ${(error as Error).message}`))
    }
  }

  #writeManifest(folder: string, manifest: Manifest): void {
    const file = path.join(folder, `${idOf(manifest)}.json${UNFINISHED}`)
    fs.writeFileSync(file, manifestText(manifest, this.key), {flag: 'wx', flush: true, mode: 0o600})
  }

  /**
   * Returns the manifest of a backup. Without a signature, the archive is read first, so that it cannot change later.
   * @param backup as it was chosen; somebody may have put another one in its place since
   */
  async #open(
    service: ServiceSettings,
    {checksum, id}: Pick<ServiceBackup, 'checksum' | 'id'>,
  ): Promise<Result<StoredManifest, Failure>> {
    const manifest = this.#manifests(service).find((one) => idOf(one) === id)
    if (manifest === undefined)
      return this.#damaged(`backup ${id} of ${service.name} not found in ${this.#folder(service)}`)
    if (manifest.trust === 'changed') return this.#damaged(changed(id))
    if (checksum !== undefined && manifest.sha256 !== checksum)
      return this.#damaged(`${id} was replaced by another backup`)
    if (manifest.trust === 'signed' && manifest.seal !== undefined) return ok(manifest)
    const file = this.#archive(service, manifest)
    try {
      const {seal, sha256} = await sealOf(file, manifest.storedBytes)
      return sha256 === manifest.sha256
        ? ok({...manifest, seal})
        : this.#damaged(`${file} has changed since it was written`)
    } catch (error) {
      return this.#damaged(`cannot read ${file}: ${(error as Error).message}`)
    }
  }

  /** Passes the contents of an archive on. Fails if anything in it has changed. */
  async #unpack(
    file: string,
    {compression, seal}: {readonly compression: Manifest['compression']; readonly seal?: Seal | undefined},
    take: (pieces: AsyncIterable<Uint8Array>) => Promise<void>,
  ): Promise<Result<void, Failure>> {
    let problem: string | undefined
    const stored = readSealed(file, seal ?? {bytes: 0, blocks: []}, (message) => (problem = message))
    const read = await decompress(stored, compression, this.programs, take)
    return problem === undefined ? read : this.#damaged(problem)
  }

  #damaged(message: string): Result<never, Failure> {
    return this.checkDisk().andThen(() => err(damaged(message)))
  }
}

async function checksumOf(file: string): Promise<string | undefined> {
  return fs.existsSync(file) ? (await sealOf(file)).sha256 : undefined
}

function damaged(message: string): Failure {
  return failure('check-failed', message)
}

/**
 * Deletes incomplete files of earlier runs that failed or were killed. Recent ones of another computer are kept, because it may
 * still be writing them.
 * @param continued the run whose files are kept
 */
export function removeUnfinished(
  folder: string,
  isOver: (run: string) => boolean,
  now: number,
  continued?: string,
): void {
  for (const name of fs.readdirSync(folder).filter((one) => one.endsWith(UNFINISHED))) {
    const file = path.join(folder, name)
    const [, run = ''] = /Z-([^.]+)/.exec(name) ?? []
    const stats = fs.lstatSync(file, {throwIfNoEntry: false})
    if (stats === undefined || stats.isDirectory() || run === continued) continue
    if (isOver(run) || stats.mtimeMs < now - UNFINISHED_MS) fs.rmSync(file, {force: true})
  }
}
