import {spawn} from 'node:child_process'
import {once} from 'node:events'
import {text} from 'node:stream/consumers'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const SCRIPT = fileURLToPath(new URL('ambush.py', import.meta.url))

interface AmbushStep {
  /** The step runs when a program opens or creates a file below this folder, once the earlier steps have run. */
  readonly folder: string
  /** The program waits for this command, which therefore must not open a file on the same disk. */
  readonly command: readonly string[]
}

interface Ambush {
  /** The mount point of the file system that has the folders. */
  readonly disk: string
  readonly steps: readonly AmbushStep[]
}

/** Runs `action` while the steps wait for their moments. Throws if the first has not run, or if one has failed. */
export async function withAmbush<T>({disk, steps}: Ambush, action: () => PromiseLike<T>): Promise<T> {
  const child = spawn('python3', [SCRIPT, disk, JSON.stringify(steps)], {stdio: ['pipe', 'pipe', 'inherit']})
  const ended = once(child, 'exit')
  await once(child.stdout, 'readable')
  const report = text(child.stdout)

  let result: T
  try {
    result = await action()
  } finally {
    child.stdin.end()
    await ended
  }

  expect(child.exitCode, 'exit code of the ambush').to.equal(0)
  expect(await report, `whether the attack has run during ${JSON.stringify(result)}`).to.contain('done')
  return result
}
