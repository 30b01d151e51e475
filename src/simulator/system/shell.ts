/** Result of a simulated command. Text has one character per byte. */
export interface CommandResult {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

/** Thrown for a host, program or shell syntax that is not simulated. The message completes "the simulator cannot …". */
export class NotSimulated extends Error {}

/** Thrown if a command reads its input before the client has sent it. */
export class InputNeeded extends Error {}

/** Returns the standard input of a command. */
export type Input = () => string

/** A node or a guest. */
export interface Machine {
  readonly name: string
  run(words: readonly string[], input: Input): CommandResult
  /** @returns undefined if the file does not exist */
  readFile(path: string): string | undefined
  writeFile(path: string, content: string): void
}

export const success = (stdout = ''): CommandResult => ({exitCode: 0, stdout, stderr: ''})
export const failed = (message: string, exitCode = 1): CommandResult => ({exitCode, stdout: '', stderr: `${message}\n`})

type Token = {readonly word: string} | {readonly operator: string}

/** An operator, or a word that consists of quoted, escaped and plain pieces. */
const TOKEN =
  /[ \t]*(?:(2>&1|&&|\|\||>>|[;|<>\n])|((?:"\$\([^()]*\)"|\$\?|'[^']*'|"[^"\\`]*"|\\.|[^\s'"\\;&|<>()`*?{}])+))/sy
const PIECE = /"\$\(([^()]*)\)"|'([^']*)'|"([^"]*)"|\\(.)|([^'"\\]+)/gs
const KEYWORD = /^(?:if|for|while|until|case)$/

/** The state of a running shell. */
export interface Shell {
  readonly machine: Machine
  /** `$0`, `$1` and so on. */
  args: readonly string[]
  /** Values by name, including `?`. */
  readonly variables: Map<string, string>
  /** True after `set -e`. */
  stopsAtError?: boolean
}

/** Runs a script in a new shell: see `runInShell`. */
export function runScript(machine: Machine, script: string, args: readonly string[], input: Input): CommandResult {
  return runInShell({machine, args, variables: new Map()}, script, input)
}

/**
 * Runs a script of simple commands with quotes, parameters, `"$(…)"`, `;`, `&&`, `||`, pipes, `2>&1`, and redirections of stdin
 * and stdout.
 * @throws NotSimulated for any other syntax, and for variables that the shell has not set
 */
export function runInShell(shell: Shell, script: string, input: Input): CommandResult {
  let result = success()
  let [stdout, stderr] = ['', '']
  const pipelines = split(tokenize(script, shell), ['&&', '||', ';', '\n'])
  for (const [index, {after, tokens}] of pipelines.entries()) {
    const isSkipped = after === '&&' ? result.exitCode !== 0 : after === '||' && result.exitCode === 0
    if (isSkipped || tokens.length === 0) continue

    const [first, second] = tokens.map((token) => ('word' in token ? token.word : ''))
    if (first === 'exit') {
      const exitCode = second === undefined ? result.exitCode : Number(expandWord(shell, second)[0]) & 0xff
      return {exitCode, stdout, stderr}
    }

    let stdin = input
    for (const command of split(tokens, ['|'])) {
      result = runRedirected(shell, command.tokens, stdin)
      const piped = result.stdout
      stdin = () => piped
      stderr += result.stderr
    }

    stdout += result.stdout
    shell.variables.set('?', String(result.exitCode))
    const isTested = ['&&', '||'].includes(pipelines[index + 1]?.after ?? '')
    if (shell.stopsAtError && result.exitCode !== 0 && !isTested) break
  }

  return {exitCode: result.exitCode, stdout, stderr}
}

function runRedirected(shell: Shell, tokens: readonly Token[], input: Input): CommandResult {
  const {machine} = shell
  const words: string[] = []
  const files = new Map<string, string>()
  for (const {after, tokens: part} of split(tokens, ['<', '>', '>>'])) {
    const texts = part.flatMap((token) => ('word' in token ? expandWord(shell, token.word) : []))
    if (after !== undefined) files.set(after, texts.shift() ?? '')

    words.push(...texts)
  }

  const source = files.get('<')
  const read = (path: string): string | undefined => (path === '/dev/null' ? '' : machine.readFile(path))
  const content = source === undefined ? undefined : read(source)
  if (source !== undefined && content === undefined) return failed(`sh: 1: cannot open ${source}: No such file`, 2)

  let result = runCommand(shell, words, content === undefined ? input : () => content)
  if (tokens.some((token) => 'operator' in token && token.operator === '2>&1')) {
    result = {...result, stdout: result.stdout + result.stderr, stderr: ''}
  }

  const target = files.get('>') ?? files.get('>>')
  if (target === undefined) return result

  const before = files.has('>>') ? (machine.readFile(target) ?? '') : ''
  if (target !== '/dev/null') machine.writeFile(target, before + result.stdout)
  return {...result, stdout: ''}
}

/** Runs an assignment, a command of the shell itself, or a program. */
function runCommand(shell: Shell, words: readonly string[], input: Input): CommandResult {
  const [command = '', ...args] = words
  const [, name, value = ''] = /^([a-z_]\w*)=(.*)$/is.exec(command) ?? []
  if (name !== undefined && args.length === 0) {
    shell.variables.set(name, value)
    return success()
  }

  if (/^set -eu?$/.test(words.join(' '))) {
    shell.stopsAtError = true
    return success()
  }

  if (command === 'set' && args[0] === '--') {
    shell.args = [shell.args[0] ?? 'sh', ...args.slice(1)]
    return success()
  }

  if (command === 'eval') return runInShell(shell, args.join(' '), input)
  if (command === 'printf' && args[0] === '%b') {
    const text = args.slice(1).join('')
    if (/\\[^0]/.test(text)) unsupported(shell)
    return success(
      text.replaceAll(/\\(0[0-7]{0,3})/g, (_, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8))),
    )
  }

  return shell.machine.run(words, input)
}

/** Splits tokens at operators. `after` is the operator before a part. */
function split(tokens: readonly Token[], operators: readonly string[]): {after?: string; tokens: Token[]}[] {
  const parts: {after?: string; tokens: Token[]}[] = [{tokens: []}]
  for (const token of tokens) {
    if ('operator' in token && operators.includes(token.operator)) parts.push({after: token.operator, tokens: []})
    else parts.at(-1)!.tokens.push(token)
  }

  return parts
}

function unsupported({machine}: Shell): never {
  throw new NotSimulated(`run this shell script on ${machine.name}; its shell only has simple commands`)
}

/** Replaces the parameters and commands in a word, and removes its quotes. */
function expandWord(shell: Shell, word: string): string[] {
  if (word === '"$@"') return shell.args.slice(1)

  const valueOf = (name: string): string =>
    /^\d$/.test(name) ? (shell.args[Number(name)] ?? '') : (shell.variables.get(name) ?? unsupported(shell))
  const pieces = [...word.matchAll(PIECE)].map(([, command, single, double, escaped, plain = '']) => {
    if (command !== undefined) return runInShell(shell, command, () => '').stdout.replace(/\n+$/, '')
    return single ?? escaped ?? (double ?? plain).replaceAll(/\$([\d?]|\w*)/g, (_, name: string) => valueOf(name))
  })
  return [pieces.join('')]
}

function tokenize(script: string, shell: Shell): Token[] {
  const pattern = new RegExp(TOKEN)
  const text = script.trim()
  const tokens: Token[] = []
  while (pattern.lastIndex < text.length) {
    const [, operator, word = ''] = pattern.exec(text) ?? unsupported(shell)
    // `2>file` would otherwise be taken for an argument and a redirection of stdout.
    if (/^\d$/.test(word) && text[pattern.lastIndex] === '>') unsupported(shell)
    if (KEYWORD.test(word) && !('word' in (tokens.at(-1) ?? {}))) unsupported(shell)

    tokens.push(operator === undefined ? {word} : {operator})
  }

  return tokens
}

/** The script and its arguments, if the words are `sh -c SCRIPT …`. */
export function scriptOf(words: readonly string[]): {script: string; args: readonly string[]} | undefined {
  const [program = '', flag, script, ...args] = words
  return /^(?:\/bin\/)?(?:ba)?sh$/.test(program) && flag === '-c' && script !== undefined ? {script, args} : undefined
}
