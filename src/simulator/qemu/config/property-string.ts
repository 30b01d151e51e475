/** A property string of Proxmox VE. It is written with `file` first, and then with the other keys in alphabetical order. */
interface PropertyString {
  /** The first value, if it is written without a key. */
  head?: string
  readonly properties: Map<string, string>
}

/** Parses `HEAD,key=value,…`. The first value can also be written with its key (`file=…`); for a NIC, the key is its model (`virtio=MAC`). */
export function parseProperties(text: string, headKeys: readonly string[]): PropertyString {
  const result: PropertyString = {properties: new Map()}
  for (const part of text.split(',')) {
    if (part === '') continue

    const at = part.indexOf('=')
    const key = at === -1 ? undefined : part.slice(0, at)
    if (key === undefined && result.head === undefined) result.head = part
    else if (key !== undefined && headKeys.includes(key)) result.head = part.slice(at + 1)
    else if (key !== undefined) result.properties.set(key, part.slice(at + 1))
  }

  return result
}

export function printProperties({head, properties}: PropertyString): string {
  const rest = [...properties].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => `${key}=${value}`)
  return [...(head === undefined ? [] : [head]), ...rest].join(',')
}
