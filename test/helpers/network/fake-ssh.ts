import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'

/** An `ha-manager` whose requests for maintenance reach the simulated cluster: see `startCluster`. */
export const HA_MANAGER = `test "$1" != crm-command || echo "$3-$2 $4" >>"\${HA_REQUESTS:-/dev/null}"\n`

/** Lets commands start ssh although their cluster is a simulator. Only use it together with a stand-in for ssh. */
export const ALLOW_SSH = {HOMELAB_SIMULATOR_SSH: '1'} as const

/** Programs named `ssh`, `pct` and `sudo` in a folder for the PATH. */
export interface FakeSsh {
  readonly env: typeof ALLOW_SSH & {readonly PATH: string}
  /** The arguments of each call of ssh. */
  calls(): string[][]
  /** The arguments of each call of pct. */
  pctCalls(): string[][]
  /** From now on, ssh cannot log in. */
  fail(message: string): void
  remove(): void
}

/**
 * Creates an `ssh` that records its arguments and runs the remote command in a local shell. Its `pct exec ID -- …` runs
 * the command directly.
 */
export function fakeSsh(): FakeSsh {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-ssh-'))
  const program = (name: string, text: string): void =>
    fs.writeFileSync(path.join(folder, name), `#!/bin/sh\n${text}`, {mode: 0o755})
  const writeDown = (file: string): string =>
    `{ for word do printf '%s\\0' "$word"; done; printf '\\n\\0'; } >>'${path.join(folder, file)}'`
  program(
    'ssh',
    `${writeDown('ssh.log')}
[ "$1" != -G ] || exit 0
more=1
options() { while [ $# -gt 0 ]; do case "$1" in --) more=; shift; break;; -[oLRlpi]) shift 2;; -*) shift;; *) break;; esac; done; left=$#; }
options "$@"; shift $(($# - left)); export SSH_DESTINATION="$1"; shift
[ -z "$more" ] || { options "$@"; shift $(($# - left)); }
[ $# -gt 0 ] || exit 0
exec /bin/sh -c "$*"
`,
  )
  program('pct', `${writeDown('pct.log')}\n[ "$1" = exec ] && [ "$3" = -- ] || exit 255\nshift 3\nexec "$@"\n`)
  program('sudo', 'exec "$@"\n')
  program('ha-manager', HA_MANAGER)
  const read = (file: string): string[][] => {
    const log = path.join(folder, file)
    if (!fs.existsSync(log)) return []

    const words = fs.readFileSync(log, 'utf8').split('\0').slice(0, -1)
    const calls: string[][] = [[]]
    for (const word of words) {
      if (word === '\n') calls.push([])
      else calls.at(-1)?.push(word)
    }

    return calls.slice(0, -1)
  }

  return {
    env: {...ALLOW_SSH, PATH: `${folder}${path.delimiter}${process.env['PATH'] ?? ''}`},
    calls: () => read('ssh.log'),
    pctCalls: () => read('pct.log'),
    fail: (message) => program('ssh', `echo '${message}' >&2; exit 255\n`),
    remove: () => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}),
  }
}

/** Puts programs named ssh, scp, sftp and ping into a folder for the PATH. They fail, and `calls` returns how they were called. */
export function forbidSsh(folder: string): {calls(): string} {
  const log = path.join(folder, 'forbidden.log')
  for (const name of ['ssh', 'scp', 'sftp', 'ping']) {
    fs.writeFileSync(path.join(folder, name), `#!/bin/sh\necho "${name} $*" >>'${log}'\nexit 255\n`, {mode: 0o755})
  }

  return {calls: () => (fs.existsSync(log) ? fs.readFileSync(log, 'utf8') : '')}
}
