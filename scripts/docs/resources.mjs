/** The reference and the JSON Schema of resource files, from the formats of all kinds. */

import {createRequire} from 'node:module'
import {keySections} from './keys.mjs'
import {code, table} from './markdown.mjs'

const require = createRequire(import.meta.url)
const z = require('zod/mini')
const {FLAG, NUMERIC} = require('../../src/domain/resource/fields.ts')
const {schemaOf} = require('../../src/domain/resource/format.ts')
const {KINDS} = require('../../src/services/resource/stages.ts')

/** The parser reads every number as text, and accepts the YAML 1.1 words for true and false. */
function allowLooseValues({jsonSchema: node, zodSchema}) {
  if (zodSchema._zod.def.options === FLAG.schema._zod.def.options) {
    delete node.anyOf
    delete node.type
    node.enum = [true, false, 'yes', 'no', 'on', 'off', 1, 0]
  }

  const types = [node.type].flat()
  if (types.includes('string') && node.enum === undefined && node.const === undefined) {
    node.type = [...new Set([...types, 'number'])]
  }

  if (zodSchema._zod.def.checks?.[0] === NUMERIC.schema._zod.def.checks[0]) node.type = ['number', 'string']

  delete node.propertyNames
}

function kindSchema(kind) {
  const settings = {io: 'input', override: allowLooseValues, target: 'draft-7', unrepresentable: 'any'}
  const {$schema: _, ...schema} = z.toJSONSchema(schemaOf(kind), settings)
  return schema
}

export function resourcesJsonSchema() {
  const ref = (name) => ({$ref: `#/definitions/${name}`})
  const resource = {
    type: 'object',
    required: ['kind'],
    properties: {kind: {enum: KINDS.map(({kind}) => kind), description: 'Kind of the resource.'}},
    // Unlike anyOf, conditions make an editor report only the errors of the document's own kind.
    allOf: KINDS.map(({kind}) =>
      Object.fromEntries([
        ['if', {properties: {kind: {const: kind}}, required: ['kind']}],
        ['then', ref(kind)],
      ]),
    ),
  }
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Resources for homelab proxmox apply',
    anyOf: [ref('resource'), {type: 'array', items: ref('resource')}],
    definitions: {resource, ...Object.fromEntries(KINDS.map((kind) => [kind.kind, kindSchema(kind)]))},
  }
}

/** Small maps are explained by the description of their parent, and get no table of their own. */
function withoutSmallMaps(schema) {
  const isExplained = ([key, value]) =>
    key === 'properties' && Object.values(value).some(({description}) => !description)
  return JSON.parse(JSON.stringify(schema, (...entry) => (isExplained(entry) ? undefined : entry[1])))
}

/** Returns the blocks of the index and of one page per kind, by their paths below docs/reference/. */
export function resourcePages() {
  const index = [
    '# Resource file keys',
    'Resource files describe a cluster for `homelab proxmox diff` and `homelab proxmox apply`. See [Keep your cluster in Git](../../guides/cluster/cluster-in-git.md) for an introduction, and [Write resource files](../../reference/resource-kinds.md) for the rules of each kind. Editors can validate the files with [resources.schema.json](../../resources.schema.json).',
    '`apply` creates the kinds in this order, and deletes them in reverse.',
    table(
      ['Kind', 'Describes', 'Exported to'],
      KINDS.map(({folder, kind, noun}) => [`[${code(kind)}](${kind}.md)`, noun, code(`${folder}/`)]),
    ),
  ]
  const pages = KINDS.map((kind) => {
    const {properties, required} = kindSchema(kind)
    const {kind: _, ...keys} = properties
    const introduction =
      'A key that a file does not name is left alone, and `null` removes a setting. See [all kinds](README.md).'
    return [
      `resources/${kind.kind}.md`,
      [
        `# ${code(`kind: ${kind.kind}`)}`,
        introduction,
        ...keySections({properties: withoutSmallMaps(keys), required}, 'Keys'),
      ],
    ]
  })
  return {'resources/README.md': index, ...Object.fromEntries(pages)}
}
