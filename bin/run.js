#!/usr/bin/env node
require('./check-node.js')
const path = require('node:path')
const {cacheCode, cacheFolder} = loadBuild()

process.env.OCLIF_DISABLE_ENGINE_WARNING = '1'
// oclif switches JSON output on when it finds one of these set to "json"; here only a flag does.
for (const name of ['CONTENT_TYPE', 'HOMELAB_CONTENT_TYPE']) delete process.env[name]
// Windows would otherwise prefer an ssh.exe in the current folder, which may be somebody else's project.
if (process.platform === 'win32') process.env.NoDefaultCurrentDirectoryInExePath = '1'
try {
  require('node:os').homedir()
} catch {
  // There is no HOME and no passwd entry. Docker uses / for such a user; in /tmp, others could plant a config file.
  process.env.HOME = '/'
}
cacheCode()

const argv = process.argv.slice(2)
// The shell asks this at every press of Tab.
if (argv[0] === '__complete') {
  require('../dist/cli/completion/complete.cjs').complete(argv.slice(1), path.dirname(__dirname), cacheFolder('names'))
} else {
  void require('../dist/cli/main.cjs').main(path.dirname(__dirname), argv)
}

/** npm reports success even if its settings made it skip the `prepare` script, which builds dist. */
function loadBuild() {
  try {
    return require('../dist/cli/process/code-cache.cjs')
  } catch (error) {
    if (error.code !== 'MODULE_NOT_FOUND') throw error

    console.error('error: homelab is not built, probably because npm skipped its "prepare" script')
    console.error('hint: install it again with --ignore-scripts=false. In a clone, run: npm run build')
    process.exit(1)
  }
}
