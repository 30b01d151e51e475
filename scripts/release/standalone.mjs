/**
 * Builds the standalone binary, which needs no Node and no other files. Bun runs it, because its files start faster than those of Node: the code in them is compiled
 * already.
 *
 *     node scripts/release/standalone.mjs                `release/homelab` or `homelab.exe`, for this machine
 *     node scripts/release/standalone.mjs linux-amd64    `release/homelab-linux-amd64`; see `RUNTIMES` for the others
 *
 * `--keep-bundle` leaves `dist` as it is. If the sources have changed, it bundles them into a temporary folder.
 */

import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {NOTICES_FILE, standaloneNotices} from '../build/notices.mjs'
import {isBuilt} from '../build/stamp.mjs'
import {binaryName, HOST, RUNTIMES, runtimeFor, WINDOWS} from './bun-runtime.mjs'

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..')
/** Optional modules that are imported inside try/catch. */
const LEFT_OUT = ['typescript', 'source-map-support']

/**
 * Copies dist and separates the code, because Bun finds compiled code only through `require` with a fixed name.
 * @param inside the folder in which the binary finds its own files
 * @param bundle the folder that has dist
 */
function prepare(stage, inside, bundle) {
  const all = fs
    .readdirSync(path.join(bundle, 'dist'), {recursive: true, encoding: 'utf8'})
    .map((file) => file.replaceAll(path.sep, '/'))
    .sort()
  const code = all.filter((file) => file.endsWith('.cjs'))
  const assets = []
  let loaders = 0
  for (const file of all) {
    const [from, to] = [path.join(bundle, 'dist', file), path.join(stage, 'dist', file)]
    if (fs.statSync(from).isDirectory()) continue

    fs.mkdirSync(path.dirname(to), {recursive: true})
    if (!(file.startsWith('chunks/') && file.endsWith('.cjs'))) assets.push(file)
    if (!file.endsWith('.cjs')) {
      fs.copyFileSync(from, to)
      continue
    }

    const place = `${inside}/dist/${file}`
    const text = fs
      .readFileSync(from, 'latin1')
      // Bun would embed the paths of the build machine.
      .replace('"use strict";', `$&var __filename='${place}',__dirname='${path.posix.dirname(place)}';`)
      // How oclif loads commands, hooks and help.
      .replaceAll(/\(0,import_chunk_\w+\.__require\)\(filePath\)/g, () => {
        loaders++
        return 'globalThis.homelabCode(filePath)'
      })
    fs.mkdirSync(path.dirname(path.join(stage, 'code', file)), {recursive: true})
    fs.writeFileSync(path.join(stage, 'code', file), text, 'latin1')
    // oclif checks that the command files exist.
    if (!file.startsWith('chunks/')) fs.writeFileSync(to, '')
  }

  if (loaders === 0) throw new Error('oclif loads commands in another way now.')

  const entries = code.filter((file) => !file.startsWith('chunks/'))
  fs.writeFileSync(path.join(stage, 'start.cjs'), startOf(entries, inside))
  // Imports embed dist, because Bun's option --asset cannot read a folder under Wine.
  const imports = assets.map((file) => `import './dist/${file}' with {type: 'file'}\n`)
  fs.writeFileSync(path.join(stage, 'homelab.mjs'), `${imports.join('')}import './start.cjs'\n`)
}

/** Does what `bin/run.js` does. */
const startOf = (entries, inside) => `const code = {
${entries.map((file) => `  ${JSON.stringify(`${inside}/dist/${file}`)}: () => require(${JSON.stringify(`./code/${file}`)}),`).join('\n')}
}
const withSlashes = (file) => file.replaceAll(require('node:path').sep, '/')
globalThis.homelabCode = (file) => code[withSlashes(file)]()
// Bun's console.log ignores a full disk.
console.log = (...all) => void process.stdout.write(require('node:util').format(...all) + '\\n')
const load = (name) => code['${inside}/dist/cli/' + name + '.cjs']()
process.env.OCLIF_DISABLE_ENGINE_WARNING = '1'
for (const name of ['CONTENT_TYPE', 'HOMELAB_CONTENT_TYPE']) delete process.env[name]
if (process.platform === 'win32') process.env.NoDefaultCurrentDirectoryInExePath = '1'
const words = process.argv.slice(2)
// The program starts its own scripts as Node would: options for the runtime, the script, arguments.
const position = words.findIndex((word) => !word.startsWith('--'))
const first = withSlashes(words[position] ?? '')
const main = '${inside}/bin/run.js'
const [script, ...argv] = first.startsWith('${inside}/') ? [first, ...words.slice(position + 1)] : [main, ...words]
process.argv.splice(1, Infinity, script, ...argv)
if (script !== main) void import(script)
else if (argv[0] === '__complete')
  load('completion/complete').complete(argv.slice(1), '${inside}', load('process/code-cache').cacheFolder('names'))
else void load('main').main('${inside}', argv)
`

/** The binary contains its license notices, and the packages and the Docker image get a readable copy. */
function writeNotices(stage) {
  const embedded = path.join(stage, 'dist', NOTICES_FILE)
  fs.writeFileSync(embedded, standaloneNotices(fs.readFileSync(embedded, 'utf8')))
  fs.copyFileSync(embedded, path.join(root, 'release', NOTICES_FILE))
}

async function compile(platform, name, stage, bundle) {
  const target = path.join(root, 'release', name)
  const assets = [`--asset=${path.join(root, 'package.json')}`, `--asset=${path.join(bundle, 'oclif.manifest.json')}`]
  const options = [
    ...['--compile', '--bytecode', '--format=cjs', '--minify-syntax', '--minify-whitespace'],
    ...[`--root=${stage}`, '--asset-naming=[dir]/[name].[ext]', ...assets],
    // Files in the working directory must not affect the program.
    ...[
      '--no-compile-autoload-dotenv',
      '--no-compile-autoload-bunfig',
      `--compile-executable-path=${await runtimeFor(platform)}`,
    ],
    ...[`--target=${RUNTIMES[platform].target}`, ...LEFT_OUT.map((name) => `--external=${name}`)],
  ]
  execFileSync(await runtimeFor(HOST), ['build', 'homelab.mjs', ...options, `--outfile=${target}`], {
    cwd: stage,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  console.log(`${path.relative(root, target)}: ${(fs.statSync(target).size / 1e6).toFixed(0)} MB`)
}

async function build(platform, name, bundle) {
  const stage = fs.mkdtempSync(path.join(root, '.build-'))
  try {
    prepare(stage, platform === WINDOWS ? 'B:/~BUN/root' : '/$bunfs/root', bundle)
    writeNotices(stage)
    await compile(platform, name, stage, bundle)
  } finally {
    fs.rmSync(stage, {force: true, recursive: true})
  }
}

const platforms = process.argv.slice(2).filter((word) => word !== '--keep-bundle')
const unknown = [HOST, ...platforms].find((platform) => !(platform in RUNTIMES))
if (unknown !== undefined) throw new Error(`No runtime for ${unknown}. Known: ${Object.keys(RUNTIMES).join(', ')}.`)

const isAside = process.argv.includes('--keep-bundle') && !isBuilt(root)
const bundle = isAside ? fs.mkdtempSync(path.join(root, '.build-')) : root
try {
  const args = ['scripts/build/build.mjs', ...(isAside ? [`--to=${bundle}`] : [])]
  execFileSync(process.execPath, args, {cwd: root, stdio: 'inherit'})

  fs.mkdirSync(path.join(root, 'release'), {recursive: true})
  if (platforms.length === 0) await build(HOST, HOST === WINDOWS ? binaryName(HOST) : 'homelab', bundle)

  for (const platform of platforms) await build(platform, binaryName(platform), bundle)
} finally {
  if (isAside) fs.rmSync(bundle, {force: true, recursive: true})
}
