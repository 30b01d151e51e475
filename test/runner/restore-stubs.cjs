/** Mocha hooks that end every stub with its file. A worker runs many files, in an order that changes from run to run. */

exports.mochaHooks = {
  afterAll() {
    // Most files use no stubs, and need not pay for loading sinon.
    require.cache[require.resolve('sinon')]?.exports.restore()
  },
}
