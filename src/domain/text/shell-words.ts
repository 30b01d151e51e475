/** Matches what cannot stay between single quotes. There, fish reads a backslash before either character as an escape. */
const UNQUOTABLE = /'|\\(?=['\\]|$)/g

/** Quotes a word for a POSIX shell and for fish, if necessary. */
export function shellWord(word: number | string): string {
  const text = String(word)
  // zsh replaces `=ls` with the path of that program.
  return /^(?!=.)[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll(UNQUOTABLE, String.raw`'\$&'`)}'`
}

/** Joins words to a command line for a POSIX shell. The first word must be a program, not `A=b`. */
export function shellLine(words: readonly string[]): string {
  return words.map((word) => shellWord(word)).join(' ')
}

/** True if Proxmox VE passes a word to the guest agent unchanged: see `agentCommand`. */
export function isPlainWord(word: string): boolean {
  return /^[\u0001-\u007F]+$/.test(word)
}

/**
 * Encodes a command so that it reaches the guest agent unchanged. If a request contains anything but ASCII, Proxmox VE cuts off
 * its end, and the agent waits for the rest until it is restarted. Empty arguments are lost in form data. Such commands are sent
 * as escape sequences, which the guest's shell decodes and runs.
 */
export function agentCommand(words: readonly string[]): readonly string[] {
  if (words.every((word) => isPlainWord(word))) return words

  const line = `exec ${words.map((word) => `'${word.replaceAll("'", String.raw`'\''`)}'`).join(' ')}`
  return ['/bin/sh', '-c', 'eval "$(printf "$1")"', 'sh', printfFormat(line)]
}

/** Text as an ASCII format string for printf, which prints it in UTF-8. */
function printfFormat(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => {
    if (byte === 0x25) return '%%'
    if (byte === 0x5c) return String.raw`\\`
    return byte < 0x80 ? String.fromCharCode(byte) : `\\${byte.toString(8).padStart(3, '0')}`
  }).join('')
}
