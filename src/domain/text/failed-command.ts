const PROGRAM = /command '(?:set -o pipefail && )?(?:lxc-usernsexec (?:-m \S+ )*-- )?([^\s']+)/

/**
 * Shortens Proxmox VE's `command 'tar cpf …' failed: exit code 2` to `tar failed: exit code 2`, because the arguments
 * run to hundreds of characters. A pipeline is named after its first program.
 */
export function withoutArguments(text: string): string {
  const match = PROGRAM.exec(text)
  const end = text.lastIndexOf("' failed: ")
  if (match === null || end < match.index) return text
  return `${text.slice(0, match.index)}${match[1]}${text.slice(end + 1)}`
}

const MAX_LENGTH = 200

/** Like `withoutArguments`, but keeps a line that is short enough to read. */
export function withoutLongArguments(text: string): string {
  return text.length > MAX_LENGTH ? withoutArguments(text) : text
}
