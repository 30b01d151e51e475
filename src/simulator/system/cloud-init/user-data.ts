import {gunzipSync} from 'node:zlib'
import {parse} from 'yaml'
import {compact} from '../../../domain/compact.js'
import {isRecord} from '../../../domain/unknown-value.js'

/** The simulated instructions of cloud-init user data. */
export interface UserData {
  /** Contents have one character per byte. */
  readonly files: readonly {readonly path: string; readonly content: string; readonly append: boolean}[]
  readonly packages: readonly string[]
  /** In the order in which they run, with the names that cloud-init gives them. */
  readonly scripts: readonly {readonly name: string; readonly text: string}[]
  readonly bootHooks: readonly string[]
  /** True if `power_state` asks for a reboot. */
  readonly reboots: boolean
}

interface Part {
  readonly name: string
  readonly text: string
  readonly isBootHook?: boolean
}

/**
 * Reads a cloud-config file, a script, or a MIME message of them. Lists of several parts are joined, and Jinja expressions stay
 * as they are. Other formats and invalid YAML are ignored, as by cloud-init.
 */
export function parseUserData(data: string): UserData {
  const parts = partsOf(data).map((part) => ({...part, text: part.text.replace(/^## *template: *jinja\s*\n/, '')}))
  const configs = parts.filter(({text}) => text.startsWith('#cloud-config')).map(({text}) => configOf(text))
  const list = (key: string): unknown[] => configs.flatMap((config) => config[key] ?? [])
  const commands = list('runcmd').map((command) => (Array.isArray(command) ? command.join(' ') : String(command)))
  const scripts = parts.filter(({isBootHook, text}) => !isBootHook && text.startsWith('#!'))
  if (commands.length > 0) scripts.push({name: 'runcmd', text: commands.join('\n')})
  return {
    files: compact(list('write_files').map((entry) => fileOf(entry))),
    packages: list('packages').map((entry) => String(Array.isArray(entry) ? entry[0] : entry)),
    scripts: scripts.sort((a, b) => (a.name < b.name ? -1 : 1)),
    bootHooks: parts.filter(({isBootHook}) => isBootHook).map(({text}) => text),
    reboots: list('power_state').some((state) => isRecord(state) && state['mode'] === 'reboot'),
  }
}

function partsOf(data: string): Part[] {
  const {headers, body} = splitMessage(data)
  const boundary = /^content-type: *multipart\/mixed;\s*boundary="?([^"\r\n]+)/im.exec(headers)?.[1]
  if (boundary === undefined) return [{name: 'part-001', text: data}]

  const messages = body.split(`--${boundary}`).slice(1, -1)
  return messages.flatMap((message, index) => {
    const isNested = /^content-type: *multipart/im.test(splitMessage(message).headers)
    return isNested ? partsOf(message) : partOf(message, index + 1)
  })
}

function partOf(message: string, position: number): Part {
  const {headers, body} = splitMessage(message)
  const isBase64 = /^content-transfer-encoding: *base64/im.test(headers)
  return {
    name: /filename="([^"]+)"/.exec(headers)?.[1] ?? `part-${String(position).padStart(3, '0')}`,
    text: isBase64 ? Buffer.from(body, 'base64').toString() : body,
    isBootHook: /^content-type: *text\/cloud-boothook/im.test(headers),
  }
}

function splitMessage(entity: string): {headers: string; body: string} {
  const [, headers = '', body = ''] = /^(.*?)\r?\n\r?\n(.*)$/s.exec(entity) ?? []
  return {headers, body}
}

function configOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const config: unknown = parse(text, {version: '1.1', uniqueKeys: false, logLevel: 'error'})
    return isRecord(config) ? config : {}
  } catch {
    return {}
  }
}

function fileOf(entry: unknown): UserData['files'][number] | undefined {
  if (!isRecord(entry) || typeof entry['path'] !== 'string') return undefined

  const {append, content = '', encoding, path} = entry
  const textEncoding = /b(?:ase)?64/.test(String(encoding)) ? 'base64' : 'utf8'
  const bytes = content instanceof Uint8Array ? Buffer.from(content) : Buffer.from(String(content), textEncoding)
  try {
    const plain = String(encoding).startsWith('gz') ? gunzipSync(bytes) : bytes
    return {path, content: plain.toString('latin1'), append: append === true}
  } catch {
    return undefined
  }
}
