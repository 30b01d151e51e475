import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {ResultAsync} from 'neverthrow'
import {Autopilot, type FolderUse, type Installation} from '../../../../src/autopilot/core/autopilot.js'
import type {Destination} from '../../../../src/autopilot/core/drivers/destination.js'
import type {Payload, Stream} from '../../../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../../../src/autopilot/core/programs/program.js'
import type {BackupSettings} from '../../../../src/autopilot/core/settings/settings.js'
import type {BackupTarget} from '../../../../src/autopilot/core/settings/target.js'
import {archiveFolder} from '../../../../src/autopilot/destinations/archive/destination.js'
import {failure} from '../../../../src/domain/failure.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

interface OpenOptions {
  readonly backup?: Partial<BackupSettings>
  readonly bytesPerSecond?: number
  readonly folderUse?: FolderUse
  readonly keyFile?: string
  readonly service?: string
}

/** Archive folders in a temporary directory. The folder `backup` is the primary destination. */
export class ArchiveLab {
  readonly home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-archives-'))
  readonly clock = new FakeClock()
  readonly values = new Map<string, unknown>()
  readonly ownRuns = new Set<string>()
  env: Record<string, string | undefined> = process.env
  readonly #tars = new Map<number, Buffer>()

  at(...names: string[]): string {
    return path.join(this.home, ...names)
  }

  async open(name = 'backup', options: OpenOptions = {}): Promise<Destination> {
    const {backup, bytesPerSecond, folderUse = 'create', keyFile = 'key', service = 'photos'} = options
    const autopilot = new Autopilot({
      folderUse,
      keyFile: this.at(keyFile),
      destinationsFile: this.at('known-destinations.json'),
      programs: new Programs(this.env),
      signal: new AbortController().signal,
      timing: this.clock,
      state: {
        readValue: (name: string, key: string) => this.values.get(`${name} ${key}`),
        writeValue: (name: string, key: string, value: unknown) => this.values.set(`${name} ${key}`, value),
        runs: (_limit: number, run: string) => (this.ownRuns.has(run) ? [{id: run}] : []),
      },
    } as unknown as Installation)
    const target = {
      service: {name: service},
      destination: {
        name,
        isPrimary: name === 'backup' ? true : undefined,
        bytesPerSecond,
        backup: {backend: 'files', root: this.at(name), compression: 'gzip', ...backup},
      },
    }
    return expectOk(await archiveFolder.open(target as unknown as BackupTarget, autopilot))
  }

  /** Returns a tar archive with the incompressible file /srv/photos/a.jpg. */
  tar(variant: number, bytes = 200_000): Buffer {
    if (!this.#tars.has(variant)) {
      fs.mkdirSync(this.at('source/srv/photos'), {recursive: true})
      fs.writeFileSync(this.at('source/srv/photos/a.jpg'), randomBytes(bytes))
      const args = ['--create', '--format=posix', `--directory=${this.at('source')}`, './srv/photos']
      this.#tars.set(variant, execFileSync('tar', args, {maxBuffer: Infinity}))
    }

    return this.#tars.get(variant)!
  }

  payload(variant: number): Payload {
    return {stream: streamOf(this.tar(variant))}
  }

  /** Returns the files of the service in a destination. */
  names(name = 'backup'): string[] {
    return fs.readdirSync(this.at(name, 'photos')).sort()
  }

  remove(): void {
    fs.rmSync(this.home, {recursive: true, force: true})
  }
}

export function streamOf(data: Buffer, format = 'tar'): Stream {
  return {
    format,
    read: (sink) =>
      ResultAsync.fromPromise(sink(Readable.from([data])), (error) => failure('task-failed', String(error))).map(
        () => [],
      ),
  }
}

/** Inverts one byte of a file without changing its size. */
export function flipByte(file: string, offset = Math.floor(fs.statSync(file).size / 2)): void {
  const content = fs.readFileSync(file)
  content.writeUInt8(content.readUInt8(offset) ^ 0xff, offset)
  fs.writeFileSync(file, content)
}
