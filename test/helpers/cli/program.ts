import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {isBuilt} from '../../../scripts/build/stamp.mjs'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** The standalone binary (`npm run test:long -- standalone`). Like Node, it accepts the path of its embedded script. */
const STANDALONE = process.env['STANDALONE']

/** The executable that runs the program in a child process. */
export const RUNTIME = STANDALONE ?? process.execPath

/** The first argument of `RUNTIME`. Uses the build, which starts 20 times faster, unless it is stale. */
export const PROGRAM = STANDALONE
  ? '/$bunfs/root/bin/run.js'
  : path.join(ROOT, isBuilt(ROOT) ? 'bin/run.js' : 'bin/dev.mjs')

/** The program as a file that a shell can start. */
export const EXECUTABLE = STANDALONE ?? PROGRAM

/** The shell command that runs the program. */
export const HOMELAB = [RUNTIME, PROGRAM].map((word) => `"${word.replaceAll('$', String.raw`\$`)}"`).join(' ')

/** Lets child processes share their compiled code. Not for the autopilot, which also caches its data there. */
export const SHARED_CACHE = {HOMELAB_CACHE_DIR: path.join(ROOT, 'node_modules/.cache/homelab-tests')}

/** A time zone in which it is about noon now, so that nothing that a daemon does at night happens during a test. */
export const NOON = `Etc/GMT${new Date().getUTCHours() < 12 ? '' : '+'}${new Date().getUTCHours() - 12}`
