import fs from 'node:fs'
import {expect} from 'chai'

const SOURCES = new URL('../../src/', import.meta.url)

/** The files that may read the name of the running command, and how often. */
const READERS = {
  // Forwards the command, unless a table has its whole name.
  'autopilot/cli/command.ts': 1,
  // These two repeat the command in a hint.
  'autopilot/setup/add/service-command.ts': 1,
  'cli/shell/exec-command.ts': 1,
  // Defines the words and the guest type.
  'cli/base-command.ts': 4,
  // Looks up remote commands, and names the command in usage errors, hints and prompts.
  'cli/command-parser.ts': 7,
  // These two name the command whose --jq filter has failed.
  'cli/printer.ts': 3,
  'cli/work-done.ts': 3,
  // Names the command in the history, and looks up its privileges.
  'cli/session.ts': 3,
}

describe('the name of a command', () => {
  it('is read only where it decides no behavior', () => {
    const readers = fs
      .readdirSync(SOURCES, {encoding: 'utf8', recursive: true})
      .map((file) => file.replaceAll('\\', '/'))
      .filter((file) => /^(cli|commands|autopilot\/(cli|setup))\/.*\.ts$/.test(file))
      .flatMap((file) => {
        const source = fs.readFileSync(new URL(file, SOURCES), 'utf8')
        const uses = source.match(/\b(commandWords|(this|ctor)\.id|(this\.constructor|ctor)\.name)\b/g)
        return uses === null ? [] : [[file, uses.length] as const]
      })

    expect(Object.fromEntries(readers), 'declare a typed member instead').to.deep.equal(READERS)
  })
})
