import {isRecord} from '../unknown-value.js'

/** Keys of a cloud-config, with their values. */
export type Settings = Readonly<Record<string, unknown>>

/** Stands for a value that only the guest can compute, such as one with a Jinja expression. */
export const COMPUTED_BY_GUEST = Symbol('unknown')

export const MIME_HEADER = /^(?:content-type|mime-version):/i
export const JINJA_HEADER = /^## template: *jinja.*\s*/i
export const CLOUD_CONFIG_HEADER = /^#cloud-config(?!-)/i

/** The settings of a part that cannot be read here. It may define any account. */
const UNREADABLE: Settings = {users: COMPUTED_BY_GUEST}

/** A decoded part of a MIME message, or a whole file of another format. */
interface Part {
  readonly headers: string
  readonly text: string
}

/** Splits a MIME message into its parts, including nested ones. Any other file is a single part without headers. */
export function messageParts(file: string): Part[] {
  return MIME_HEADER.test(file) ? mimeParts(file.replaceAll('\r\n', '\n')) : [{headers: '', text: file}]
}

function mimeParts(entity: string): Part[] {
  const [, headers = '', body = ''] = /^(.*?)\n\n(.*)$/s.exec(entity) ?? []
  const boundary = /\bboundary="?([^";\n]+)/i.exec(headers)?.[1]
  if (boundary !== undefined) {
    const [, ...sections] = `\n${body}`.split(`\n--${boundary}`)
    return sections.filter((section) => !section.startsWith('--')).flatMap((section) => mimeParts(section))
  }

  const isBase64 = /^content-transfer-encoding: *base64/im.test(headers)
  const text = isBase64 ? Buffer.from(body, 'base64').toString() : body
  return [{headers, text: text.trimStart()}]
}

/** True if cloud-init passes the text of a part to its YAML parser as it is. */
export function isPlainYaml({headers, text}: Part): boolean {
  if (JINJA_HEADER.test(text) || /quoted-printable/i.test(headers)) return false
  return /^#cloud-config(?!-jsonp)/i.test(text) || /text\/cloud-config(?!-jsonp)/i.test(headers)
}

/** The cloud-config that these parts give. As in cloud-init, a later part replaces the keys of an earlier one. */
export async function readSettings(parts: readonly Part[]): Promise<Settings> {
  const merged = new Map<string, unknown>()
  for (const part of parts) {
    const hasMergeRule = /^(?:x-)?merge[_-](?:how|type):/im.test(`${part.headers}\n${part.text}`)
    for (const [key, value] of Object.entries(await settingsOf(part))) {
      merged.set(key, hasMergeRule && merged.has(key) ? COMPUTED_BY_GUEST : value)
    }
  }

  return Object.fromEntries(merged)
}

async function settingsOf({headers, text}: Part): Promise<Settings> {
  const body = text.replace(JINJA_HEADER, '')
  const isScript = /^#(?:!|cloud-boothook)/.test(body) || /text\/(?:x-shellscript|cloud-boothook)/i.test(headers)
  const isConfig = CLOUD_CONFIG_HEADER.test(body) || /text\/cloud-config(?!-)/i.test(headers)
  if (!isConfig) return isScript ? {} : UNREADABLE
  if (/quoted-printable/i.test(headers)) return UNREADABLE
  return JINJA_HEADER.test(text) ? jinjaSettings(body) : yamlSettings(body)
}

/** Reads the keys that have no Jinja expression, and are outside of conditions and loops. The others are `COMPUTED_BY_GUEST`. */
async function jinjaSettings(template: string): Promise<Settings> {
  const lines: {key: string; line: string}[] = []
  const computed = new Map<string, typeof COMPUTED_BY_GUEST>()
  let key = ''
  let depth = 0
  for (const line of template.replaceAll(/\{#.*?#\}/gs, '').split('\n')) {
    const content = line.replaceAll(/\{%.*?%\}/g, '')
    key = /^["']?(\w[\w-]*)["']? *:/.exec(content)?.[1] ?? key
    if (content.trim() !== '' && (depth > 0 || /\{[{%]/.test(line))) computed.set(key, COMPUTED_BY_GUEST)

    depth += line.match(/\{%[-+]?\s*(?:if|for|macro)\b/g)?.length ?? 0
    depth -= line.match(/\{%[-+]?\s*end(?:if|for|macro)\b/g)?.length ?? 0
    lines.push({key, line: content})
  }

  const literalLines = lines.filter((entry) => !computed.has(entry.key)).map(({line}) => line)
  return {...(await yamlSettings(literalLines.join('\n'))), ...Object.fromEntries(computed)}
}

async function yamlSettings(text: string): Promise<Settings> {
  const {parseDocument, visit} = await import('yaml')
  const document = parseDocument(text, {version: '1.1', uniqueKeys: false, logLevel: 'error'})
  if (document.errors.length > 0) return UNREADABLE

  visit(document, {
    // Some values are written into the seed again, where `y`, `1e3` and dates must keep their spelling.
    Scalar(_key, scalar) {
      const {source = '', value} = scalar
      const isRespelled = typeof value === 'number' && String(value) !== source
      if (isRespelled || value instanceof Date || /^[ny]$/i.test(source)) scalar.value = source
    },
  })
  try {
    // This throws for an alias that is unresolved or circular.
    const settings: unknown = JSON.parse(JSON.stringify(document.toJS()))
    return isRecord(settings) ? settings : {}
  } catch {
    return UNREADABLE
  }
}

/** The items of a setting that may be a list, a single value or empty. */
export function itemsOf(value: unknown): unknown[] {
  if (value === undefined || value === null) return []
  return Array.isArray(value) ? [...value] : [value]
}
