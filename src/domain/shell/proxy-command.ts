import {shellLine} from '../text/shell-words.js'

/** ssh replaces the tokens with the final host and port. The brackets allow IPv6. */
const FORWARD = ['-W', '[%h]:%p']

/** True for a host name or IP address. ssh puts the final host into a ProxyCommand without quoting it. */
export function isPlainHost(host: string): boolean {
  return /^[\w:][\w.:-]*$/.test(host)
}

/**
 * True if `proxyCommand` can pass a word on unchanged. On Windows, Microsoft's ssh starts the command directly and
 * Git's uses sh, and the two have no escape character in common.
 */
export function fitsProxyCommand(word: string, isWindows: boolean): boolean {
  return !/\p{Cc}|\\$/u.test(word) && !(isWindows && /["$`]/.test(word))
}

/**
 * The ProxyCommand of ssh_config(5) that connects through a jump host. `ssh -J` cannot pass options to that host.
 * @param login the arguments of ssh for the jump host, which must satisfy `fitsProxyCommand`
 */
export function proxyCommand(login: readonly string[], isWindows: boolean): string {
  const words = login.map((word) => word.replaceAll('%', '%%'))
  if (!isWindows) return shellLine(['ssh', ...FORWARD, ...words])
  // Microsoft's ssh looks for ".exe" to find the end of the program's name.
  return ['ssh.exe', ...FORWARD, ...words.map((word) => (/^[\w.:=-]+$/.test(word) ? word : `"${word}"`))].join(' ')
}
