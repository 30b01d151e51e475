import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {gzipSync} from 'node:zlib'
import {volumeKey, type VolumeRecord} from '../../../../src/simulator/kernel/state.js'
import type {Simulator} from '../../../../src/simulator/start-simulator.js'
import {ALLOW_SSH} from '../../network/fake-ssh.js'

const SSH = fileURLToPath(new URL('ssh.mjs', import.meta.url))
const PADDING_BYTES = 20_000

/**
 * Gives the backups of a simulated cluster real files, which commands can read and write with ssh. A file contains everything that
 * the simulator knows about its backup, so a guest can only reach another simulator if its file does.
 */
export class NodeArchives {
  /** The environment for commands, without the PATH. `programs` must come first in the PATH. */
  readonly env = ALLOW_SSH
  readonly programs: string
  /** The volume key of each file that the simulator lists. */
  private readonly listed = new Map<string, string>()
  private readonly files: string

  constructor(
    private readonly simulator: Simulator,
    folder: string,
  ) {
    const onNode = path.join(folder, 'node-bin')
    this.programs = path.join(folder, 'bin')
    this.files = path.join(folder, 'archives')
    for (const name of [onNode, this.programs, this.files]) fs.mkdirSync(name, {recursive: true})

    const token = `${simulator.tokenId}=${simulator.tokenSecret}`
    // The simulator has no files, so commands that handle an archive run on this machine.
    const ssh = [
      `case "$*" in *'pvesm path'*)`,
      `  while [ "$1" != -- ]; do shift; done; shift 2; PATH='${onNode}':$PATH exec sh -c "$*"`,
      'esac',
      `NODE_TOKEN='${token}' NODE_URL='${simulator.url}' exec '${process.execPath}' '${SSH}' "$@"`,
    ]
    writeScript(path.join(this.programs, 'ssh'), ssh.join('\n'))
    writeScript(path.join(onNode, 'pvesm'), `test "$1" = path && echo "${this.files}/\${2%%:*}:\${2##*/}"`)
  }

  /**
   * Makes the files and the simulator's backups agree. Call it before each request.
   * @returns the names of the files that have arrived since the last call
   */
  sync(): string[] {
    const volumes = this.simulator.world.store.of('volumes')
    for (const [name, key] of this.listed) {
      if (volumes.has(key) && fs.existsSync(this.at(name))) continue

      volumes.delete(key)
      fs.rmSync(this.at(name), {force: true})
      this.listed.delete(name)
    }

    for (const volume of volumes.values()) {
      if (volume.content === 'backup' && !this.listed.has(fileName(volume))) this.list(volume, this.write(volume))
    }

    const arrived = this.names().filter((name) => !name.endsWith('.tmp') && !this.listed.has(name))
    for (const name of arrived) this.list(this.read(name), name)
    return arrived
  }

  /** The files on all storages, also incomplete ones. */
  names(): string[] {
    return fs.readdirSync(this.files)
  }

  private at(name: string): string {
    return path.join(this.files, name)
  }

  private list(volume: VolumeRecord, name: string): void {
    const {size} = fs.statSync(this.at(name))
    this.simulator.world.store.of('volumes').put(volumeKey(volume), {...volume, size, used: size})
    this.listed.set(name, volumeKey(volume))
  }

  private write(volume: VolumeRecord): string {
    const {ctime, inside, vmid} = volume
    const name = fileName(volume)
    const input = JSON.stringify({ctime, inside, vmid, padding: randomBytes(PADDING_BYTES).toString('base64')})
    fs.writeFileSync(this.at(name), name.endsWith('.zst') ? execFileSync('zstd', ['-qc'], {input}) : gzipSync(input))
    return name
  }

  /** The node compresses uploaded archives with zstd. They count as files of the first node. */
  private read(name: string): VolumeRecord {
    const {store} = this.simulator.world
    const {ctime, inside, vmid} = JSON.parse(execFileSync('zstd', ['-qdc', this.at(name)], {encoding: 'utf8'}))
    const [storage = ''] = name.split(':')
    const [node = ''] = store.of('nodes').keys()
    const volume = {volid: name.replace(':', ':backup/'), storage, content: 'backup', ctime, inside, vmid}
    const isShared = ['cifs', 'nfs'].includes(String(store.of('storages').get(storage)?.type))
    return {...volume, format: name.split('.').slice(-2).join('.'), size: 0, used: 0, ...(!isShared && {node})}
  }
}

function fileName({volid}: VolumeRecord): string {
  return volid.replace(':backup/', ':')
}

export function writeScript(file: string, script: string): void {
  fs.writeFileSync(file, `#!/bin/sh\n${script}\n`, {mode: 0o755})
}
