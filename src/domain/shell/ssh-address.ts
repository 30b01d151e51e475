/** The parts of `[USER@]HOST[:PORT]`. */
export interface SshAddress {
  readonly user?: string
  /** A name, an alias or an IP address. An IPv6 address has no brackets, because ssh accepts none. */
  readonly host: string
  readonly port?: number
}

/** Matches a host in brackets or without a colon, and its port. Brackets must not hide a leading dash. */
const HOST_AND_PORT = /^(?:\[([\w:][\w:.%-]*)\]|([^:]*))(?::(\d+))?$/
/** Matches the server in restic's `sftp://ann@attic:22//lab`, or in `sftp:ann@attic:/lab`, which has no port. */
const SFTP_SERVER = /^sftp:(?:\/\/([^/]+)|((?:[^:/]*@)?(?:\[[^\]]+\]|[^:/]+)))/

/**
 * Splits `[USER@]HOST[:PORT]`. As for ssh, the user ends at the last `@`. An IPv6 address can have a port only if it is
 * in brackets. Validates nothing.
 */
export function parseSshAddress(text: string): SshAddress {
  const at = text.lastIndexOf('@')
  const server = text.slice(at + 1)
  const [, inBrackets, plain, port] = HOST_AND_PORT.exec(server) ?? []
  return {
    ...(at !== -1 && {user: text.slice(0, at)}),
    host: inBrackets ?? plain ?? server,
    ...(port !== undefined && {port: Number(port)}),
  }
}

/** Returns the server of a restic repository; undefined unless its address starts with `sftp:`. */
export function sftpServer(repository: string): SshAddress | undefined {
  const [, inUrl, beforePath] = SFTP_SERVER.exec(repository) ?? []
  const server = inUrl ?? beforePath
  return server === undefined ? undefined : parseSshAddress(server)
}

/** Returns `[USER@]HOST` with an IPv6 address in brackets, so that a colon and a port or path can follow. */
export function bracketedDestination({host, user}: SshAddress): string {
  const bracketed = host.includes(':') ? `[${host}]` : host
  return user === undefined ? bracketed : `${user}@${bracketed}`
}
