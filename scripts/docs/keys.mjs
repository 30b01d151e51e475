/** Renders the keys of a JSON Schema: one table per map, with links to the tables of nested maps. */

import {stringify} from 'yaml'
import {anchor, code, prose, table} from './markdown.mjs'

/** A default that is not a fixed value is the last sentence of the description (see `described`). */
const DEFAULT_SENTENCE = / Default: (.+)\.$/

const alternatives = (node) => node.anyOf ?? node.oneOf

function typeName(node, plural = '') {
  if (node.title !== undefined) return node.title + (node.title.endsWith('s') ? '' : plural)
  if (node.const !== undefined) return code(node.const)
  if (node.enum !== undefined) return node.enum.includes(true) ? 'boolean' : node.enum.map(code).join(', ')
  if (alternatives(node) !== undefined) {
    const names = alternatives(node)
      .filter(({type}) => type !== 'null')
      .map((option) => typeName(option, plural))
    return [...new Set(names)].join(' or ')
  }

  if (node.type === 'array') return `list of ${typeName(node.items, 's')}`

  const [type] = [node.type].flat()
  return (type === 'object' ? 'map' : type) + plural
}

/** Finds the map, or the variants of a map, inside lists and named entries. Returns undefined for a plain value. */
function nestedMap(node, path) {
  if (Object.keys(node.properties ?? {}).length > 0) return {path, variants: [node]}
  if (node.type === 'array') return nestedMap(node.items, `${path}[]`)
  if (typeof node.additionalProperties === 'object') return nestedMap(node.additionalProperties, `${path}.<name>`)

  const found = (alternatives(node) ?? []).flatMap((option) => nestedMap(option, path) ?? [])
  return found.length === 0 ? undefined : {path: found[0].path, variants: found.flatMap(({variants}) => variants)}
}

function defaultOf(node) {
  if (node.default === undefined) return prose(DEFAULT_SENTENCE.exec(node.description)?.[1] ?? '')
  return code(stringify(node.default, {collectionStyle: 'flow', flowCollectionPadding: false, lineWidth: 0}).trim())
}

/**
 * Returns a table of keys.
 * @param linkOf returns the anchor of the table for a nested map, or undefined
 */
export function keyTable({properties, required = []}, linkOf = () => undefined) {
  const rows = Object.entries(properties).map(([key, node]) => {
    if (node.description === undefined) {
      throw new Error(`The key "${key}" has no description. Wrap its schema in described().`)
    }

    const link = linkOf(key, node)
    return [
      link === undefined ? code(key) : `[${code(key)}](${link})`,
      typeName(node),
      required.includes(key) ? '**required**' : defaultOf(node),
      prose(node.description.replace(DEFAULT_SENTENCE, '')),
    ]
  })
  return table(['Key', 'Type', 'Default', 'Description'], rows)
}

/** Returns the part of a map's schema that has only some keys. */
export function pickKeys({properties, required}, isWanted) {
  return {properties: Object.fromEntries(Object.entries(properties).filter(([key]) => isWanted(key))), required}
}

/**
 * Returns the blocks for all keys of a schema. A map that occurs several times is described once.
 * @param title heading of the top-level keys
 * @param customSections functions that replace the table of a map, by its path. Each gets the variants of the map, and `keyTable` with links.
 */
export function keySections(schema, title, customSections = {}) {
  const anchors = new Map()

  function section(heading, {description, path, variants}) {
    const children = []
    const linkOf = (key, node) => {
      const nested = nestedMap(node, path === '' ? key : `${path}.${key}`)
      if (nested === undefined) return undefined

      const identity = JSON.stringify(nested.variants.map(({properties}) => properties))
      if (!anchors.has(identity)) {
        anchors.set(identity, anchor(nested.path))
        children.push({...nested, description: node.description.replace(DEFAULT_SENTENCE, '')})
      }

      return anchors.get(identity)
    }

    const linkedTable = (map) => keyTable(map, linkOf)
    const body = customSections[path]?.(variants, linkedTable) ?? variants.map(linkedTable)
    const introduction = description === undefined ? [] : [prose(description)]
    return [`## ${heading}`, ...introduction, ...body, ...children.flatMap((child) => section(code(child.path), child))]
  }

  // `global` in the autopilot config file repeats the top-level keys.
  const {properties} = pickKeys(schema, (key) => key !== 'global')
  anchors.set(JSON.stringify([properties]), anchor(title))
  return section(title, {path: '', variants: [schema]})
}
