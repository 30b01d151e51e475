/** Tells whether the build is current. It compares contents, because Git and editors also set modification times. */

import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

const CACHE = 'node_modules/.cache/homelab-build'
/** The hidden lock file lists the installed versions, also of the build tools. */
const INPUTS = [
  'src',
  'scripts/build',
  'scripts/release/bun-runtime.mjs',
  'package.json',
  'package-lock.json',
  'node_modules/.package-lock.json',
  'tsconfig.json',
]
const OUTPUTS = ['dist', 'oclif.manifest.json']

/** Hashes the names and contents of files and folders. A missing one adds nothing. */
function hashOf(root, names) {
  const hash = createHash('sha256')
  const add = (name) => {
    const file = path.join(root, name)
    const stats = fs.statSync(file, {throwIfNoEntry: false})
    if (stats?.isFile()) hash.update(`${name}\0${stats.size}\0`).update(fs.readFileSync(file))
    if (stats?.isDirectory()) for (const entry of fs.readdirSync(file).sort()) add(`${name}/${entry}`)
  }

  for (const name of names) add(name)
  return hash.digest('hex')
}

/** Identifies the sources, the build scripts, the versions of the libraries, and Node. */
export function inputsOf(root) {
  return [process.version, process.platform, process.arch, hashOf(root, INPUTS)].join(' ')
}

/**
 * Records a build. If a source changed during the build, the record never matches.
 * @param stage the folder that has the outputs, before they move to `root`
 * @param inputs the result of `inputsOf` from before the build
 */
export function writeStamp(root, stage, inputs, metafile) {
  // A library that somebody edits to debug it keeps its version.
  const bundled = Object.keys(metafile.inputs).filter((file) => !file.startsWith('src/') && !file.includes(':'))
  const stamp = {
    inputs: inputs === inputsOf(root) ? inputs : undefined,
    bundled,
    bundledHash: hashOf(root, bundled),
    outputs: hashOf(stage, OUTPUTS),
  }
  fs.mkdirSync(path.join(root, CACHE), {recursive: true})
  for (const [name, value] of Object.entries({'metafile.json': metafile, 'stamp.json': stamp})) {
    fs.writeFileSync(path.join(root, CACHE, name), JSON.stringify(value))
  }
}

/** True if the last build has the present inputs, and nobody has changed its outputs. */
export function isBuilt(root) {
  try {
    const {bundled, bundledHash, inputs, outputs} = readCached(root, 'stamp.json')
    return inputs === inputsOf(root) && bundledHash === hashOf(root, bundled) && outputs === hashOf(root, OUTPUTS)
  } catch {
    // The record is missing or incomplete.
    return false
  }
}

/** Returns esbuild's description of the build. Throws if the build is not current. */
export function builtMetafile(root) {
  if (!isBuilt(root)) throw new Error('The build is not current. Run: npm run build')
  return readCached(root, 'metafile.json')
}

function readCached(root, name) {
  return JSON.parse(fs.readFileSync(path.join(root, CACHE, name), 'utf8'))
}
