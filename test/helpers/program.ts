import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** The program in one file (`npm run test:standalone`). It can be started as Node is, with the path of its script inside. */
const STANDALONE = process.env['STANDALONE']

/** What runs the program in a process of its own. */
export const RUNTIME = STANDALONE ?? process.execPath

/** The first argument of `RUNTIME`: the built program, which starts twenty times as fast, unless a source has changed since. */
export const PROGRAM = STANDALONE
  ? '/$bunfs/root/bin/run.js'
  : path.join(ROOT, isBuilt() ? 'bin/run.js' : 'bin/dev.mjs')

/** The program as a file that a shell can start. */
export const EXECUTABLE = STANDALONE ?? PROGRAM

/** What runs the program in a line of a shell, quoted or not. */
export const HOMELAB = [RUNTIME, PROGRAM].map((word) => `"${word.replaceAll('$', String.raw`\$`)}"`).join(' ')

function isBuilt(): boolean {
  const built = fs.statSync(path.join(ROOT, 'dist/cli/main.cjs'), {throwIfNoEntry: false})?.mtimeMs ?? 0
  const sources = fs
    .readdirSync(path.join(ROOT, 'src'), {recursive: true, encoding: 'utf8'})
    .map((name) => path.join(ROOT, 'src', name))
  return [path.join(ROOT, 'package.json'), ...sources].every((file) => fs.statSync(file).mtimeMs < built)
}

/** A time zone in which it is about noon now, so that nothing that a daemon does at night happens during a test. */
export const NOON = `Etc/GMT${new Date().getUTCHours() < 12 ? '' : '+'}${new Date().getUTCHours() - 12}`
