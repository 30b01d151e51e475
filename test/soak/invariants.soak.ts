import {expect} from 'chai'
import * as fc from 'fast-check'
import {loadSchema} from '../../src/schema/schema.js'
import {live, operations} from '../helpers/proxmox/random-operations.js'
import {SEED, soakRounds} from '../helpers/rounds/soak.js'

describe(`random histories (SOAK_SEED=${SEED})`, () => {
  for (const version of ['8.4', '9.2'] as const) {
    it(`random histories leave a Proxmox VE ${version} cluster consistent`, async () => {
      const schema = loadSchema(version)
      await fc.assert(
        fc.asyncProperty(operations, async (history) => {
          expect(await live(schema, history)).to.deep.equal([])
        }),
        {numRuns: soakRounds(500), seed: SEED},
      )
    })
  }
})
