import {expect} from 'chai'
import {configKeys, configKind} from '../../src/domain/guest-config/keys.js'
import {PVE_VERSIONS} from '../../src/schema/release.js'
import {loadSchema, type PropertySchema} from '../../src/schema/schema.js'

/** Parameters of the call that are no options of a guest. */
const NOT_KEYS = new Set(['delete', 'digest', 'force', 'node', 'revert', 'skiplock', 'vmid'])

describe('config keys', () => {
  for (const type of ['qemu', 'lxc'] as const) {
    const declared = new Map<string, PropertySchema[]>()
    for (const version of PVE_VERSIONS) {
      const {parameters} = loadSchema(version).find('PUT', `/nodes/{node}/${type}/{vmid}/config`)!
      for (const [key, schema] of Object.entries(parameters.properties ?? {}))
        if (!NOT_KEYS.has(key)) declared.set(key, [...(declared.get(key) ?? []), schema])
    }

    it(`every ${type} config key is declared by some release`, () => {
      expect(configKeys(type)).to.deep.equal([...declared.keys()].sort())
    })

    it(`${type} config keys are parsed as the releases declare them`, () => {
      for (const [key, schemas] of declared) {
        const types = new Set(schemas.map((schema) => schema.type))
        const kind = types.has('boolean') ? 'boolean' : types.has('integer') || types.has('number') ? 'number' : 'text'
        expect(configKind(type, key.replace('[n]', '0')), key).to.equal(kind)
      }
    })
  }
})
