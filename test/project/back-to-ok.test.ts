import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {FINDING_CODES} from '../../src/autopilot/core/state/catalog-records.js'
import {FAILURE_KINDS} from '../helpers/autopilot/back-to-ok.js'

it('every finding code and kind of failure has a scenario that leads back to ok', () => {
  const covered = fs
    .readdirSync('test', {recursive: true, encoding: 'utf8'})
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => [...fs.readFileSync(path.join('test', file), 'utf8').matchAll(/^ *backToOk\(\s*'([a-z -]+)'/gm)])
    .map(([, kind]) => kind)
  const missing = [...FINDING_CODES, ...FAILURE_KINDS].filter((kind) => !covered.includes(kind))
  expect(missing, 'add a scenario with backToOk from test/helpers/autopilot/back-to-ok.ts').to.deep.equal([])
})
