/** Records the CPU time of each test file for the reporter. In a parallel run, root hooks run once per file. */
const fs = require('node:fs')

const STAT = '/proc/self/stat'
const TICKS_PER_SECOND = 100

// Tests stub these functions.
const {appendFileSync, existsSync, readFileSync} = fs

/** CPU seconds of this process. On Linux, it includes the child processes that have ended (see proc_pid_stat(5)). */
function cpuSeconds() {
  const {system, user} = process.cpuUsage()
  const own = (system + user) / 1e6
  if (!existsSync(STAT)) return own

  const fields = readFileSync(STAT, 'utf8').split(') ').at(-1).split(' ')
  const [childUser, childSystem] = fields.slice(13, 15).map(Number)
  return own + (childUser + childSystem) / TICKS_PER_SECOND
}

const log = process.env.CPU_TIME_LOG
let atStart = 0

exports.mochaHooks = {
  beforeAll() {
    atStart = cpuSeconds()
  },
  afterAll() {
    const {suites, tests} = this.test.parent
    const file = (suites[0] ?? tests[0])?.file
    if (log && file) appendFileSync(log, `${JSON.stringify({file, seconds: cpuSeconds() - atStart})}\n`)
  },
}
