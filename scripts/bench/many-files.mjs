/** The peak memory of a deployed autopilot, restic included, with a photo library on another host. */

import {execFile} from 'node:child_process'
import {randomBytes, randomUUID} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {promisify} from 'node:util'
import {Lab, standaloneBinary, sum} from './lab.mjs'

const SAMPLE_MS = 100
const JPEG_START = Buffer.from([0xff, 0xd8, 0xff])

const run = promisify(execFile)

/** Returns the peak of each step, in MiB. */
export function manyFiles(scaled) {
  return Lab.use(async (lab) => {
    const binary = await standaloneBinary()
    const thumbnails = lab.path(`source/thumbs/${randomUUID()}`)
    await makeLibrary(thumbnails, scaled(300_000))
    lab.useQuietSsh()
    lab.configure({
      backup: {schedule: '03:30', root: lab.path('backups'), backend: 'restic'},
      services: [{name: 'photos', type: 'generic', backup_paths: [lab.path('source')], host: 'root@nas'}],
    })

    const step = (...args) => peakMiB(lab, binary, ['autopilot', ...args])
    const firstNight = await step('backup', 'run')
    const betweenNights = new Date().toISOString()
    const unchangedNight = await step('backup', 'run')
    // The worst cases: every file is listed. In the oldest backup, all files count as added.
    const diff = await step('backup', 'diff', 'photos', '--before', betweenNights, '--json')
    const find = await step('backup', 'find', 'preview')
    const restoreTest = await step('backup', 'test', 'photos')

    const lost = fs.readdirSync(thumbnails).filter((name) => name.startsWith('0'))
    for (const name of lost) await fs.promises.rm(path.join(thumbnails, name), {recursive: true})

    const missing = await step('restore', 'photos', '--yes')

    await fs.promises.rm(thumbnails, {recursive: true})
    const inPlace = await step('restore', 'photos', '--in-place', '--yes')
    return {firstNight, unchangedNight, diff, find, restoreTest, missing, inPlace}
  })
}

/** The paths are as long as those of a photo application. 99 of 100 files are empty, to save time and space. */
async function makeLibrary(root, count) {
  for (let index = 0; index < count; index++) {
    const id = randomUUID()
    const folder = path.join(root, id.slice(0, 2), id[2])
    const contents = index % 100 === 0 ? Buffer.concat([JPEG_START, randomBytes(500)]) : ''
    fs.mkdirSync(folder, {recursive: true})
    await fs.promises.writeFile(path.join(folder, `${id}-preview.jpeg`), contents)
  }
}

async function peakMiB(lab, binary, args) {
  // Collect garbage as in a container of 1 GiB.
  const env = {...lab.env, BUN_JSC_forceRAMSize: String(2 ** 30)}
  const running = run(binary, args, {cwd: lab.folder, env, maxBuffer: Infinity})
  let peakKiB = 0
  const timer = setInterval(() => {
    peakKiB = Math.max(peakKiB, residentKiB(running.child.pid))
  }, SAMPLE_MS)
  await running.finally(() => clearInterval(timer))
  return peakKiB / 1024
}

/** Returns the resident memory of a process and its descendants, or 0 if it has ended. */
function residentKiB(pid, parentCommand) {
  const read = (name) => fs.readFileSync(`/proc/${pid}/${name}`, 'utf8')
  try {
    const command = read('cmdline')
    // Until a child has started its own program, it shares the memory of its parent.
    const own = command === parentCommand ? 0 : Number(/^VmRSS:\s+(\d+)/m.exec(read('status'))?.[1] ?? 0)
    const threads = fs.readdirSync(`/proc/${pid}/task`)
    const children = threads.flatMap((thread) => read(`task/${thread}/children`).match(/\d+/g) ?? [])
    return own + sum(children.map((child) => residentKiB(child, command)))
  } catch {
    return 0
  }
}
