import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {captureOutput} from '@oclif/test'
import {expect} from 'chai'
import type {BaseCommand} from '../../../src/cli/base-command.js'
import {dryRunFlag} from '../../../src/cli/flags.js'
import {globalFlags} from '../../../src/cli/global-flags.js'
import type {Column} from '../../../src/cli/output/columns.js'
import {resolveRuntime} from '../../../src/cli/process/runtime.js'
import {allCommands, commandConfig, runCommand} from '../../helpers/cli/run-command.js'
import {expectSameText} from '../../helpers/same-text.js'

const FLAGS = fileURLToPath(new URL('../../fixtures/command-flags.txt', import.meta.url))
const COLUMNS = fileURLToPath(new URL('../../fixtures/command-columns.txt', import.meta.url))

/** In both recordings, only the names of commands are not indented. */
const COMMAND_NAMES = /^\S.*/gm

/** What a script can give to a command: no texts, and nothing that every command has. */
async function commandLines(): Promise<string> {
  const commands = await allCommands()
  const aliases = new Set(commands.flatMap((command) => command.aliases))
  const isGlobal = (name: string) => commands.every(({flags}) => name in flags)
  const lines = commands
    .filter(({id}) => !aliases.has(id))
    .flatMap(({args, flags, id, strict}) => [
      `${id.replaceAll(':', ' ')}${strict === false ? ' …' : ''}`,
      ...Object.values(args).map(({name, required}) => `  ${name}${required === true ? ' required' : ''}`),
      ...Object.values(flags)
        .filter(({name}) => !isGlobal(name))
        .map((flag) => {
          const facts = FACTS.map((key) => [key, (flag as Record<string, unknown>)[key]] as const)
          const told = facts.filter(
            ([, value]) => value !== undefined && value !== false && typeof value !== 'function',
          )
          return `  --${flag.name}${flag.type === 'option' ? '=' : ''}${told.map(([key, value]) => ` ${key}=${String(value)}`).join('')}`
        }),
    ])
  return `${lines.join('\n')}\n`
}

const FACTS = [
  'char',
  'required',
  'multiple',
  'delimiter',
  'default',
  'options',
  'allowNo',
  'exclusive',
  'dependsOn',
  'exactlyOne',
]

/** The columns of lists, as tables and `--columns` have them. */
async function columnLines(): Promise<string> {
  const config = await commandConfig()
  const aliases = new Set(config.commands.flatMap((command) => command.aliases))
  const lines: string[] = []
  for (const command of config.commands.filter(({id}) => !aliases.has(id))) {
    const List = (await command.load()) as unknown as new (...args: unknown[]) => {
      readonly columns?: readonly Column<object>[]
    }
    const {columns} = new List([], config)
    if (columns === undefined) continue

    lines.push(command.id.replaceAll(':', ' '))
    for (const {format, key, terminal: _terminal, ...facts} of columns) {
      lines.push(
        `  ${[key, ...Object.entries(facts).map((fact) => fact.join('='))].join(' ')}${format === undefined ? '' : ' formatted'}`,
      )
    }
  }

  return `${lines.join('\n')}\n`
}

describe('every command', () => {
  it('the command list matches the recording (update it with RECORD=1)', async () => {
    const lines = await columnLines()
    if (process.env['RECORD']) fs.writeFileSync(COLUMNS, lines)

    expectSameText(lines, fs.readFileSync(COLUMNS, 'utf8'), COMMAND_NAMES)
  })

  it('the flags and arguments match the recording (update them with RECORD=1)', async () => {
    const lines = await commandLines()
    if (process.env['RECORD']) fs.writeFileSync(FLAGS, lines)

    expectSameText(lines, fs.readFileSync(FLAGS, 'utf8'), COMMAND_NAMES)
  })

  it('every command with --dry-run ends its text with the closing line, and prints none with JSON', async () => {
    const config = await commandConfig()
    Object.assign(resolveRuntime(config), {onSignal: () => () => {}, setExitCode: () => {}})
    const commands = config.commands.filter(({flags}) => 'dry-run' in flags)
    expect(commands.map(({id}) => id)).to.include.members(['proxmox:vm:create', 'autopilot:restore'])

    for (const command of commands) {
      // Only the work is replaced, which needs arguments and a server. The command keeps its own life cycle.
      class Preview extends ((await command.load()) as unknown as typeof BaseCommand) {
        async run(): Promise<object> {
          await this.parse({flags: dryRunFlag, baseFlags: globalFlags})
          return this.present({}, {text: 'the plan'})
        }
      }

      const run = (flag: string) => captureOutput(() => new Preview(['--dry-run', '--no-input', flag], config)._run())
      expect(await run('--quiet'), command.id).to.include({
        stdout: 'the plan\n',
        stderr: 'dry run: nothing was changed\n',
      })
      expect(await run('--json'), command.id).to.include({stdout: '{}\n', stderr: ''})
    }
  })

  it('every command has the global flags, a summary and an example', async () => {
    const commands = await allCommands()
    expect(commands.length).to.be.greaterThan(40)
    for (const {id, flags, summary, examples} of commands) {
      expect(Object.keys(flags), id).to.include.members([
        'json',
        'output',
        'jq',
        'quiet',
        'verbose',
        'debug',
        'no-input',
      ])
      expect(summary, id).to.match(/\.$/)
      expect(examples?.length ?? 0, id).to.be.greaterThan(0)
    }
  })

  it('every entry command has an example with the right number of arguments', async () => {
    const commands = (await allCommands()).filter(({flags, id}) => 'dry-run' in flags && /:(create|add|set)$/.test(id))
    for (const {args, examples = [], id, strict} of commands) {
      for (const example of examples) {
        const text = typeof example === 'string' ? example : example.command
        const [, words = ''] = /command\.id %>(.*)$/m.exec(text) ?? []
        const given = words
          .split(/ --?[a-z]/)[0]!
          .trim()
          .split(/ +/)
          .filter(Boolean).length
        const required = Object.values(args).filter((arg) => arg.required === true).length
        if (words !== '' && strict !== false) {
          const isOpenEnded = Object.values(args).some((arg) => arg.multiple === true)
          expect(given, `${id}: ${text}`).to.be.within(required, isOpenEnded ? Infinity : Object.keys(args).length)
        }
      }
    }
  })

  it('the help names the value of every flag', async () => {
    const nameless = (await allCommands()).flatMap(({flags, id}) =>
      Object.entries(flags).flatMap(([name, flag]) =>
        flag.type === 'option' && flag.helpValue === undefined && flag.options === undefined ? [`${id} --${name}`] : [],
      ),
    )
    expect(nameless).to.deep.equal([])
  })

  it('every command accepts --yes and -y', async () => {
    const commands = await allCommands()
    const rejecting: string[] = []
    for (const {id} of commands.filter(({aliases, flags, id}) => !('yes' in flags) && !aliases.includes(id))) {
      // The unknown flag keeps the command from running.
      const {exitCode, stderr} = await runCommand([...id.split(':'), '--yes', '-y', '-Z'])
      if (exitCode === 0 || /unknown flag.*-y/.test(stderr)) rejecting.push(id)
    }

    expect(rejecting).to.deep.equal([])
  })

  it('exec and ssh do not swallow a -y that is meant for the program in the guest', async () => {
    for (const command of ['vm exec', 'lxc exec', 'vm ssh', 'lxc ssh']) {
      const {stderr} = await runCommand(`proxmox ${command} web apt install -y nginx`.split(' '))
      expect(stderr, command).to.include('cannot tell whether -y is for homelab')
    }
  })

  it('every destructive command has its own --yes', async () => {
    const removing = (await allCommands()).filter(({id}) =>
      /:(?:clear|delete|logout|prune|remove|reset|restore|revert|rm|rollback)$/.test(id),
    )
    expect(removing.length).to.be.greaterThan(40)
    expect(removing.flatMap(({flags, id}) => ('yes' in flags ? [] : [id]))).to.deep.equal([])
  })

  it('no description contains manual line wrapping', async () => {
    for (const {description, id} of await allCommands()) {
      expect(description ?? '', id).not.to.match(/^[^-\n].{60,}\n[a-z]/m)
    }
  })

  it('every command for several guests accepts several names', async () => {
    const commands = await allCommands()
    const several = commands.filter(({flags}) => 'selector' in flags && 'all' in flags)
    expect(several.map(({id}) => id)).to.include.members(['proxmox:vm:shutdown', 'proxmox:lxc:delete'])
    for (const {id, strict} of several) expect(strict, id).to.equal(false)
  })
})
