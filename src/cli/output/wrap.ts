import {textWidth} from './text-width.js'

/** Lines whose layout has a meaning: shell lines, comments, diffs, YAML mappings and table rows. */
const PREFORMATTED = /^ *(?:[$#+~]|- \{)|\S {2}/
const OWN_COMMAND = /^\(?homelab (?:auth|autopilot|completion|config|context|doctor|help|proxmox|simulator|top|-)/
/** Other programs that messages suggest. Their names also occur in prose, so they count only at the start of a clause. */
const OTHER_COMMAND =
  /^\(?(?:apt|apt-get|cat|chmod|chown|curl|docker|echo|eval|export|git|ha-manager|ifreload|journalctl|ls|loginctl|lvremove|mkdir|mount|mv|npm|openssl|pct|pve[a-z]+|qm|qmrestore|restic|rm|scp|source|ssh|ssh-[a-z-]+|sudo|systemctl|tar|virsh|vzdump|zfs|[A-Z_]+=\S*) (?!(?:is|was|has|does|did|cannot|could|failed)$)/
const BEFORE_COMMAND = /^$|:$|^(?:run|with|try|use|then|or|e\.g\.)$/i
const END_OF_CLAUSE = /[\w'")][.,;]$/
/** A word, including spaces in quotes, timestamps and PowerShell's `&&`. An apostrophe after a letter does not open a quote. */
const WORD = /(?:; if \(\$\?\) |-\d\d \d\d:|(?<![\w\\])'[^']*'|"[^"]*"|`[^`]*`|[^ ])+/g

/**
 * Wraps prose between words. Commands, quotations, links and paths stay on one line even if they are too long, because
 * an inserted line break would be copied with them.
 * @param text without colours
 * @param width in terminal cells; undefined leaves the text unchanged
 * @param hangingIndent added to continuation lines, so that text from a server cannot pose as a message of its own
 */
export function wrapProse(text: string, width: number | undefined, hangingIndent = '  '): string {
  if (width === undefined) return text
  return text
    .split('\n')
    .flatMap((line) => wrapLine(line, width, hangingIndent))
    .join('\n')
}

/** Returns the width of a stream in cells, or undefined for pipes, files and terminals without a size. */
export function terminalWidth(stream: {
  readonly isTTY: boolean
  readonly columns?: number | undefined
}): number | undefined {
  return stream.isTTY && stream.columns ? stream.columns : undefined
}

function wrapLine(line: string, width: number, hangingIndent: string): string[] {
  if (textWidth(line) <= width || PREFORMATTED.test(line)) return [line]
  const indent = ' '.repeat(line.search(/[^ ]|$/))
  const [first = '', ...rest] = unbreakableParts(line)
  const lines = [indent + first]
  for (const part of rest) {
    if (textWidth(`${lines.at(-1)} ${part}`) > width) lines.push(indent + hangingIndent + part)
    else lines[lines.length - 1] += ` ${part}`
  }

  return lines
}

/** Splits a line into words and whole commands. Messages do not mark commands, so a command runs to the end of its clause. */
function unbreakableParts(line: string): string[] {
  const words = line.match(WORD) ?? []
  const parts: string[] = []
  let isInCommand = false
  for (const [index, word] of words.entries()) {
    if (isInCommand && !word.startsWith('(')) {
      parts[parts.length - 1] += ` ${word}`
    } else {
      parts.push(word)
      const pair = `${word} ${words[index + 1] ?? ''}`
      isInCommand = OWN_COMMAND.test(pair) || (BEFORE_COMMAND.test(words[index - 1] ?? '') && OTHER_COMMAND.test(pair))
    }

    if (END_OF_CLAUSE.test(word)) isInCommand = false
  }

  return parts
}
