/** Interprets the errors of OpenSSH, which has one exit code for all of them. */

/** Exit code of `ssh` if the connection fails. */
export const SSH_FAILED = 255
/** The words of OpenSSH about a changed host key. They name the host as `known_hosts` does. */
const CHANGED_KEY = /[Hh]ost key for ([\w[][\w.:[\]-]*) has changed/
/** Matches what ssh prints before it logs in by itself, for example because the server's MaxSessions is reached. */
const FALLBACK_LINE = /^(?:mux_client_\w+|muxclient|Control socket connect\(.*\)): .*\r?\n/gm

/** True if ssh has logged in, whatever became of its command. Some SFTP servers refuse every command outright. */
export function hasLoggedIn(exitCode: number, stderr: string): boolean {
  return exitCode !== SSH_FAILED || stderr.includes('exec request failed on channel')
}

/** Returns the name under which `known_hosts` has an old key, if the error output of ssh reports a changed one. */
export function changedHostKey(stderr: string): string | undefined {
  return CHANGED_KEY.exec(stderr)?.[1]
}

/** True if ssh has refused a host only because it does not know its key. */
export function isUnknownHostKey(stderr: string): boolean {
  return isHostKeyRefused(stderr) && !/changed|revoked|differs|offending/i.test(stderr)
}

/** Removes the lines in which ssh reports that it could not use a shared connection. They are no errors. */
export function withoutFallbackLines(stderr: string): string {
  return stderr.replace(FALLBACK_LINE, '')
}

/** True if ssh has refused a host's key, because it is unknown, changed or revoked. */
export function isHostKeyRefused(stderr: string): boolean {
  return stderr.includes('Host key verification failed')
}

/** True if a server has refused every key that ssh offered. */
export function isLoginKeyRefused(stderr: string): boolean {
  return stderr.includes('Permission denied (publickey')
}

/** True if a login would need a prompt, for a password or to trust a host key. */
export function needsLoginPrompt(stderr: string): boolean {
  return /Permission denied \([\w,@.-]+\)/.test(stderr) || isHostKeyRefused(stderr)
}

/** True if ssh has failed before it logged in, so it has changed nothing on the host. */
export function hasFailedBeforeLogin(stderr: string): boolean {
  return /ssh: (?:connect to|Could not resolve)/.test(stderr) || needsLoginPrompt(stderr)
}

/** True if ssh has logged in, but cannot create the socket of a shared connection. */
export function lacksControlSocket(stderr: string): boolean {
  return /unix_listener|muxserver_listen|Control(?:Path|Socket)/.test(stderr)
}

/** Says why a jump host could not connect to the target of `ssh -W`. Undefined if it has not tried. */
export function forwardingProblem(stderr: string): 'refused' | 'unreachable' | undefined {
  if (stderr.includes('connect failed: Connection refused')) return 'refused'
  return stderr.includes('connect failed') ? 'unreachable' : undefined
}
