import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {volumeKey, type VolumeRecord} from '../../../src/simulator/kernel/state.js'
import {fakeSsh} from '../network/fake-ssh.js'
import type {TestCluster} from '../proxmox/cluster.js'

/** A cluster whose nodes have files for its backups, which ssh can read and write. */
export class GuestArchiveLab {
  readonly folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-dump-'))
  readonly ssh = fakeSsh()
  #end = '.zst'
  /** The file names of the backups that vzdump has made. */
  readonly #originals = new Set<string>()
  readonly #uploadedVolumes = new Set<string>()
  /** The newest backup, as it was made. */
  #made: VolumeRecord | undefined

  constructor(readonly cluster: TestCluster) {
    const script = `#!/bin/sh\ntest "$1" = path && printf '%s\\n' "${this.folder}/\${2##*/}"\n`
    fs.writeFileSync(this.at('pvesm'), script, {mode: 0o755})
    cluster.intercept = () => this.#syncArchives()
  }

  at(name: string): string {
    return path.join(this.folder, name)
  }

  get env(): Readonly<Record<string, string>> {
    return {...this.ssh.env, PATH: `${this.folder}:${this.ssh.env.PATH}`, HOMELAB_POLL_INTERVAL: '5ms'}
  }

  get #volumes() {
    return this.cluster.simulator.world.store.of('volumes')
  }

  /** Sets the archive contents for future guest backups. */
  fill(contents: string, isCompressed = true): void {
    this.#end = isCompressed ? '.zst' : '.vma'
    if (isCompressed) execFileSync('zstd', ['-q', '-1', '-f', contents, '-o', this.at('next')])
    else fs.copyFileSync(contents, this.at('next'))
  }

  /** Simulates losing the storage that has the backup. */
  lose(): void {
    this.#volumes.delete(volumeKey(this.#made!))
    fs.rmSync(this.at(this.#made!.volid.split('/')[1]!))
  }

  /** The file names of the archives that restores have uploaded. */
  uploads(): string[] {
    return fs.readdirSync(this.folder).filter((name) => name.endsWith('.vma.zst') && !this.#originals.has(name))
  }

  async stop(): Promise<void> {
    await this.cluster.stop()
    this.ssh.remove()
    fs.rmSync(this.folder, {recursive: true, maxRetries: 10})
  }

  /** Creates files for new backups, and lists every file in the folder as Proxmox VE does. */
  #syncArchives(): undefined {
    for (const volume of [...this.#volumes.values()].filter(
      ({volid}) => /vzdump/.test(volid) && volid.endsWith(this.#end) && !this.#uploadedVolumes.has(volid),
    )) {
      const file = this.at(volume.volid.split('/')[1]!)
      this.#originals.add(path.basename(file))
      if (!fs.existsSync(file)) fs.copyFileSync(this.at('next'), file)

      const {size} = fs.statSync(file)
      if (volume.size !== size) this.#volumes.put(volumeKey(volume), {...volume, used: size, size})

      this.#made = volume
    }

    for (const name of this.uploads()) {
      const volume = {
        ...this.#made!,
        volid: `nas:backup/${name}`,
        format: 'vma.zst',
        used: fs.statSync(this.at(name)).size,
      }
      this.#uploadedVolumes.add(volume.volid)
      if (this.#volumes.get(volumeKey(volume)) === undefined) this.#volumes.put(volumeKey(volume), volume)
    }
  }
}
