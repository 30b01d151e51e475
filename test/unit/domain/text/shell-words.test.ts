import {spawnSync} from 'node:child_process'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {agentCommand, isPlainWord, shellLine} from '../../../../src/domain/text/shell-words.js'

const odd = [
  '',
  ' ',
  "'",
  '"',
  '\\',
  '\n',
  '\t',
  '$HOME',
  '$(id)',
  '`id`',
  '*',
  '~',
  '#',
  '!',
  '&',
  ';',
  '|',
  '-n',
  '--',
  '%s',
  '%',
  '\\n',
  '\\101',
  'é',
  '—',
  '✓',
  '😀',
  "it's",
  '\r\n',
  '\u007F',
  '{a,b}',
  '<',
  '>',
]
const word = fc.oneof(
  fc.constantFrom(...odd),
  fc.array(fc.constantFrom(...odd, 'a', '1'), {maxLength: 6}).map((parts) => parts.join('')),
  fc.string({unit: 'grapheme', maxLength: 8}),
  fc.string({unit: 'binary', maxLength: 8}).map((text) => text.replaceAll('\0', '').replaceAll(/\p{Surrogate}/gu, '')),
)
/** Many lists for one shell, because each takes long to start. */
const lists = fc.array(fc.array(word, {maxLength: 5}), {size: 'medium', minLength: 20, maxLength: 50})

/** What a program sees as its arguments, each ended with NUL. */
const PRINT = ['sh', '-c', String.raw`for word do printf '%s\0' "$word"; done`, 'print']
const run = (command: readonly string[]): string => {
  const [file = '', ...args] = command
  const {stdout, stderr, status} = spawnSync(file, args, {encoding: 'utf8'})
  expect(status, stderr).to.equal(0)
  return stdout
}

const runLines = (lines: readonly string[]): string => run(['/bin/sh', '-c', lines.join('\n')])
const nulEnded = (all: readonly (readonly string[])[]) =>
  all
    .flat()
    .map((text) => `${text}\0`)
    .join('')

describe('shellLine', () => {
  it('every argument passes through a shell unchanged', async () => {
    await fc.assert(
      fc.property(lists, (all) => {
        expect(runLines(all.map((list) => shellLine([...PRINT, ...list])))).to.equal(nulEnded(all))
      }),
      {numRuns: 5, seed: 1},
    )
  })

  it('every argument passes through two shells unchanged, as for a container', async () => {
    await fc.assert(
      fc.property(lists, (all) => {
        const inner = all.map((list) => shellLine([...PRINT, ...list])).join('\n')
        expect(runLines([shellLine(['sh', '-c', inner])])).to.equal(nulEnded(all))
      }),
      {numRuns: 5, seed: 1},
    )
  })

  it('leaves plain words readable', () => {
    expect(shellLine(['pct', 'exec', '200', '--', 'ls', '-l', '/etc/hosts'])).to.equal(
      'pct exec 200 -- ls -l /etc/hosts',
    )
  })
})

describe('agentCommand', () => {
  it('sends plain words as they are, without a shell', () => {
    expect(agentCommand(['echo', "it's", '$HOME', '%s', '\n'])).to.deep.equal(['echo', "it's", '$HOME', '%s', '\n'])
  })

  it('the agent gets only plain words, which a shell expands to the original arguments', async () => {
    await fc.assert(
      fc.property(lists, (all) => {
        const commands = all.map((list) => agentCommand([...PRINT, ...list]))
        expect(commands.flat().every((each) => isPlainWord(each))).to.equal(true)
        expect(runLines(commands.map((command) => shellLine(command)))).to.equal(nulEnded(all))
      }),
      {numRuns: 5, seed: 1},
    )
  })
})
