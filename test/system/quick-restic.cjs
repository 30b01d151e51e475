/**
 * Gives the local repositories of system tests a key that takes no time to check. Only the `restic init` of a new folder is
 * replaced. Remote repositories and the tests of the standalone binary use the real one.
 */
const {execSync} = require('node:child_process')
const fs = require('node:fs')
const path = require('node:path')

const FOLDER = path.join(__dirname, '../../node_modules/.cache/quick-restic')

/** Collecting garbage costs restic a third of its CPU time in a tiny repository. */
const LAZY_GC = 'GOGC=off GOMEMLIMIT=256MiB'

/** Writes the wrapper, and returns a PATH that finds it first. */
exports.searchPath = () => {
  const restic = execSync('command -v restic', {encoding: 'utf8'}).trim()
  const script = `#!/bin/sh
[ "$1" = init ] && '${process.execPath}' '${__filename}' 2>/dev/null && exit
${LAZY_GC} exec '${restic}' "$@"
`
  fs.mkdirSync(FOLDER, {recursive: true})
  fs.writeFileSync(path.join(FOLDER, 'restic'), script, {mode: 0o755})
  return `${FOLDER}:${process.env.PATH}`
}

if (require.main === module) {
  const {RESTIC_PASSWORD: password, RESTIC_REPOSITORY: repository = ''} = process.env
  if (!password || !path.isAbsolute(repository) || fs.existsSync(path.join(repository, 'config'))) process.exit(1)

  // Workers take the sources from the cache without checking all of them first.
  process.env.MOCHA_WORKER_ID = '0'
  require('../runner/load-sources.cjs')
  require('../helpers/backup/quick-key.ts').initQuickRepository(repository, password)
}
