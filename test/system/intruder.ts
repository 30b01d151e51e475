import {spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import type {TestDocker} from '../helpers/programs/docker.js'

const SCRIPT = fileURLToPath(new URL('intruder.py', import.meta.url))

/** Read-only volumes that give a container the programs of this machine. */
export const HOST_PROGRAMS = ['/usr', '/lib', '/lib64']
  .filter((path) => fs.existsSync(path))
  .map((path) => `${path}:${path}:ro`)

/**
 * `files` and `folders` exchange those with links, in the whole mount. `staging` plants and exchanges links only in
 * `.homelab-displaced`. They are separate because a route that fails early hides the holes in its later steps.
 */
export type Tactic = 'files' | 'folders' | 'staging'

interface Attack {
  readonly tactic: Tactic
  readonly uid: number
  /** The only folder of the host to which the container can write. */
  readonly mount: string
  /** The folder of the host to which its links lead. */
  readonly victim: string
}

/** Runs `action` while a container of the image `box` attacks. Throws unless the attack lasts for all of that time. */
export async function underAttack<T>(docker: TestDocker, attack: Attack, action: () => PromiseLike<T>): Promise<T> {
  const {mount, tactic, uid, victim} = attack
  const hasTargets = tactic !== 'staging' && fs.readdirSync(mount).length > 0
  const volumes = [...HOST_PROGRAMS, `${SCRIPT}:${SCRIPT}:ro`, `${mount}:/data`].map((volume) => `--volume=${volume}`)
  const options = ['--rm', '--interactive', '--network=none', `--user=${uid}`, '--entrypoint=/usr/bin/python3']
  const words = ['run', ...options, ...volumes, docker.image('box'), SCRIPT, tactic, mount, victim]
  const child = spawn('docker', words, {env: docker.environment, stdio: ['pipe', 'pipe', 'inherit']})
  const ended = once(child, 'exit')

  try {
    const [report] = await Promise.race([once(child.stdout, 'data'), ended])
    if (hasTargets) expect(String(report), 'whether the intruder can exchange anything').to.contain('True')
    return await action()
  } finally {
    child.stdin.end()
    await ended
    expect(child.exitCode, 'exit code of the intruder').to.equal(0)
  }
}
