import fs from 'node:fs'
import {expect} from 'chai'
import {AUDIT_CODES} from '../../src/domain/audit/codes.js'

it('the reference page of the backup audit has one row for each code', () => {
  const page = fs.readFileSync('docs/reference/audit-codes.md', 'utf8')
  const documented = [...page.matchAll(/^\| `([a-z-]+)` +\| (?:problem|warning) /gm)].map(([, code]) => code)
  expect(documented).to.deep.equal(AUDIT_CODES)
})
