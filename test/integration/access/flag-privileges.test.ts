import fs from 'node:fs'
import {expect} from 'chai'
import {globalFlags} from '../../../src/cli/global-flags.js'
import type {ParsedCommandLine} from '../../../src/domain/access/command-line.js'
import {recordedUses} from '../../../src/domain/access/command-privileges.js'
import {flagGrants} from '../../../src/domain/access/flag-privileges.js'
import {poolGrants} from '../../../src/domain/access/pool-visibility.js'
import {RECORDED_PRIVILEGES} from '../../../src/domain/access/recorded-privileges.js'
import {usesSeed} from '../../../src/domain/access/seed-privileges.js'
import {grantsByRule} from '../../../src/services/access/command-access.js'
import {allCommands} from '../../helpers/cli/run-command.js'

const LIST = 'test/integration/access/flags-without-privileges.txt'

const INSTRUCTIONS = `"auth role" may print a role that is too small for them. For each flag, do one of these:

1. If the flag needs no further privilege on Proxmox VE, add its line above to
   ${LIST}.
2. If it needs one, add a rule to src/domain/access/flag-privileges.ts, such as
   {commands: ['node services'], with: ['--down'], grants: ['/ Sys.Audit']}
3. If you do not know, measure it: use the flag in a transcript, delete the command's lines from
   src/domain/access/recorded-privileges.ts, and run
   RECORD=1 npx mocha test/integration/access/command-privileges.test.ts

docs/development/add-a-flag.md has the details.`

interface CommandFlag {
  /** The command's words, without `proxmox`. */
  readonly command: string
  readonly name: string
  readonly allowNo?: boolean
}

const label = ({command, name}: CommandFlag): string => `${command}: --${name}`

/** Returns the flags of all `proxmox` commands, except the global ones. */
async function proxmoxFlags(): Promise<readonly CommandFlag[]> {
  const commands = await allCommands()
  const aliases = new Set(commands.flatMap((command) => [...command.aliases, ...command.hiddenAliases]))
  return commands
    .filter(({id}) => id.startsWith('proxmox:') && !aliases.has(id))
    .flatMap(({flags, id}) => {
      const command = id.split(':').slice(1).join(' ')
      return Object.values(flags).map((flag) => ({...flag, command}))
    })
    .filter(({name}) => !(name in globalFlags))
}

/** Returns a label for each pair of a command and a flag in the list. Its first lines describe the format. */
function listedFlags(): readonly string[] {
  const text = fs.readFileSync(new URL(`../../../${LIST}`, import.meta.url), 'utf8')
  const entries = text
    .replaceAll(/^#.*/gm, '')
    .trim()
    .split(/\n+(?=\S)/)
  return entries.flatMap((entry) => {
    const [commands = '', flags = ''] = entry.split(':')
    return commands
      .split(',')
      .flatMap((pattern) => expand(wordsOf(pattern)))
      .flatMap((command) => wordsOf(flags).map((flag) => `${command}: ${flag}`))
  })
}

const wordsOf = (text: string): string[] => text.trim().split(/\s+/)

/** Turns the words of `lxc|vm start` into `lxc start` and `vm start`. */
function expand([first = '', ...rest]: readonly string[]): string[] {
  const choices = first.split('|')
  if (rest.length === 0) return choices
  return choices.flatMap((choice) => expand(rest).map((tail) => `${choice} ${tail}`))
}

/** A command line with one flag. It has a value only if the rule of that flag needs one. */
function lineWith(command: string, flag: string): ParsedCommandLine {
  const args = flag === '--selector' ? [flag, 'pool=lab'] : [flag]
  const line = {command: `proxmox ${command}`, args, options: [flag], words: []}
  return /^(?:lxc|vm) create$/.test(command) ? {...line, newGuests: [[[flag.slice(2), '']]]} : line
}

const spellingsOf = ({allowNo, name}: CommandFlag): string[] =>
  allowNo === true ? [`--${name}`, `--no-${name}`] : [`--${name}`]

/** True if the flag is in a record that `auth role` reads, or if it refuses the command for lack of records. */
function isRecorded(flag: CommandFlag, release: string): boolean {
  const line = lineWith(flag.command, '--unknown')
  if (grantsByRule(line, release) !== undefined) return false

  const uses = recordedUses(line, release)
  const recorded = uses.flatMap(({options}) => options)
  return uses.length === 0 || spellingsOf(flag).some((spelling) => recorded.includes(spelling))
}

/** True if a rule knows the flag, and so treats it differently from an unknown one. */
function hasRule(flag: CommandFlag, release: string): boolean {
  const rulesFor = (spelling: string): string => {
    const line = lineWith(flag.command, spelling)
    return [grantsByRule(line, release), flagGrants(line, release), poolGrants(line), usesSeed(line)].join()
  }

  return spellingsOf(flag).some((spelling) => rulesFor(spelling) !== rulesFor('--unknown'))
}

describe('the privileges of flags', () => {
  it('every flag of a proxmox command is in a record, a rule or the list of flags without privileges', async () => {
    const listed = new Set(listedFlags())
    const releases = Object.keys(RECORDED_PRIVILEGES)
    const missing = (await proxmoxFlags())
      .filter((flag) => flag.command.split(' ')[0] !== 'guest' && !listed.has(label(flag)))
      .filter((flag) => !releases.every((release) => isRecorded(flag, release)))
      .filter((flag) => !releases.some((release) => hasRule(flag, release)))
      .map(label)
    if (missing.length > 0) {
      expect.fail(`The privileges of these flags are unknown:\n\n${missing.join('\n')}\n\n${INSTRUCTIONS}`)
    }
  })

  it('a guest command has only flags of its vm command, whose privileges it uses', async () => {
    const flags = (await proxmoxFlags()).map(label)
    const ofGuest = flags.filter((flag) => flag.startsWith('guest ')).map((flag) => flag.replace('guest', 'vm'))
    expect(flags).to.include.members(ofGuest)
  })

  it('the list of flags without privileges names only flags that exist', async () => {
    const existing = new Set((await proxmoxFlags()).map(label))
    const stale = listedFlags().filter((flag) => !existing.has(flag))
    expect(stale, `remove these from ${LIST}`).to.deep.equal([])
  })
})
