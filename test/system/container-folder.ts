import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {SECRETS_VOLUME} from '../../src/autopilot/platforms/proxmox/secrets-volume.js'
import type {TestCluster} from '../helpers/proxmox/cluster.js'

/** A folder that acts as a container: this machine's files with private changes on top. Needs root. */
export interface ContainerFolder {
  /** A folder for the PATH. Its `ssh` and `pct` run commands in the container, or on this machine for hosts. */
  readonly programs: string
  read(file: string): string
  /** Returns the commands run in the container, one per line, without values that vary between runs. */
  commands(): readonly string[]
  /** Makes the nth call of `pct` kill the process that started ssh. */
  killAt(call: number): void
  /** Mounts an empty volume for secrets as soon as a guest of this cluster gets one, as a node does. */
  follow(cluster: TestCluster): void
  /** Runs a shell script in the container, and returns its output. */
  shell(script: string): string
  /** Puts the files of the volume for secrets on the root disk, and removes the volume. */
  dissolveVolume(): void
  /**
   * Saves the home folder without that volume, as vzdump saves the root disk. The result stops the autopilot, puts that
   * copy back, and empties the volume.
   */
  backUp(): () => void
  /** Removes everything that was installed. */
  empty(): void
  remove(): void
}

const SSH = `while [ $# -gt 0 ]; do
  case "$1" in
    --) shift; break;;
    -G) printf 'user root\\nhostname 192.0.2.99\\nport 22\\n'; exit;;
    -[olpi]) shift 2;;
    -*) shift;;
    *) break;;
  esac
done
shift
export CALLER=$PPID
exec /bin/sh -c "$*"`

/** Starts the unit's command, as systemd would. */
const SYSTEMCTL = `pid=/run/homelab-autopilot.pid
stop() { [ ! -f $pid ] || kill -KILL "$(cat $pid)"; rm -f $pid; }
case "$1" in
  stop) stop;;
  restart)
    stop
    line=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/homelab-autopilot.service)
    eval "setsid $line >/var/log/homelab-autopilot.log 2>&1 </dev/null & echo \\$! >$pid";;
esac`

/** @param env variables for every command in the container */
export function containerFolder(env: Readonly<Record<string, string>> = {}): ContainerFolder {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-container-'))
  const [root, programs, log] = ['disk/root', 'programs', 'log'].map((name) => path.join(folder, name)) as [
    string,
    string,
    string,
  ]
  const write = (file: string, text: string): void => {
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, `#!/bin/sh\n${text}\n`, {mode: 0o755})
  }

  const mount = (...args: readonly string[]): void => void execFileSync('mount', args)
  fs.mkdirSync(path.join(folder, 'disk'))
  mount('-t', 'tmpfs', 'tmpfs', path.join(folder, 'disk'))
  for (const name of ['root', 'upper', 'work']) fs.mkdirSync(path.join(folder, 'disk', name))

  const layers = `lowerdir=/,upperdir=${folder}/disk/upper,workdir=${folder}/disk/work`
  mount('-t', 'overlay', '-o', layers, 'overlay', root)
  mount('-t', 'proc', 'proc', path.join(root, 'proc'))
  const devices = {null: '3', zero: '5', random: '8', urandom: '9'}
  for (const [name, minor] of Object.entries(devices)) {
    execFileSync('mknod', ['-m', '666', path.join(root, 'dev', name), 'c', '1', minor])
  }

  // These folders are private, because other programs write to the real ones concurrently.
  const own = ['root', 'mnt'].map((name) => path.join(root, name))
  for (const ownFolder of own) mount('-t', 'tmpfs', 'tmpfs', ownFolder)

  const volume = path.join(root, SECRETS_VOLUME)
  const isMounted = (): boolean => fs.readFileSync('/proc/mounts', 'utf8').includes(` ${volume} `)
  const unmount = (): void => void (isMounted() && execFileSync('umount', ['-l', volume]))
  const attach = (): void => {
    fs.mkdirSync(volume, {recursive: true})
    if (!isMounted()) mount('-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', volume)
  }

  const empty = (): void => {
    unmount()
    const files = own.flatMap((ownFolder) => fs.readdirSync(ownFolder).map((name) => path.join(ownFolder, name)))
    for (const file of [...files, path.join(root, 'usr/local/bin/homelab')]) {
      fs.rmSync(file, {recursive: true, force: true})
    }
  }

  write(path.join(root, 'usr/local/sbin/systemctl'), SYSTEMCTL)
  write(path.join(programs, 'ssh'), SSH)
  const kill = path.join(folder, 'kill')
  const variables = Object.entries({HOME: '/root', ...env}).map(([name, value]) => `${name}=${value}`)
  write(
    path.join(programs, 'pct'),
    `shift 3; printf '%s\\0' "$*" >>${log}
[ "$(tr -cd '\\0' <${log} | wc -c)" != "$(cat ${kill} 2>/dev/null)" ] || { kill -KILL $CALLER; exit 1; }
exec env -i ${variables.join(' ')} PATH="$PATH" chroot ${root} "$@"`,
  )
  return {
    programs,
    empty,
    follow({simulator}) {
      simulator.world.store.beforeChange('guests', (_vmid, _before, after) => {
        if (
          Object.values(after?.config ?? {})
            .join()
            .includes(`mp=${SECRETS_VOLUME}`)
        ) {
          attach()
        }
      })
    },
    shell: (script) => execFileSync('chroot', [root, 'sh', '-ec', script], {encoding: 'utf8'}).trim(),
    dissolveVolume() {
      const copy = path.join(folder, 'volume')
      execFileSync('cp', ['-aT', volume, copy])
      unmount()
      execFileSync('cp', ['-aT', copy, volume])
    },
    read: (file) => fs.readFileSync(path.join(root, file), 'utf8'),
    commands: () =>
      fs
        .readFileSync(log, 'utf8')
        .split('\0')
        .slice(0, -1)
        .map((line) => line.replace(/^.*? \/bin\/sh -c /s, '')),
    backUp() {
      const [home, copy] = [path.join(root, 'root'), path.join(folder, 'vzdump')]
      const hasVolume = isMounted()
      fs.rmSync(copy, {recursive: true, force: true})
      execFileSync('cp', ['-axT', home, copy])
      return () => {
        execFileSync('chroot', [root, 'systemctl', 'stop'])
        unmount()
        execFileSync('find', [home, '-mindepth', '1', '-delete'])
        execFileSync('cp', ['-aT', copy, home])
        if (hasVolume) attach()
      }
    },
    killAt(call) {
      fs.rmSync(log, {force: true})
      fs.writeFileSync(kill, String(call))
    },
    remove() {
      execFileSync('chroot', [root, 'systemctl', 'stop'])
      unmount()
      for (const name of ['root/proc', 'root/root', 'root/mnt', 'root', '']) {
        execFileSync('umount', ['-l', path.join(folder, 'disk', name)])
      }

      fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10})
    },
  }
}
