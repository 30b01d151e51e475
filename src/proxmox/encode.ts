/** Booleans become 1 and 0, lists repeated keys; undefined and null are omitted. */
type ParamValue = string | number | boolean | bigint | readonly (string | number | boolean)[] | null | undefined
export type Params = Readonly<Record<string, ParamValue>>

/**
 * Encodes the segments of a path. The typed builder encodes only `/` (docs/proxmox/api.md, "Paths").
 * @returns undefined if a segment is `.`, `..` or empty, because a URL would remove it and lead to another path
 */
export function encodePath(path: string): string | undefined {
  const segments = path.replace(/^\//, '').split('/')
  const encoded: string[] = []
  for (const segment of segments) {
    const plain = segment.replaceAll(/%2f/gi, '/')
    if (plain === '' || plain === '.' || plain === '..') return undefined

    // A lone surrogate cannot be encoded, so replace it with U+FFFD, as URLs do.
    encoded.push(encodeURIComponent(plain.replaceAll(/\p{Surrogate}/gu, '\uFFFD')))
  }

  return `/${encoded.join('/')}`
}

/**
 * Encodes parameters as `application/x-www-form-urlencoded`, for queries and bodies (docs/proxmox/api.md,
 * "Parameters").
 * Pass a `*-list` parameter as a comma-separated string. Arrays are only for parameters of the type `array`.
 */
export function encodeForm(params: Params | undefined): string {
  if (!params) return ''

  const form = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) {
    if (value === undefined || value === null) continue
    if (Array.isArray(value)) {
      for (const item of value as readonly (string | number | boolean)[]) form.append(name, scalar(item))
    } else {
      form.append(name, scalar(value as string | number | boolean | bigint))
    }
  }

  return form.toString()
}

function scalar(value: string | number | boolean | bigint): string {
  if (typeof value === 'boolean') return value ? '1' : '0'
  return String(value)
}
