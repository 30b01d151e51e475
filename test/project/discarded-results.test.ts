import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'

const SCRIPT = 'scripts/lint/discarded-results.mjs'
const FIXTURE = 'test/fixtures/discarded-results.ts'

describe('discarded results', () => {
  it('fail the lint run, unless they have a reason', () => {
    const lines = fs.readFileSync(FIXTURE, 'utf8').split('\n')
    const marked = lines.flatMap((line, index) => (line.endsWith('// discarded') ? [`${FIXTURE}:${index + 1}`] : []))
    const {status, stderr} = spawnSync(process.execPath, [SCRIPT, FIXTURE], {encoding: 'utf8'})
    expect(stderr.match(/\S+:\d+/g)).to.deep.equal(marked)
    expect(status).to.equal(1)
    expect(JSON.parse(fs.readFileSync('package.json', 'utf8')).scripts.lint).to.include(`&& node ${SCRIPT} &&`)
  }).timeout(120_000)
})
