import {spawnSync} from 'node:child_process'
import {expect} from 'chai'

/** Runs the check that precedes the program and its build, as if Node.js had another version. */
function checkOn(version: string) {
  const script = `Object.defineProperty(process.versions, 'node', {value: '${version}'}); require('./bin/check-node.js')`
  return spawnSync(process.execPath, ['--eval', script], {encoding: 'utf8'})
}

describe('the version of Node.js', () => {
  it('is refused if it is too old, with the version to install', () => {
    const {status, stderr} = checkOn('25.9.0')
    expect(status).to.equal(1)
    expect(stderr).to.match(
      /^error: homelab needs Node\.js 26 or later, but .* is version 25\.9\.0\nhint: .*nodejs\.org/,
    )
  })

  it('is accepted from the oldest supported one on', () => {
    expect(['26.0.0', '100.0.0'].map((version) => checkOn(version).status)).to.deep.equal([0, 0])
  })
})
