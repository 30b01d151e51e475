import os from 'node:os'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {expandHome} from '../../config/locations.js'
import type {DefaultKey} from '../../domain/create/access-defaults.js'
import {dictionary} from '../../domain/dictionary.js'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {parsePublicKeys} from '../../domain/text/ssh-key.js'
import type {ExternalNetwork} from '../../repositories/pve.js'
import {externalNetwork} from './external-network.js'
import {readStdin, readTextFile} from './read-file.js'
import type {Runtime} from './runtime.js'

/** Sources of public SSH keys. */
interface SshKeySources {
  /** Paths of files, or `-` for stdin; `~/` is the home folder. */
  readonly files?: readonly string[]
  /** Include the keys of the SSH agent. */
  readonly agent?: boolean
  /** `https://…`, `gh:USER` for GitHub, `gl:USER` for GitLab, `lp:USER` for Launchpad. */
  readonly urls?: readonly string[]
}

const HOSTS = dictionary<(user: string) => string>({
  gh: (user) => `https://github.com/${user}.keys`,
  gl: (user) => `https://gitlab.com/${user}.keys`,
  lp: (user) => `https://launchpad.net/~${user}/+sshkeys`,
})
/** The identities that `ssh` tries by default, the preferred one first. */
const DEFAULT_IDENTITIES = ['id_ed25519', 'id_ecdsa', 'id_rsa', 'id_ed25519_sk', 'id_ecdsa_sk']
const AGENT_TIMEOUT_MS = 10_000

/**
 * Reads the keys of all sources in their order, without duplicates; undefined if there is no source.
 * @returns a `usage` failure for a source without keys or with a private one, and the failures of `keysFromUrl`
 */
export function readSshKeys(
  sources: SshKeySources,
  runtime: Runtime,
  signal: AbortSignal,
): ResultAsync<readonly string[] | undefined, Failure> {
  const reading = [
    ...(sources.files ?? []).map((file) => keysFromFile(file, runtime)),
    ...(sources.agent === true ? [keysFromAgent(runtime, signal)] : []),
    ...(sources.urls ?? []).map((url) => keysFromUrl(url, externalNetwork.fetchText, signal)),
  ]
  return ResultAsync.combine(reading).map((lists) => (lists.length === 0 ? undefined : [...new Set(lists.flat())]))
}

function keysFromFile(file: string, runtime: Runtime): ResultAsync<string[], Failure> {
  if (file === '-') return readStdin(runtime).andThen((text) => parsePublicKeys(text, 'stdin'))

  const path = expandHome(file, runtime.env.HOME ?? os.homedir())
  return readTextFile(path).andThen((text) => parsePublicKeys(text, `the file "${file}"`))
}

/** Uses `ssh-add -L`, which knows the agent's protocol and address. */
function keysFromAgent(runtime: Runtime, signal: AbortSignal): ResultAsync<string[], Failure> {
  const listed = async (): Promise<Result<string, Failure>> => {
    const {execFile} = await import('node:child_process')
    return new Promise((resolve) => {
      const options = {encoding: 'utf8', env: {...runtime.env}, signal, timeout: AGENT_TIMEOUT_MS} as const
      const child = execFile('ssh-add', ['-L'], options, (error, stdout) =>
        resolve(error === null ? ok(stdout) : err(agentFailure(error))),
      )
      child.stdin?.end()
    })
  }

  return new ResultAsync(listed()).andThen((text) => parsePublicKeys(text, 'the SSH agent'))
}

function agentFailure(error: Error & {code?: number | string | null}): Failure {
  return failure('usage', `--ssh-key-agent: ${agentProblem(error.code)}`, {
    hint: 'Start the agent and add a key (ssh-add), or use a file: --ssh-key ~/.ssh/id_ed25519.pub',
  })
}

function agentProblem(code: unknown): string {
  if (code === 'ENOENT') return 'ssh-add not found'
  return code === 1 ? 'the agent has no keys' : 'no SSH agent running'
}

/**
 * Downloads public SSH keys. Fails with `usage` for an invalid source or invalid keys, and like `textFetcher` if the
 * download fails. These keys grant access, so no step of the download may use plain HTTP.
 * @param source `https://…`, or a user of one of the sites in `HOSTS`
 */
export function keysFromUrl(
  source: string,
  fetchText: ExternalNetwork['fetchText'],
  signal: AbortSignal,
): ResultAsync<string[], Failure> {
  const url = urlOf(source)
  if (url === undefined) {
    return failAsync('usage', `--ssh-key-url: invalid source "${source}"`, {
      hint: 'Use gh:USER, gl:USER, lp:USER or an https:// URL',
      details: {field: '--ssh-key-url', value: source},
    })
  }

  const hint = 'Check the name and the network, or use a file: --ssh-key FILE'
  return new ResultAsync(Promise.resolve(fetchText(url, signal)))
    .mapErr((failed) => ({hint, ...failed, message: `--ssh-key-url: ${failed.message}`}))
    .andThen((text) => parsePublicKeys(text, source))
}

function urlOf(source: string): string | undefined {
  const [, host = '', user = ''] = /^(gh|gl|lp):([\w.-]+)$/.exec(source) ?? []
  if (user !== '') return HOSTS[host]?.(user)
  return URL.canParse(source) && source.startsWith('https://') ? source : undefined
}

/** Reads the user's default public key. Files that are unreadable or hold no valid public key are skipped. */
export async function readDefaultKey(home: string): Promise<DefaultKey> {
  for (const identity of DEFAULT_IDENTITIES) {
    const file = `.ssh/${identity}.pub`
    const keys = await readTextFile(`${home}/${file}`).andThen((text) => parsePublicKeys(text, file))
    if (keys.isOk()) return {file: `~/${file}`, keys: keys.value}
  }

  return 'missing'
}
