/** Mocha's own report, the most expensive files of a parallel run, and a last line that a script can read. */
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')
const {Spec} = require('mocha').reporters

const LISTED_FILES = Number(process.env.CPU_TIME_FILES ?? 10)

module.exports = class extends Spec {
  /** The workers append to this file (`cpu-time.cjs`). They start after the reporter, and inherit its variables. */
  #log

  constructor(runner, options) {
    super(runner, options)
    if (!options.parallel) return

    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-cpu-time-'))
    process.on('exit', () => fs.rmSync(folder, {force: true, recursive: true}))
    this.#log = path.join(folder, 'log')
    process.env.CPU_TIME_LOG = this.#log
  }

  epilogue() {
    if (this.#log !== undefined && fs.existsSync(this.#log)) this.#printCosts()

    super.epilogue()
    process.stdout.write(`${this.stats.passes} passed, ${this.stats.failures} failed\n`)
  }

  #printCosts() {
    const lines = fs.readFileSync(this.#log, 'utf8').trim().split('\n')
    const costs = lines.map((line) => JSON.parse(line)).sort((a, b) => b.seconds - a.seconds)
    const total = costs.reduce((sum, {seconds}) => sum + seconds, 0)
    process.stdout.write(`\n  ${costs.length} files used ${Math.round(total)} CPU seconds. The most expensive:\n`)
    for (const {file, seconds} of costs.slice(0, LISTED_FILES)) {
      process.stdout.write(`${seconds.toFixed(1).padStart(9)}  ${path.relative('.', file)}\n`)
    }
  }
}
