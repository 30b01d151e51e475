import {dictionary} from '../../../domain/dictionary.js'

type Variables = Readonly<Record<string, string | undefined>>

/** The environment variables that external programs inherit, such as paths, locale and proxy settings. */
const PASSED =
  /^(?:PATH|HOME|USER|LOGNAME|SHELL|TERM|LANG|LANGUAGE|LC_\w+|TZ|TMPDIR|(?:LOCAL)?APPDATA|PROGRAMDATA|PATHEXT|COMSPEC|SSH_AUTH_SOCK|SSH_AGENT_PID|XDG_\w+|DBUS_SESSION_BUS_ADDRESS|DOCKER_\w+|COMPOSE_\w+|LIBVIRT_\w+|PYTHON\w*|NODE_EXTRA_CA_CERTS|APT_CONFIG|DPKG_\w+|(?:https?|no|all)_proxy)$/i
/**
 * The environment variables that hold credentials for each restic backend
 * (https://restic.readthedocs.io/en/stable/075_scripting.html).
 */
const LOGINS = dictionary<RegExp>({
  azure: /^AZURE_/,
  b2: /^B2_/,
  gs: /^GOOGLE_/,
  rclone: /^(?:AWS|AZURE|GOOGLE|OS|RCLONE|ST)_/,
  rest: /^RESTIC_REST_/,
  s3: /^(?:AWS|MINIO|RESTIC_AWS)_/,
  swift: /^(?:OS|ST)_/,
})
/** Matches restic's repository and password variables. They are never inherited, because the config file sets both. */
const REPOSITORY = /^RESTIC_(?:FROM_|PASSWORD|REPOSITORY)/

/**
 * Returns the environment for programs that the autopilot starts. Only allowed variables are passed, so that homelab's
 * own secrets are not.
 * @param more additional variable names from the config file
 */
export function programEnvironment(all: Variables, more: readonly string[] = []): Variables {
  return Object.fromEntries(Object.entries(all).filter(([name]) => PASSED.test(name) || more.includes(name)))
}

/** Returns the environment variables that only restic may receive: `RESTIC_*` and cloud storage credentials. */
export function storageVariables(all: Variables): Readonly<Record<string, string>> {
  const isForRestic = (name: string): boolean => name.startsWith('RESTIC_') || isStorageLogin(name)
  const variables: Record<string, string> = {}
  for (const [name, value] of Object.entries(all)) {
    if (isForRestic(name) && value !== undefined) variables[name] = value
  }

  return variables
}

/** True if an environment variable holds credentials for a restic storage backend. */
export function isStorageLogin(name: string): boolean {
  return Object.values(LOGINS).some((pattern) => pattern?.test(name))
}

/** True if an environment variable holds credentials that restic or rclone could send to this repository. */
export function isLoginFor(repository: string, name: string): boolean {
  const [kind = ''] = repository.split(':')
  return LOGINS[kind]?.test(name) === true
}

/**
 * Removes the variables that a restic repository must not get: credentials for other backends, and the addresses and
 * passwords of other repositories.
 */
export function withoutOtherStorages(
  repository: string,
  variables: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  const isOwn = (name: string): boolean =>
    isStorageLogin(name) ? isLoginFor(repository, name) : !REPOSITORY.test(name)
  return Object.fromEntries(Object.entries(variables).filter(([name]) => isOwn(name)))
}

/** Matches the environment variables that unlock password managers: Bitwarden, 1Password, pass, GnuPG and Vault. */
const MANAGERS = /^(?:BW|OP|PASSWORD_STORE|GNUPG|GPG|VAULT)_?/

/** Returns the environment for commands that print a secret, such as `password_command`. */
export function secretCommandEnvironment(all: Variables, more: readonly string[] = []): Variables {
  const own = Object.keys(all).filter((name) => MANAGERS.test(name))
  return programEnvironment(all, [...more, ...own])
}
