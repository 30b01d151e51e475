import fs from 'node:fs'
import {Result} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {Programs} from './program.js'

type Variables = Readonly<Record<string, string>>

/**
 * The cloud provider variables that each rclone backend reads with its `env_auth` option
 * (https://rclone.org/s3/#authentication).
 */
const PROVIDERS = dictionary<RegExp>({
  azureblob: /^AZURE_/,
  azurefiles: /^AZURE_/,
  drive: /^GOOGLE_/,
  gcs: /^GOOGLE_/,
  s3: /^AWS_/,
  swift: /^(?:OS|ST)_/,
})
/** Maps rclone backend types to the short names used in their flags and environment variables, such as `gcs`. */
const SHORT_NAMES = dictionary<string>({
  'google cloud storage': 'gcs',
  'google photos': 'gphotos',
  oracleobjectstorage: 'oos',
})
const CREDENTIAL = /ACCOUNT|CREDENTIAL|HEADERS|KEY|PASS|SAS_URL|SECRET|TOKEN|USER(?!_AGENT)/
/**
 * Matches rclone's global environment variables, which are not specific to one remote. Examples are the passwords for
 * its config file and its TLS client key.
 */
const GLOBAL = /^RCLONE_(?:CONFIG|CONFIG_DIR|CONFIG_PASS|PASSWORD_COMMAND|CLIENT_KEY|CLIENT_PASS)$/
const SECTION = /^\[(.+)\]/

/** Returns rclone's config file, which holds its logins and encryption passwords. Its text is empty if it cannot be read. */
export async function rcloneConfig(
  variables: Variables,
  programs: Programs,
): Promise<{readonly file: string | undefined; readonly text: string}> {
  const queryConfigPath = async () =>
    (await programs.run({command: 'rclone', args: ['config', 'file']})).unwrapOr(undefined)
  const file = variables['RCLONE_CONFIG'] ?? (await queryConfigPath())?.trimEnd().split('\n').at(-1)
  return {file, text: Result.fromThrowable(() => fs.readFileSync(file ?? '', 'utf8'))().unwrapOr('')}
}

/**
 * The rclone remotes that a restic repository needs. These include the remotes that a wrapper such as `crypt`, `alias`
 * or `union` refers to. A remote is defined in rclone's config file, in environment variables or in the repository
 * address (https://rclone.org/docs/#config-file).
 */
export class RcloneRemotes {
  /** The options of each rclone remote, by remote name. */
  readonly #remotes = new Map<string, Map<string, string>>()

  /**
   * Finds the rclone remotes of a repository.
   * @param repository `rclone:NAME:PATH`
   * @param config the contents of rclone's config file
   */
  constructor(
    repository: string,
    private readonly variables: Variables,
    private readonly config: string,
  ) {
    this.add(repository.replace(/^rclone:/, ''))
  }

  /**
   * True if the definitions of all needed rclone remotes could be read. That is not possible if rclone's config file is
   * encrypted, for example.
   */
  get areKnown(): boolean {
    return [...this.#remotes.values()].every((options) => options.has('type'))
  }

  /** Returns rclone's config file with only the remotes that this repository needs. */
  ownConfig(): string {
    const isNeeded = (name: string | undefined): boolean => name === undefined || this.#remotes.has(name)
    return this.sections()
      .filter((section) => isNeeded(SECTION.exec(section)?.[1]))
      .join('')
  }

  /**
   * True if an environment variable may be passed to rclone. False for the credentials of rclone remotes and cloud
   * providers that this repository does not use.
   */
  needs(name: string): boolean {
    const remotes = [...this.#remotes].map(([remote, options]) => {
      const type = options.get('type') ?? ''
      return {remote, options, backend: SHORT_NAMES[type] ?? type}
    })
    if (!name.startsWith('RCLONE_')) {
      return remotes.some(({backend, options}) => {
        const setting = options.get('env_auth') ?? this.variables[`RCLONE_${backend.toUpperCase()}_ENV_AUTH`] ?? ''
        // rclone normally reads a cloud provider's environment variables only if `env_auth` is set. For Google Cloud
        // Storage, it always does.
        return PROVIDERS[backend]?.test(name) === true && (backend === 'gcs' || /^[t1]/i.test(setting))
      })
    }

    if (GLOBAL.test(name) || !this.areKnown) return true
    if (name.startsWith('RCLONE_CONFIG_')) return remotes.some(({remote}) => this.isOptionOf(remote, name))
    return !CREDENTIAL.test(name) || remotes.some(({backend}) => name.startsWith(`RCLONE_${backend.toUpperCase()}_`))
  }

  /**
   * True if a variable configures this rclone remote. A prefix match is not enough: the variables of `b2_work` also
   * start with the prefix of `b2`.
   */
  private isOptionOf(remote: string, variable: string): boolean {
    const own = prefixOf(remote)
    const others = [
      ...this.sections().map((section) => prefixOf(SECTION.exec(section)?.[1] ?? '')),
      ...compact(Object.keys(this.variables).map((name) => /^(RCLONE_CONFIG_.+_)TYPE$/.exec(name)?.[1])),
    ]
    return variable.startsWith(own) && !others.some((other) => other.length > own.length && variable.startsWith(other))
  }

  private sections(): string[] {
    return this.config.split(/^(?=\[)/m)
  }

  /**
   * Adds an rclone remote and the remotes that it wraps.
   * @param address `NAME:PATH` or `:TYPE:PATH`, optionally with `,OPTION=VALUE` before the path
   */
  private add(address: string): void {
    const [, name, inline = ''] = /^(:?[^,/:]+)((?:,(?:"[^"]*"|'[^']*'|[^"',:])*)*):/.exec(address) ?? []
    if (name === undefined || this.#remotes.has(name)) return

    const section = this.sections().find((text) => SECTION.exec(text)?.[1] === name) ?? ''
    const options = new Map(name.startsWith(':') ? [['type', name.slice(1)]] : [])
    for (const [, key = '', value = ''] of section.matchAll(/^[ \t]*(\w+)[ \t]*=(.*)$/gm)) {
      options.set(key, value.trim())
    }

    for (const [key, value] of Object.entries(this.variables)) {
      if (this.isOptionOf(name, key)) options.set(key.slice(prefixOf(name).length).toLowerCase(), value)
    }

    for (const [, key = '', value = 'true'] of inline.matchAll(/,(\w+)(?:=("[^"]*"|'[^']*'|[^,]*))?/g)) {
      options.set(key, value.replace(/^(["'])(.*)\1$/, '$2'))
    }

    this.#remotes.set(name, options)

    const flag = (option: string): string => `RCLONE_${options.get('type') ?? ''}_${option}`.toUpperCase()
    const [remote = '', upstreams = ''] = ['remote', 'upstreams'].map(
      (option) => options.get(option) ?? this.variables[flag(option)],
    )
    this.add(remote)
    // rclone's `combine` backend lists its remotes as `FOLDER=REMOTE`, so strip the folder name.
    for (const [word, quoted] of upstreams.matchAll(/"([^"]*)"|\S+/g)) {
      this.add((quoted ?? word).replace(/^[^:=]*=/, ''))
    }
  }
}

const prefixOf = (remote: string): string => `RCLONE_CONFIG_${remote.toUpperCase()}_`
