import {expect} from 'chai'
import * as access from '../../src/domain/entry/access.js'
import * as cluster from '../../src/domain/entry/cluster.js'
import type {EntryKind} from '../../src/domain/entry/kind.js'
import * as network from '../../src/domain/entry/network.js'
import {loadSchema, type MethodSchema, type PropertySchema} from '../../src/schema/schema.js'

const kinds = Object.entries({...access, ...cluster, ...network}) as [string, EntryKind][]
const schemas = [loadSchema('8.4'), loadSchema('9.2'), loadSchema('9.3')]

/** The API base path of the firewall entries for each kind of owner. */
const BASES = {
  firewall: ['/cluster/firewall', '/nodes/{node}/firewall', '/nodes/{node}/qemu/{vmid}/firewall'],
  'firewall-rules': ['/cluster/firewall/rules', '/cluster/firewall/groups/{group}'],
  node: [''],
} as const

/** The methods that create and change a kind, of every type, owner and release. */
function methodsOf({
  entryPath,
  fields,
  id,
  isNamedByPath,
  isNumbered,
  isSingle,
  owner,
  path,
}: EntryKind): MethodSchema[] {
  const own = typeof entryPath === 'function' ? entryPath('x') : (entryPath ?? (isSingle ? path : `${path}/{${id}}`))
  const types = path.includes('{type}') ? (fields['type']?.choices ?? []) : ['']
  return (owner === undefined ? [''] : BASES[owner]).flatMap((base) =>
    types.flatMap((type) =>
      schemas.flatMap((schema) =>
        [
          ...(isSingle ? [] : [schema.find('POST', (base + (isNamedByPath ? own : path)).replace('{type}', type))]),
          schema.find('PUT', (base + (isNumbered ? `${path}/{pos}` : own)).replace('{type}', type)),
        ].filter((method) => method !== undefined),
      ),
    ),
  )
}

const propertiesOf = ({parameters}: MethodSchema): Readonly<Record<string, PropertySchema>> =>
  Object.assign(
    {},
    parameters.properties,
    ...(parameters.allOf ?? []).flatMap((subschema) => [subschema.properties ?? {}]),
  )

/** Descriptions in our own words have to agree with those of the API. */
describe('entries of the configuration', () => {
  for (const [name, kind] of kinds) {
    it(`${name} has only fields and choices that the API has`, () => {
      const methods = methodsOf(kind)
      expect(methods).not.to.deep.equal([])
      const wrong = Object.entries(kind.fields)
        .filter(([, {flag}]) => flag !== undefined)
        .flatMap(([field, {api, choices = []}]) => {
          // The type of a path is no parameter.
          if (api === 'type' && kind.path.includes('{type}')) return []

          const described = methods.flatMap((method) => propertiesOf(method)[api] ?? [])
          if (described.length === 0) return [field]

          const values = new Set(described.flatMap((property) => property.enum ?? choices))
          return choices.filter((choice) => !values.has(choice)).map((choice) => `${field}=${choice}`)
        })
      expect(wrong).to.deep.equal([])
    })
  }
})
