import {chmodSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync} from 'node:fs'
import {join} from 'node:path'

/** Options of a background simulator. */
export interface InstanceOptions {
  /** Name of a fixture, or the absolute path of a JSON file. */
  readonly fixture: string
  readonly pveVersion: '8.4' | '9.2' | '9.3'
  readonly speed: number | 'instant' | 'stepped'
  /** Port of the first node; 0 chooses the port of the last run, or a free one. */
  readonly port: number
  readonly offline: readonly string[]
}

/** Describes a simulator, in addition to the state of its cluster: its process, its address and its options. */
export interface InstanceRecord extends InstanceOptions {
  readonly name: string
  /** Absent after a clean stop. If the process no longer exists, it has crashed. */
  readonly pid?: number
  readonly url: string
  readonly urls: Readonly<Record<string, string>>
  readonly ports: Readonly<Record<string, number>>
  readonly fingerprint: string
  readonly tokenId: string
  readonly resumed: boolean
  /** Port and key for commands. */
  readonly control: {readonly port: number; readonly key: string}
}

/** The files of one named simulator. They are private, because they include the keys of its certificates and tickets. */
export class InstanceFiles {
  readonly directory: string

  constructor(
    stateDir: string,
    readonly name: string,
  ) {
    this.directory = join(stateDir, 'simulators', name)
  }

  get log(): string {
    return join(this.directory, 'simulator.log')
  }

  /** True if there is a cluster to continue with. */
  get hasState(): boolean {
    return existsSync(join(this.directory, 'state'))
  }

  create(): void {
    mkdirSync(this.directory, {recursive: true, mode: 0o700})
    chmodSync(this.directory, 0o700)
  }

  read(): InstanceRecord | undefined {
    try {
      return JSON.parse(readFileSync(this.path, 'utf8')) as InstanceRecord
    } catch {
      return undefined
    }
  }

  write(record: InstanceRecord): void {
    const temporary = `${this.path}.tmp`
    writeFileSync(temporary, `${JSON.stringify(record, null, 2)}\n`, {mode: 0o600})
    renameSync(temporary, this.path)
  }

  /** Deletes the state of the cluster, but keeps address and certificate. */
  removeState(): void {
    rmSync(join(this.directory, 'state'), {recursive: true, force: true})
  }

  remove(): void {
    rmSync(this.directory, {recursive: true, force: true})
  }

  private get path(): string {
    return join(this.directory, 'instance.json')
  }
}
