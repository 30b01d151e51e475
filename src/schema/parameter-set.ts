import {dictionary, type Dictionary} from '../domain/dictionary.js'
import {splitList, type Value} from '../domain/resource/settings.js'
import {normalBoolean, splitPropertyString} from '../domain/text/property-string.js'
import type {PropertySchema, Schema} from './schema.js'

/** List formats whose order is irrelevant. The server returns some of them in a different order each time. */
const UNORDERED = /^pve-(storage-content|node|groupid|priv|vmid|ha-resource-id|ha-node|ha-group-node|day-of-week)-list$/

/** Property strings whose format only exists as code, with their default keys. */
const CODED_FORMATS = dictionary<Dictionary<PropertySchema>>({'pve-startup-order': {order: {default_key: 1}}})

/** The parameters of one or more API methods, and the meaning of their values. */
export class ParameterSet {
  private readonly properties: Dictionary<PropertySchema>

  /**
   * Collects the parameters of several API methods.
   * @param methods e.g. `PUT /storage/{storage}`. Methods that the release lacks are skipped
   */
  constructor(
    private readonly schema: Schema,
    methods: readonly string[],
  ) {
    const found = methods
      .map((text) => {
        const [method = '', path = ''] = text.split(' ')
        return (schema.find(method, path) ?? schema.match(method, path)?.method)?.parameters
      })
      .filter((parameters) => parameters !== undefined)
    this.properties = dictionary(Object.assign({}, ...found.map(propertiesOf)) as Dictionary<PropertySchema>)
  }

  /** Describes a parameter. `net3` is found under `net[n]`. */
  get(key: string): PropertySchema | undefined {
    return this.properties[key] ?? this.properties[key.replace(/\d+$/, '[n]')]
  }

  /** Numbered parameters are named like `net[n]`. */
  names(): string[] {
    return Object.keys(this.properties)
  }

  required(): string[] {
    return Object.keys(this.properties).filter((key) => this.properties[key]?.optional !== 1)
  }

  /** Sorts a list whose order means nothing, so that exports have stable bytes. Other values are returned unchanged. */
  stable(key: string, value: Value): Value {
    const format = this.get(key)?.format
    // The server keeps lists of VMIDs as they were written.
    const isShuffled = typeof format === 'string' && UNORDERED.test(format) && format !== 'pve-vmid-list'
    return isShuffled ? sorted(splitList(value)).join(',') : value
  }

  /**
   * Returns a text that is the same for all spellings of a value: `ssd=on` and `ssd=1`, or `1` and `enabled=1`.
   * @param value undefined stands for the documented default
   */
  canonical(key: string, value: Value | undefined): string {
    const property = this.get(key) ?? {}
    return this.#canonical(property, value ?? defaultOf(property))
  }

  #canonical(property: PropertySchema, value: Value): string {
    if (typeof value !== 'string' || property.type === 'array') {
      const items = [value].flat().filter((item) => item !== '')
      return items.map((item) => this.#canonical(property.items ?? {}, item)).join('\n')
    }

    const {format, type} = property
    const text = value.trim()
    if (text === '') return ''
    if (type === 'boolean') return normalBoolean(text)
    if (type === 'integer' || type === 'number') return Number.isNaN(Number(text)) ? text : String(Number(text))
    if (typeof format !== 'string') return format === undefined ? text : this.propertyString(format, text)
    if (format === 'mac-addr') return text.toUpperCase()
    if (format.endsWith('-list')) return (UNORDERED.test(format) ? sorted(splitList(text)) : splitList(text)).join(',')

    const parts = dictionary(this.schema.formats)[format] ?? CODED_FORMATS[format]
    return parts === undefined ? text : this.propertyString(parts, text)
  }

  private propertyString(format: Dictionary<PropertySchema>, text: string): string {
    const parts = dictionary(format)
    const defaultKey = Object.keys(parts).find((key) => parts[key]?.default_key === 1) ?? ''
    const values = new Map<string, string>()
    for (const {key = defaultKey, value} of splitPropertyString(text)) {
      const {alias = key, keyAlias} = parts[key] ?? {}
      if (keyAlias !== undefined) values.set(keyAlias, key)

      values.set(alias, value)
    }

    const named: string[] = []
    for (const [key, value] of values) {
      const part = parts[key] ?? {}
      const canonical = this.#canonical(part, value)
      if (canonical !== this.#canonical(part, defaultOf(part))) named.push(`${key}=${canonical}`)
    }

    return named.sort().join(',')
  }
}

/** Some methods have different parameters for each type of entry. */
function propertiesOf({allOf = [], oneOf = [], properties}: PropertySchema): Dictionary<PropertySchema> {
  const optional = oneOf.flatMap((variant) => Object.entries(propertiesOf(variant)))
  const variants = Object.fromEntries(optional.map(([key, property]) => [key, {...property, optional: 1}]))
  return Object.assign({}, variants, ...allOf.map(propertiesOf), properties) as Dictionary<PropertySchema>
}

/**
 * Returns the default of a parameter. A default that contains a space is prose for the manual, such as `1
 * (autogenerated)`, and is ignored.
 */
function defaultOf(property: PropertySchema): string {
  const text = String(property.default ?? '')
  return text.includes(' ') ? '' : text
}

function sorted(items: readonly string[]): string[] {
  return [...new Set(items)].sort((a, b) => Number(a) - Number(b) || (a < b ? -1 : 1))
}
