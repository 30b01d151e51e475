import type {Command} from '@oclif/core'
import {expect} from 'chai'
import {allCommands} from '../helpers/cli/run-command.js'
import {suggestionsInSource, WORD, WORDS, type SourceSuggestion} from './suggested-words.js'

const SKIPS_QUESTION = / (?:--yes|-y)\b/
const RAW_DELETION = /^proxmox api delete (?!\S+\/certificates\/|.* --help$)/
const NATIVE_DELETION = /^\S+ (?:destroy|free|vol-delete|undefine|volume rm)\b/

/** True if the words can begin with a command's name. */
function startsWith(words: readonly string[], name: readonly string[]): boolean {
  const [word, ...rest] = words
  if (name.length === 0 || word === '--help') return true
  if (word === WORDS) return startsWith(rest, name) || startsWith(words, name.slice(1))
  return (word === name[0] || word === WORD) && startsWith(rest, name.slice(1))
}

function accepts({flags, id}: Command.Loadable, words: readonly string[]): boolean {
  if (!startsWith(words, id.split(':'))) return false

  const known = new Set(['--help'])
  for (const flag of Object.values(flags)) {
    known.add(`--${flag.name}`).add(`-${flag.char}`)
    if (flag.type === 'boolean' && flag.allowNo) known.add(`--no-${flag.name}`)
  }

  const used = words.filter((word) => /^␣*-+[a-z]/i.test(word)).map((word) => word.split('=')[0]!)
  return used.every((flag) => known.has(flag) || (flag.includes(WORD) && !flag.includes('␣')))
}

describe('the commands that the source suggests', () => {
  let suggestions: SourceSuggestion[]
  let commands: readonly Command.Loadable[]

  before(async () => {
    suggestions = suggestionsInSource()
    commands = await allCommands()
  })

  const refusedBy = (available: readonly Command.Loadable[]): string[] =>
    suggestions
      .filter(({tag}) => tag === 'homelab')
      .filter(({words}) => words[0] !== '--version' && !available.some((command) => accepts(command, words)))
      .map(({place, words}) => `${place}: ${words.join(' ')}`)

  it('every suggestion names a command and flags that exist', () => {
    expect(refusedBy(commands)).to.deep.equal([])
  })

  const filesWith = (wanted: SourceSuggestion['tag'], pattern: RegExp): string[] =>
    suggestions
      .filter(({tag, words}) => tag === wanted && pattern.test(words.join(' ')))
      .map(({place}) => place.replace(/:\d+$/, ''))

  it('no suggestion skips a confirmation', () => {
    expect(filesWith('homelab', SKIPS_QUESTION)).to.deep.equal([])
  })

  it('no suggestion deletes a guest or a volume with a command that never asks', () => {
    expect(filesWith('homelab', RAW_DELETION)).to.deep.equal([])
    // The login could not delete a volume without data of its own: a cloud-init drive, or a provably incomplete copy.
    expect(filesWith('runOn', NATIVE_DELETION)).to.have.members([
      'src/services/backup/restore-volumes.ts',
      'src/services/storage/killed-task.ts',
    ])
  })

  it('a renamed flag is found in the suggestions', () => {
    const renamed = commands.map((command) => {
      if (command.id !== 'proxmox:backup:restore') return command
      return {...command, flags: {...command.flags, 'in-place': {...command.flags['in-place']!, name: 'overwrite'}}}
    })
    expect(refusedBy(renamed).join('\n')).to.match(/in-place\.ts:\d+: proxmox backup restore □ --in-place/)
  })

  it('a removed command is found in the suggestions', () => {
    const others = commands.filter(({id}) => id !== 'proxmox:task:wait')
    expect(refusedBy(others).join('\n')).to.contain('proxmox task wait')
  })
})
