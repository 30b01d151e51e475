import {expect} from 'chai'
import {configKeys, configKind, isRequestParameter} from '../../src/domain/guest-config/keys.js'
import {PVE_VERSIONS} from '../../src/schema/release.js'
import {loadSchema, type PropertySchema} from '../../src/schema/schema.js'

describe('config keys', () => {
  for (const type of ['qemu', 'lxc'] as const) {
    const declared = new Map<string, PropertySchema[]>()
    for (const version of PVE_VERSIONS) {
      const {parameters} = loadSchema(version).find('PUT', `/nodes/{node}/${type}/{vmid}/config`)!
      for (const [key, schema] of Object.entries(parameters.properties ?? {})) {
        if (!isRequestParameter(key)) declared.set(key, [...(declared.get(key) ?? []), schema])
      }
    }

    it(`every ${type} config key is declared by some release`, () => {
      expect(configKeys(type)).to.deep.equal([...declared.keys()].sort())
    })

    it(`every other parameter that creates a ${type} guest is a known request parameter`, () => {
      const {parameters} = loadSchema(PVE_VERSIONS.at(-1)!).find('POST', `/nodes/{node}/${type}`)!
      const others = Object.keys(parameters.properties ?? {}).filter((key) => !declared.has(key))
      expect(others.filter((key) => !isRequestParameter(key))).to.deep.equal([])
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
