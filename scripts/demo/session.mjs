/** What both demos share: a temporary configuration, a simulated three-node cluster, and ways to run `homelab`. */

import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {tmpdir} from 'node:os'
import {join} from 'node:path'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'

const inRepository = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url))
/** Set STANDALONE to the path of the standalone binary to run the demo with it. */
const [program, ...programArgs] = process.env.STANDALONE
  ? [process.env.STANDALONE]
  : [process.execPath, inRepository('bin/run.js')]

export const folder = fs.mkdtempSync(join(tmpdir(), 'homelab-demo-'))
// Use a separate configuration, so that the demo never touches the user's cluster.
export const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('HOMELAB_')))
env.HOMELAB_CONFIG_DIR = folder

let isInterrupted = false

/**
 * Runs `steps` on a simulated cluster, and removes the cluster and all files, also after a failure or Ctrl-C.
 * Without a `fixture`, the steps start their own simulators.
 */
export async function runDemo(steps, fixture) {
  // Ctrl-C also reaches the running command. This process stays to clean up.
  process.on('SIGINT', () => (isInterrupted = true))
  try {
    execFileSync(process.execPath, ['scripts/build/build.mjs'], {cwd: inRepository(''), stdio: 'inherit'})
    print('# This demo runs on a simulated Proxmox VE cluster and leaves nothing behind.')
    if (fixture) await capture(`simulator start --name demo --fixture ${fixture} --speed 40 --quiet`)

    await steps()
  } catch (error) {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 1
  } finally {
    isInterrupted = false
    await capture('simulator stop --name demo --purge --quiet').finally(() =>
      fs.rmSync(folder, {force: true, recursive: true}),
    )
  }
}

/** Prints a command line and runs it. Rejects unless the exit code is one of `accepted`. */
export function homelab(line, accepted, options) {
  print(`\n$ homelab ${line}`)
  return finished(start(line, options), accepted)
}

/** Like `homelab`, but does not print the command line, and returns stdout. */
export async function capture(line, accepted) {
  const child = start(line, {stdio: ['ignore', 'pipe', 'inherit']})
  const [output] = await Promise.all([text(child.stdout), finished(child, accepted)])
  return output.trim()
}

/** Starts a command without stdin, so that it never asks a question. Arguments are separated by spaces. */
export function start(line, options) {
  if (isInterrupted) throw new Error('the demo was interrupted')
  return spawn(program, [...programArgs, ...line.split(' ')], {
    env,
    stdio: ['ignore', 'inherit', 'inherit'],
    ...options,
  })
}

export async function finished(child, accepted = [0]) {
  const [code, signal] = await once(child, 'close')
  if (!accepted.includes(code)) throw new Error(`the demo stopped: ${signal ?? `exit ${code}`}`)
}

export function print(lines) {
  process.stdout.write(`${lines}\n`)
}

export function show(title, lines) {
  print(`\n# ${title}\n${lines}`)
}
