/** Interprets the errors of the operating system, which shells, Node.js and most other programs quote. */

/** True if a disk, a quota or a database's table is full. */
export function isOutOfSpace(output: string): boolean {
  return /No space left|quota exceeded|table '.*' is full|disk (?:is )?full/i.test(output)
}

/** True if a file or its folder does not exist. */
export function isFileMissing(output: string): boolean {
  return /No such file or directory|Directory nonexistent|nonexistent directory/.test(output)
}

/** True if a file may not be read or written. */
export function isFileForbidden(output: string): boolean {
  return /Permission denied|Read-only file system|Operation not permitted/.test(output)
}

/** True if a program lacks a privilege, such as access to systemd's bus, or the raw sockets that ping needs. */
export function lacksPrivilege(output: string): boolean {
  return /permission denied|not permitted|access denied|connect to bus|cap_net_raw/i.test(output)
}

/** True if a shell has not found this command, and has printed nothing else. */
export function isCommandMissing(output: string, command: string): boolean {
  return output === `${command}: not found`
}

/** Returns the description in a system error of Node.js, such as `permission denied`, without the call and the path. */
export function systemErrorText({code, message}: NodeJS.ErrnoException): string | undefined {
  return /^\w+: ([^,]+),/.exec(message)?.[1] ?? code
}
