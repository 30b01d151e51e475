import type {Command} from '@oclif/core'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {BaseCommand} from '../../../src/cli/base-command.js'
import {commandConfig} from '../../helpers/cli/run-command.js'
import {scaled} from '../../helpers/rounds/scale.js'

/** Few words, so that they repeat each other and the values of flags. */
const word = fc.constantFrom('db', 'git', 'web')
const wordAfterSeparator = fc.oneof(word, fc.constantFrom('--', '-L', '--quiet', '--context', ''))

/** Parses lines with the arguments and global flags of another command, which therefore does not run. */
class Parser extends BaseCommand {
  override run = async () => ({})

  async words({args, baseFlags}: Command.Class, line: string[]): Promise<unknown[]> {
    const parsed = await this.parse({args, baseFlags, flags: {}, strict: false}, line)
    return parsed.argv
  }
}

/** Generates lines with the flags in any position before the first `--`, and the words that must arrive. */
function lines(flags: string[][]) {
  const before = fc.array(word, {minLength: 3, maxLength: 6}).chain((words) => {
    const parts = [...words, ...flags]
    return fc.shuffledSubarray(parts, {minLength: parts.length})
  })
  return fc.tuple(before, fc.array(wordAfterSeparator)).map(([parts, after]) => ({
    line: [...parts.flat(), ...(after.length === 0 ? [] : ['--', ...after])],
    expected: [...parts.filter((part) => typeof part === 'string'), ...after],
  }))
}

const anyLine = word.chain((value) => lines([['--context', value], ['--quiet'], ['--no-input']]))

describe('commands that take a list of words', () => {
  it('receive the words in the order in which they were typed', async () => {
    const config = await commandConfig()
    const commands = config.commands.filter(({strict}) => strict === false)
    expect(commands.map(({id}) => id)).to.include.members(['proxmox:vm:ssh', 'proxmox:snapshot:create'])

    for (const command of commands) {
      const definition = await command.load()
      expect(definition.prototype, command.id).to.be.instanceOf(BaseCommand)
      const keepsOrder = fc.asyncProperty(anyLine, async ({expected, line}) => {
        const words = await new Parser(line, config).words(definition, line).catch(String)
        expect(words, command.id).to.deep.equal(expected)
      })
      await fc.assert(keepsOrder, {numRuns: scaled({small: 25, full: 500})})
    }
  })
})
