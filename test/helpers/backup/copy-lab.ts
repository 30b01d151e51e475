import {execFile, execFileSync, spawnSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {promisify} from 'node:util'
import {runCommand} from '../cli/run-command.js'
import type {TestCertificate} from '../network/certificate.js'
import type {S3Server} from '../network/s3-server.js'
import {quickenKeys} from './quick-key.js'

/** The password of `quickRepository`. */
export const QUICK_PASSWORD = 'correct horse'

/** The files of an empty restic repository with the cheapest scrypt parameters, so that opening it is fast. */
export function quickRepository(): ReadonlyMap<string, Buffer> {
  const files: Record<string, string> = JSON.parse(fs.readFileSync('test/fixtures/quick-repository.json', 'utf8'))
  return new Map(Object.entries(files).map(([name, data]) => [name, Buffer.from(data, 'base64')]))
}

export function putQuickRepository(folder: string): void {
  for (const name of ['data', 'index', 'keys', 'locks', 'snapshots']) {
    fs.mkdirSync(path.join(folder, name), {recursive: true})
  }

  for (const [name, data] of quickRepository()) fs.writeFileSync(path.join(folder, name), data)
}

/** A computer with photos, an S3 server, and folders that stand for disks. */
export class CopyLab {
  /** Commands run sequentially, because their output is captured. */
  static #last: Promise<unknown> = Promise.resolve()
  readonly home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-copies-'))
  now = (): number => Date.now()

  constructor(
    readonly s3: S3Server,
    {cert}: TestCertificate,
  ) {
    fs.mkdirSync(this.at('photos'))
    fs.writeFileSync(this.at('photos/cat.jpg'), randomBytes(400_000))
    fs.writeFileSync(this.at('ca.pem'), cert)
    this.write('cloud.env', `AWS_ACCESS_KEY_ID=lab\nAWS_SECRET_ACCESS_KEY=secret\nSSL_CERT_FILE=${this.at('ca.pem')}\n`)
    this.write('cloud.password', `${QUICK_PASSWORD}\n`)
  }

  at(name: string): string {
    return path.join(this.home, name)
  }

  write(name: string, contents: string | Uint8Array): void {
    fs.writeFileSync(this.at(name), contents, {mode: 0o600})
  }

  configure(copies: readonly object[], backup: object = {}): void {
    const services = [{name: 'photos', type: 'generic', backup_paths: [this.at('photos')]}]
    this.write('homelab-autopilot.yaml', JSON.stringify({backup: {root: this.at('main'), copies, ...backup}, services}))
  }

  get usb() {
    return {name: 'usb', root: this.at('usb')}
  }

  /** A repository on a disk. */
  get attic() {
    return {name: 'attic', repository: this.at('attic')}
  }

  get cloud() {
    const secrets = {repository_password_file: this.at('cloud.password'), environment_file: this.at('cloud.env')}
    return {name: 'cloud', repository: this.s3.repository, ...secrets}
  }

  async run(...argv: string[]) {
    const ended = CopyLab.#last.then(() =>
      runCommand(['autopilot', ...argv, '--json'], {
        configDir: this.home,
        env: {HOME: this.home},
        runtime: {now: () => this.now()},
      }),
    )
    CopyLab.#last = ended.catch(() => {})
    const {exitCode, json, stderr, stdout} = await ended
    for (const name of ['main/restic', 'usb/restic', 'attic']) quickenKeys(this.at(name), QUICK_PASSWORD)
    return {exitCode, stderr, result: stdout === '' ? undefined : json()}
  }

  /** Puts an empty repository on the server, with the smallest packs, so that a small archive stands for a large one. */
  prepareCloud(): void {
    for (const [key, data] of quickRepository()) this.s3.objects.set(key, data)

    fs.appendFileSync(this.at('cloud.env'), 'RESTIC_PACK_SIZE=4\n')
  }

  /** Saves the copies on the server and the local state. Returns a function that restores both. */
  keep(): () => void {
    const [objects, state, kept] = [new Map(this.s3.objects), this.at('state'), this.at('kept')]
    const put = (from: string, to: string): void => {
      fs.rmSync(to, {recursive: true, force: true})
      // Copy in a child process: closing an SQLite file here would release the locks of open connections.
      execFileSync('cp', ['-a', from, to])
    }

    put(state, kept)
    return () => {
      this.s3.objects.clear()
      for (const [key, data] of objects) this.s3.objects.set(key, data)

      put(kept, state)
    }
  }

  /** Flips a bit in an archive. Calling it again repairs the archive. */
  damage(folder: string, at = -1): void {
    const archives = fs.readdirSync(this.at(folder)).filter((name) => name.endsWith('.zst'))
    const file = path.join(this.at(folder), archives.sort().at(at)!)
    const data = fs.readFileSync(file)
    data[1000] = data[1000]! ^ 1
    fs.writeFileSync(file, data)
  }

  /** Moves a folder to another disk, as users do. */
  move(name: string): void {
    execFileSync('cp', ['-a', this.at(name), this.at('new-disk')])
    fs.rmSync(this.at(name), {recursive: true, maxRetries: 10})
    fs.renameSync(this.at('new-disk'), this.at(name))
  }

  /** Returns how the restored photos differ from the originals. */
  difference(folder: string): string {
    const restored = path.join(folder, this.at('photos'))
    return spawnSync('diff', ['-r', this.at('photos'), restored], {encoding: 'utf8'}).stdout
  }

  /**
   * Returns how the newest copy on the server differs from the source, which must have exactly one photo.
   * @param isPacked true if it was stored as an archive
   */
  async differenceInCloud(isPacked: boolean): Promise<string> {
    const photo = this.at('photos/cat.jpg')
    const words = isPacked ? '/photos.tar | tar -xO' : '"$1"'
    const script = `restic --no-lock dump --tag homelab,service=photos latest ${words} | cmp - "$1"`
    const secrets = fs.readFileSync(this.at('cloud.env'), 'utf8').trim().split('\n')
    const env = {
      ...Object.fromEntries(secrets.map((line) => line.split('='))),
      PATH: process.env.PATH,
      HOME: this.home,
      RESTIC_REPOSITORY: this.s3.repository,
      RESTIC_PASSWORD_FILE: this.at('cloud.password'),
    }
    const compared = promisify(execFile)('bash', ['-o', 'pipefail', '-c', script, 'bash', photo], {env})
    return compared.then(
      () => '',
      (error: Error) => error.message,
    )
  }

  /** The state of each copy of the photos. */
  async copies(): Promise<Record<string, string>> {
    const {result} = await this.run('status', 'photos')
    return Object.fromEntries(result.copies.map((copy: {place: string; state: string}) => [copy.place, copy.state]))
  }
}
