/**
 * Builds the program and packs it as an npm tarball that installs every man page, and none of the bundled libraries.
 *
 * When npm installs a tarball, it ignores `directories.man` and links only the pages that `man` lists. The build
 * generates the pages, so this script packs a copy whose package.json lists them all.
 *
 *     node scripts/release/pack.mjs DESTINATION
 */

import {execFileSync, execSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..')
const destination = path.resolve(process.argv[2] ?? '.')
execFileSync(process.execPath, ['scripts/build/build.mjs', '--types'], {cwd: root, stdio: 'inherit'})

const pjson = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'))
const pages = fs.readdirSync(path.join(root, 'dist/man')).sort()
pjson.man = pages.map((page) => `dist/man/${page}`)
// The copy has no sources to build, and npm warns about a package with install scripts.
delete pjson.scripts
delete pjson.allowScripts
// dist contains these libraries, so npm need not install them.
delete pjson.dependencies
// npm accepts provenance only if this names the repository whose workflow publishes the package.
if (process.env.REPOSITORY_URL) pjson.repository = {type: 'git', url: `git+${process.env.REPOSITORY_URL}.git`}

const stage = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-pack-'))
try {
  // npm selects the packed files from these folders by the `files` field.
  for (const name of new Set(pjson.files.map((pattern) => pattern.split('/')[0]))) {
    fs.cpSync(path.join(root, name), path.join(stage, name), {recursive: true})
  }

  fs.writeFileSync(path.join(stage, 'package.json'), `${JSON.stringify(pjson, null, 2)}\n`)
  // On Windows, npm is a batch file, which only a shell can start. A variable needs no quoting for that shell.
  const env = {...process.env, npm_config_pack_destination: destination}
  execSync('npm pack --silent', {cwd: stage, env, stdio: 'inherit'})
} finally {
  fs.rmSync(stage, {force: true, recursive: true})
}
