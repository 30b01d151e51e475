/** Mocha hooks that write down which sources each test ran, for `scripts/mutate/mutate.mjs`. */
import {appendFileSync} from 'node:fs'
import {Session} from 'node:inspector'

const session = new Session()
session.connect()
session.post('Profiler.enable')
session.post('Profiler.startPreciseCoverage', {callCount: true, detailed: false})

/** Returns the source files in which a function has run since the previous call. */
function reached() {
  let scripts = []
  session.post('Profiler.takePreciseCoverage', (error, {result}) => (scripts = result))
  return scripts
    .filter(({functions}) => functions.some(({ranges: [whole]}) => whole.startOffset > 0 && whole.count > 0))
    .flatMap(({url}) => /\/(src\/[^?]+\.ts)/.exec(url)?.[1] ?? [])
}

export const mochaHooks = {
  afterEach() {
    const {file, duration, state} = this.currentTest
    const row = {file, title: this.currentTest.fullTitle(), duration, passed: state === 'passed', sources: reached()}
    appendFileSync(process.env.REACHED_FILES, `${JSON.stringify(row)}\n`)
  },
}
