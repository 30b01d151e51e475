import {spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {PROGRAM, RUNTIME, SHARED_CACHE} from './program.js'

export interface ProcessOutcome {
  readonly stdout: string
  readonly stderr: string
  readonly exitCode: number | null
}

/** Runs a command line in a child process, for tests of concurrent commands. */
export async function runProcess(
  argv: readonly string[],
  env: Readonly<Record<string, string>>,
  cwd?: string,
): Promise<ProcessOutcome> {
  const home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-process-'))
  const child = spawn(RUNTIME, [PROGRAM, ...argv], {
    cwd: cwd ?? home,
    env: {PATH: process.env.PATH, TZ: process.env.TZ, HOME: home, HOMELAB_CONFIG_DIR: home, ...SHARED_CACHE, ...env},
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const texts = {stdout: '', stderr: ''}
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => (texts[stream] += text))
  }

  const exitCode = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject).on('close', resolve)
  })
  fs.rmSync(home, {recursive: true, maxRetries: 10})
  return {...texts, exitCode}
}

/**
 * Stops a daemon, and waits for its workers too, which share its stdout. The worker of a daemon that was only killed
 * still writes its cache while the test deletes the folder.
 */
export async function stopDaemon(daemon: ChildProcess | undefined): Promise<void> {
  if (daemon?.kill('SIGTERM')) await once(daemon, 'close')
}
