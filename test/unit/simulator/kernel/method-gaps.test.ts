import {readFileSync} from 'node:fs'
import {expect} from 'chai'
import {isAtLeast, PVE_VERSIONS} from '../../../../src/schema/release.js'
import {loadSchema} from '../../../../src/schema/schema.js'
import {routes} from '../../../../src/simulator/api/routes.js'
import {methodGaps} from '../../../../src/simulator/kernel/method-gaps.js'

describe('the methods of the API', () => {
  const schemas = PVE_VERSIONS.filter((version) => isAtLeast(version, '8.4')).map(loadSchema)

  it('every API method is simulated or documented as a gap (node --import ./scripts/sources.mjs scripts/docs/simulator-gaps.mjs)', () => {
    const text = readFileSync(new URL('../../../../docs/reference/simulator.md', import.meta.url), 'utf8')
    const [, documented] = /<!-- gaps -->\n([\s\S]*?)<!-- \/gaps -->/.exec(text) ?? []
    expect(documented?.trim()).to.equal(methodGaps(routes, schemas).trim())
  })

  it('the simulator has no handler for an unknown API method', () => {
    const known = new Set(schemas.flatMap((schema) => [...schema.methods()].map((m) => `${m.method} ${m.template}`)))
    expect(Object.keys(routes).filter((key) => !known.has(key))).to.deep.equal([])
  })
})
