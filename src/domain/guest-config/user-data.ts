import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {REDACTED} from '../text/redact.js'
import {Secret} from '../text/secret.js'
import {isRecord} from '../unknown-value.js'
import {
  CLOUD_CONFIG_HEADER,
  isPlainYaml,
  JINJA_HEADER,
  MIME_HEADER,
  messageParts,
  readSettings,
  type Settings,
} from './user-data-settings.js'
import {lineOfStrayTab} from './user-data-tabs.js'

/** The file of `--user-data`. */
export interface UserData {
  /**
   * Its MIME subtype for cloud-init, which detects the type of `plain` by the first line. `mime` is a whole message, and
   * `other` is a format that is passed on unchanged.
   */
  readonly format: 'cloud-config' | 'jinja2' | 'mime' | 'other' | 'plain' | 'x-shellscript'
  readonly content: Secret
  /** The content, with MIME parts decoded. */
  readonly text: Secret
  /** Its cloud-config keys. A function keeps their secrets out of logs and JSON. */
  readonly settings: () => Settings
  /** The account that gets the VM's SSH keys and becomes its `ciuser`; undefined to keep that of the template. */
  readonly loginUser?: string | undefined
}

/** A misplaced header or a common key, which reveal a file that was meant as a cloud-config. */
const CLOUD_CONFIG_KEY =
  /^(?:#\s*cloud.config\s*$|(?:apt|bootcmd|package\w+|password|runcmd|ssh_\w+|timezone|users?|write_files):)/m

/**
 * Detects the format by the first line, as cloud-init does. Fails with `usage` for a file that cloud-init would skip
 * without an error: one that is empty, has invalid YAML or lacks its header. Failures never quote the file.
 * @param source the path of the file, or `stdin`
 */
export async function parseUserData(text: string, source: string): Promise<Result<UserData, Failure>> {
  const detected = await detectFormat(text, source)
  return detected.asyncMap(async (format) => {
    const content = format === 'other' ? text : text.trimStart()
    const parts = messageParts(content)
    const settings = await readSettings(parts)
    const decoded = parts.map((part) => part.text).join('\n')
    return {format, content: new Secret(content), text: new Secret(decoded), settings: () => settings}
  })
}

/** Like `parseUserData`, for a container. Fails with `usage` for anything but a script. */
export async function parseUserScript(text: string, source: string): Promise<Result<UserData, Failure>> {
  if (text.trimStart().startsWith('#!')) return parseUserData(text, source)
  return fail('usage', `--user-data: ${source} ${text.trim() === '' ? 'is empty' : 'is not a script'}`, {
    hint: 'Use a script with a first line such as #!/bin/sh. Containers have no cloud-init, so cloud-config files work only for VMs',
    details: {field: 'user-data'},
  })
}

async function detectFormat(text: string, source: string): Promise<Result<UserData['format'], Failure>> {
  const invalid = (problem: string, hint: string) =>
    fail('usage', `--user-data: ${source} ${problem}`, {hint, details: {field: 'user-data'}})
  const trimmed = text.trimStart()
  if (trimmed === '') return invalid('is empty', 'Use a cloud-config file or a script')
  if (trimmed.startsWith('#!')) return ok('x-shellscript')

  const tab = await strayTabPlace(text)
  if (tab !== undefined) {
    return invalid(
      `has a tab in ${tab}, so cloud-init would ignore it`,
      'Replace the tab with spaces, or put the value in quotes',
    )
  }

  if (JINJA_HEADER.test(trimmed)) return ok('jinja2')
  if (MIME_HEADER.test(trimmed)) return ok('mime')
  if (/^#(?:include|cloud-boothook|cloud-config-archive)/i.test(trimmed)) return ok('plain')
  if (CLOUD_CONFIG_HEADER.test(trimmed)) {
    const problem = await yamlProblem(text)
    if (problem === undefined) return ok('cloud-config')
    return invalid(problem, 'Check the indentation and the quotes. The file must consist of keys, such as packages:')
  }

  if (CLOUD_CONFIG_KEY.test(text)) {
    return invalid('has no header, so cloud-init would ignore it', 'Make #cloud-config its first line')
  }

  if (source.endsWith('.sh')) {
    return invalid('has no header, so cloud-init would ignore it', 'Make #!/bin/sh its first line')
  }

  return ok('other')
}

/** Says where a file, or a part of a MIME message, has a tab that cloud-init rejects. */
async function strayTabPlace(text: string): Promise<string | undefined> {
  const content = text.trimStart()
  const skippedLines = text.slice(0, -content.length).split('\n').length - 1
  for (const [index, part] of messageParts(content).entries()) {
    const line = isPlainYaml(part) ? await lineOfStrayTab(part.text) : undefined
    if (line === undefined) continue
    return part.headers === '' ? `line ${skippedLines + line}` : `line ${line} of part ${index + 1}`
  }

  return undefined
}

async function yamlProblem(text: string): Promise<string | undefined> {
  const {isMap, parseDocument} = await import('yaml')
  // cloud-init uses PyYAML, which reads YAML 1.1, accepts repeated keys and rejects unknown tags.
  const document = parseDocument(text, {version: '1.1', uniqueKeys: false})
  const error = document.errors[0] ?? document.warnings.find(({code}) => code === 'TAG_RESOLVE_FAILED')
  if (error !== undefined) {
    const {line, col} = error.linePos?.[0] ?? {line: 1, col: 1}
    return `has invalid YAML in line ${line}, column ${col}`
  }

  try {
    document.toJS({maxAliasCount: -1, mapAsMap: true})
  } catch {
    return 'has invalid YAML: a value that starts with * needs quotes'
  }

  return document.contents === null || isMap(document.contents) ? undefined : 'is not a YAML mapping'
}

/** A run of characters that quoting and escaping leave intact, and that is long enough to be a secret. */
const WORD = /[^\s"'(),:;=[\\\]{}]{4,}/g
/** How cloud-init, APT and DNF report a package that they cannot install. */
const PACKAGE_ERROR = /package.update.upgrade.install|Failed to install|Unable to locate package|No match for argument/
/** A package name with an optional version. URLs do not match, because they can contain credentials. */
const PACKAGE = /^[\w+.-]+(?:=[\w*+.:~-]+)?$/

/** The names and versions in `packages`, whose items are names, `[name, version]` or `{apt: [...]}`. */
function packageWords(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => packageWords(item))
  if (isRecord(value)) return packageWords([value['apt'], value['snap']])
  return typeof value === 'string' && PACKAGE.test(value) ? value.split(/[:=]/) : []
}

/**
 * Masks the words of the user's file in text from the guest, because cloud-init quotes the commands and values that it
 * rejects. Comments and top-level keys stay readable: the keys are also the names of cloud-init's modules. Package
 * names stay readable only in errors about packages, because the same word may be a password elsewhere.
 */
export function redactUserData(text: string, userData: UserData | undefined): string {
  const values = userData?.text.reveal().replaceAll(/^(?:#.*|\w+:)/gm, '')
  // A shell splits an unquoted value at `&` and `|`, and reports the parts.
  const parts = values?.replaceAll(/[&|]/g, ' ').match(WORD) ?? []
  const words = [...new Set([...(values?.match(WORD) ?? []), ...parts])]
  // A shell can join a value with other text, as in `-p$PASSWORD`. Short words would match almost anything.
  const isFromFile = (shown: string) => words.some((word) => (word.length < 6 ? shown === word : shown.includes(word)))
  const packages = PACKAGE_ERROR.test(text) ? packageWords(userData?.settings()['packages']) : []
  return text.replaceAll(WORD, (shown) => (isFromFile(shown) && !packages.includes(shown) ? REDACTED : shown))
}
