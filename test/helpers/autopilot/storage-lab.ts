import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import type {Destination, Listed, UploadOptions} from '../../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import type {
  BackupSettings,
  DestinationSettings,
  ServiceSettings,
} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTarget, type BackupTarget} from '../../../src/autopilot/core/settings/target.js'
import {proxmoxStorage} from '../../../src/autopilot/destinations/proxmox/destination.js'
import type {Failure} from '../../../src/domain/failure.js'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {fakeSsh} from '../network/fake-ssh.js'
import {pveFor, type TestCluster} from '../proxmox/cluster.js'
import {expectOk} from '../result.js'
import {DEFAULTS} from './autopilot-settings.js'
import {StubAutopilot} from './stub-autopilot.js'

export const GUEST: Payload = {native: {hypervisor: 'proxmox'}}

export function guestService(name: string, type: 'lxc' | 'vm', more: Partial<ServiceSettings> = {}): ServiceSettings {
  return {name, type, backup: true, paths: [], exclude: [], ...more}
}

export function copyDestination(name: string, backup: Partial<BackupSettings>): DestinationSettings {
  return {name, prune: true, backup: {...DEFAULTS.backup, ...backup}}
}

/** Opens Proxmox storages of a simulated cluster. Its nodes keep the files of backups in a folder that a fake ssh can read. */
export class StorageLab {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-storage-'))
  readonly ssh = fakeSsh()
  /** The runs in the state database. */
  readonly runs = new Set<string>()
  backup: BackupSettings = {...DEFAULTS.backup, storage: 'nas', compression: 'gzip'}
  copies: DestinationSettings[] = []
  services: ServiceSettings[] = []
  /** The file that vzdump writes for new backups. Without it, backups have no file. */
  contents: Buffer | undefined
  readonly #values = new Map<string, unknown>()
  #runCount = 0

  constructor(readonly cluster: TestCluster) {
    const pvesm = `#!/bin/sh\nprintf '%s\\n' "${this.folder}/\${2##*/}"\n`
    fs.writeFileSync(path.join(this.folder, 'pvesm'), pvesm, {mode: 0o755})
    cluster.intercept = () => this.#createFiles()
  }

  autopilot(): Autopilot {
    const autopilot: Autopilot = new StubAutopilot({
      settings: {...DEFAULTS, backup: this.backup, copies: this.copies, services: this.services},
      programs: new Programs({PATH: `${this.folder}:${this.ssh.env.PATH}`}),
      state: {
        runs: (_limit: number, id: string) => (this.runs.has(id) ? [{id}] : []),
        readValue: (name: string, key: string) => this.#values.get(`${name} ${key}`),
        writeValue: (name: string, key: string, value: unknown) => this.#values.set(`${name} ${key}`, value),
      },
      drivers: class {
        destination = (target: BackupTarget) => proxmoxStorage.open(target, autopilot)
      },
      connect: async () => ok(pveFor(this.cluster)),
    })
    return autopilot
  }

  /** Opens the primary destination of a service, or one for copies. */
  async open(service: ServiceSettings, destination?: DestinationSettings): Promise<Destination> {
    const autopilot = this.autopilot()
    const target =
      destination === undefined
        ? primaryTarget(autopilot.settings, service)
        : {name: `${service.name}@${destination.name}`, service, destination}
    return expectOk(await proxmoxStorage.open(target, autopilot))
  }

  newRun(): string {
    const run = `20260131-033000-${String(++this.#runCount).padStart(4, '0')}`
    this.runs.add(run)
    return run
  }

  store(
    destination: Destination,
    run: string,
    payload = GUEST,
    options: Partial<UploadOptions> = {},
  ): ResultAsync<Listed, Failure> {
    return safeTry(async function* () {
      const upload = yield* destination.begin({run, time: 0}, {isResumed: false, ...options})
      const {warnings} = yield* upload.write(payload)
      return upload.commit({warnings})
    })
  }

  /** Makes a backup a minute after the previous one. */
  async backUp(service: ServiceSettings): Promise<Listed> {
    await this.cluster.simulator.advance(60)
    return expectOk(await this.store(await this.open(service), this.newRun()))
  }

  fileOf(volume: string): string {
    return path.join(this.folder, path.basename(volume))
  }

  /** Changes what the API reports about a volume. */
  change(volume: string, changes: Partial<VolumeRecord>): void {
    const record = this.#record(volume)
    this.#volumes.put(volumeKey({...record, ...changes}), {...record, ...changes})
  }

  remove(volume: string): void {
    this.#volumes.delete(volumeKey(this.#record(volume)))
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.ssh.remove()
    fs.rmSync(this.folder, {recursive: true, maxRetries: 10})
  }

  get #volumes() {
    return this.cluster.simulator.world.store.of('volumes')
  }

  #record(volume: string): VolumeRecord {
    return [...this.#volumes.values()].find(({volid}) => volid === volume)!
  }

  #createFiles(): undefined {
    if (this.contents === undefined) return

    for (const {content, volid} of [...this.#volumes.values()]) {
      if (content !== 'backup' || fs.existsSync(this.fileOf(volid))) continue

      fs.writeFileSync(this.fileOf(volid), this.contents)
      this.change(volid, {size: this.contents.length, used: this.contents.length})
    }
  }
}
