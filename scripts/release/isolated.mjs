/** Runs a script that makes a test fixture in namespaces of its own, so that the fixture reveals nothing about this machine. */

import {execFileSync, spawnSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'

/** The folder that holds everything inside the namespaces. */
export const ROOT = '/var/tmp/homelab-example'

/** Backups and the state database record paths, the host name and the boot ID. */
const ISOLATE = `mkdir -p ${ROOT}
  mount -t tmpfs -o mode=755 tmpfs ${ROOT}
  mkdir "$TMPDIR"
  hostname example
  echo 00000000-0000-4000-8000-000000000000 >"$TMPDIR/boot_id"
  mount --bind "$TMPDIR/boot_id" /proc/sys/kernel/random/boot_id
  ip link set lo up
  exec "$@"`

export const at = (...names) => path.join(ROOT, ...names)

export function write(file, contents, mode = 0o600) {
  fs.mkdirSync(path.dirname(file), {recursive: true})
  fs.writeFileSync(file, contents, {mode})
}

export const toJson = (value) => `${JSON.stringify(value, undefined, 2)}\n`

/**
 * Starts the current script again in new namespaces, where it calls `make` with the program from the command line and the
 * fixture's folder. That is `parent`/VERSION, unless the command line names another.
 */
export async function makeFixture(parent, make) {
  const [program, folder] = process.argv.slice(2).map((word) => path.resolve(word))
  if (program === undefined) throw new Error('Name the program that writes the fixture, such as bin/run.js.')

  if (process.env.TMPDIR !== at('tmp')) {
    const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
    const env = {...process.env, TMPDIR: at('tmp')}
    const words = ['--mount', '--uts', '--net', 'sh', '-ec', ISOLATE, 'sh', ...command]
    process.exitCode = spawnSync('unshare', words, {env, stdio: 'inherit'}).status ?? 1
    return
  }

  const [version] = /\d+\.\d+\.\d+/.exec(execFileSync(program, ['--version'], {encoding: 'utf8'}))
  const output = folder ?? path.join(parent, version)
  if (fs.existsSync(output)) throw new Error(`${output} exists already. A fixture never changes.`)

  await make(program, output)
}
