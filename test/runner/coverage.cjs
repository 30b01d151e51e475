/** Mocha hooks for `npm run coverage`. Node writes the counts of a process when it exits. */

// Mocha gives a worker one second to exit before it sends SIGTERM, and writing takes longer.
if (process.env.NODE_V8_COVERAGE) process.on('exit', () => process.on('SIGTERM', () => {}))

exports.mochaHooks = {
  beforeAll() {
    // Child processes run the bundle, which is not measured. Each would write megabytes of counts.
    delete process.env.NODE_V8_COVERAGE
  },
}
