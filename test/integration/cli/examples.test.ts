import fs from 'node:fs'
import {expect} from 'chai'
import {parseCommandLine, unknownFlag} from '../../../src/domain/access/command-line.js'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {allCommands} from '../../helpers/cli/run-command.js'

/** Bash expands `!` from its history, even in double quotes, unless a space or `=` follows. */
function expandsHistory(line: string): boolean {
  const exposed = line.replaceAll(/("[^"]*")|'[^']*'/g, '$1')
  return /![^\s=]/.test(exposed)
}

describe('hints in the transcripts', () => {
  it('no suggested command has an exclamation mark that Bash would expand', () => {
    const folder = 'test/integration/transcripts'
    const files = fs.readdirSync(folder).filter((name) => name.endsWith('.txt'))
    const lines = files.flatMap((name) => fs.readFileSync(`${folder}/${name}`, 'utf8').split('\n'))
    const output = lines.filter((line) => !/^[$?!] /.test(line))
    const suggested = output.flatMap((line) => line.match(/(?<!!)homelab [a-z][^"]*/g) ?? [])
    expect(suggested).not.to.deep.equal([])
    expect(suggested.filter((line) => expandsHistory(line))).to.deep.equal([])
  })
})

describe('examples in the help', () => {
  let examples: string[]

  before(async () => {
    examples = (await allCommands()).flatMap(({examples: own = [], id}) =>
      own.map((example) =>
        (typeof example === 'string' ? example : example.command)
          .replaceAll('<%= config.bin %>', 'homelab')
          .replaceAll('<%= command.id %>', id.replaceAll(':', ' ')),
      ),
    )
    expect(examples).not.to.deep.equal([])
  })

  it('no example has a placeholder', () => {
    expect(examples.filter((line) => /…|\.\.\.|<[\w-]+>|\bundefined\b/.test(line))).to.deep.equal([])
  })

  it('no example has an exclamation mark that Bash would expand', () => {
    expect(examples.filter((line) => expandsHistory(line))).to.deep.equal([])
  })

  it('every example without a pipe uses only flags of its command', async () => {
    const commands = await allCommands()
    const wrong = examples.filter((example) => {
      const line = /[|&]/.test(example) ? undefined : parseCommandLine(splitCommand(example) ?? [], commands)
      const command = commands.find(({id}) => id === line?.command.replaceAll(' ', ':'))
      return command !== undefined && unknownFlag(line!.args, {...command.flags, help: {type: 'boolean'}}) !== undefined
    })
    expect(wrong).to.deep.equal([])
  })
})
