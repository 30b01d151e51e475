/**
 * Lets `require` load the TypeScript sources. All that have changed are compiled together, and kept by their content. Loaders that work
 * with `import` answer from a thread of their own each time, and take three times as long.
 */
const {createHash} = require('node:crypto')
const fs = require('node:fs')
const Module = require('node:module')
const os = require('node:os')
const path = require('node:path')
const {pathToFileURL} = require('node:url')
// Otherwise esbuild stays in memory, with all it has compiled.
process.env.ESBUILD_WORKER_THREADS = '0'
// Without a cache, all sources together are larger than its usual limit of 16 MiB.
process.env.ESBUILD_MAX_BUFFER = String(2 ** 28)
const esbuild = require('esbuild')
const packageType = require(require.resolve('get-package-type', {paths: [require.resolve('@oclif/core')]}))
const {patches} = require('../../scripts/build/bundle-diet.mjs')
const {SCRIPT_EXTENSIONS} = require('../../scripts/build/script-files.cjs')
// Loaded here because every suite uses this file.
require('./locale.cjs')

const ROOT = path.join(__dirname, '../..')
const CACHE = path.join(ROOT, 'node_modules/.cache/homelab-sources')
const SOURCE = /\.tsx?$/
const OPTIONS = {
  format: 'cjs',
  platform: 'node',
  target: 'node26',
  jsx: 'automatic',
  jsxImportSource: 'hono/jsx',
  sourcemap: 'inline',
  sourcesContent: false,
  supported: {'dynamic-import': false},
  define: {'import.meta.url': '__url'},
  logLevel: 'silent',
}

/** Path in the cache. It follows from the content, so that copies of the project can share a cache. */
function keptAt(file, text) {
  const key = createHash('sha256').update(JSON.stringify([esbuild.version, OPTIONS, path.basename(file), text]))
  return path.join(CACHE, `${key.digest('hex')}.js`)
}

function keep(file, code) {
  try {
    fs.mkdirSync(CACHE, {recursive: true})
    fs.writeFileSync(`${file}.${process.pid}`, code)
    fs.renameSync(`${file}.${process.pid}`, file)
  } catch {
    // Without the permission to write there, each process compiles for itself.
  }
}

/** Compiles all sources that are not in the cache; returns the code by its path there. */
function compileAll() {
  const missing = ['src', 'test']
    .flatMap((folder) =>
      fs.readdirSync(path.join(ROOT, folder), {recursive: true}).map((name) => path.join(folder, name)),
    )
    .filter((name) => SOURCE.test(name))
    .map((name) => ({name, kept: keptAt(name, fs.readFileSync(path.join(ROOT, name), 'utf8'))}))
    .filter(({kept}) => !fs.existsSync(kept))
  const entryPoints = missing.map(({name}) => name)
  const built = esbuild.buildSync({
    ...OPTIONS,
    absWorkingDir: ROOT,
    entryPoints,
    outbase: '.',
    outdir: '.',
    write: false,
  })
  // Since package.json says `module`, esbuild takes the whole module as the default export of what `require` returns.
  const plain = (text) => text.replaceAll(/(__toESM\(require\("[^"]+"\)), 1\)/g, '$1)')
  const codes = new Map(built.outputFiles.map(({path: file, text}) => [path.relative(ROOT, file), plain(text)]))
  return new Map(missing.map(({kept, name}) => [kept, codes.get(name.replace(SOURCE, '.js'))]))
}

const compiled = new Map()
let isPrepared = false

function prepare() {
  isPrepared = true
  try {
    for (const [at, code] of compileAll()) {
      compiled.set(at, code)
      keep(at, code)
    }
  } catch {
    // A mistake in one file must not stop the tests of others.
  }
}

// The workers of a parallel run find everything in the cache, instead of each compiling it.
if (process.env.MOCHA_WORKER_ID === undefined) prepare()

function codeOf(file) {
  const text = fs.readFileSync(file, 'utf8')
  const kept = keptAt(file, text)
  if (fs.existsSync(kept)) return fs.readFileSync(kept, 'utf8')
  if (!isPrepared) prepare()

  const loader = path.extname(file).slice(1)
  return compiled.get(kept) ?? esbuild.transformSync(text, {...OPTIONS, loader, sourcefile: path.basename(file)}).code
}

const resolve = Module._resolveFilename
Module._resolveFilename = function (request, parent, ...rest) {
  if (/^\.{0,2}\/.*\.js$/.test(request) && SOURCE.test(parent?.filename ?? '')) {
    const name = path.resolve(path.dirname(parent.filename), request).slice(0, -'.js'.length)
    const source = [`${name}.ts`, `${name}.tsx`].find((file) => fs.existsSync(file))
    if (source !== undefined) return source
  }

  return resolve.call(this, request, parent, ...rest)
}

for (const extension of ['.ts', '.tsx']) {
  Module._extensions[extension] = (module, file) =>
    module._compile(`const __url = ${JSON.stringify(pathToFileURL(file).href)};${codeOf(file)}`, file)
}

for (const extension of SCRIPT_EXTENSIONS) {
  Module._extensions[extension] = (module, file) => {
    module.exports = fs.readFileSync(file, 'utf8')
  }
}

const load = Module._extensions['.js']
Module._extensions['.js'] = (module, file) => {
  const patch = patches.find((candidate) => candidate.file.test(file))
  if (patch === undefined) return load(module, file)

  const text = fs.readFileSync(file, 'utf8')
  module._compile(
    patch.texts.reduce((all, [from, to]) => all.replaceAll(from, to), text),
    file,
  )
}

// Otherwise oclif would import commands, as package.json says `module`.
const typeOf = packageType.sync
packageType.sync = (file) => (SOURCE.test(file) ? 'commonjs' : typeOf(file))
process.setSourceMapsEnabled(true)

// oclif would lay out help for the terminal that runs the tests.
process.env.OCLIF_COLUMNS = '80'

// On macOS, the temporary folder is behind a link. Tests compare its paths with those that the program has resolved.
process.env.TMPDIR = fs.realpathSync(os.tmpdir())
