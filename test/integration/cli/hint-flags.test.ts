import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {allCommands} from '../../helpers/cli/run-command.js'

const FLAG = /(?<![\w-])--[a-z][a-z\d-]*/g
/** A suggested command ends with its sentence, its string, or where a shell or another program takes over. */
const SUGGESTION = /homelab ((?:(?![.;,:](?: |$)| -- | [|&]|\)|homelab )[^`'"\n])*)/g

function linesIn(folder: string): {file: string; line: string}[] {
  const files = fs.readdirSync(folder, {recursive: true, encoding: 'utf8'}).filter((name) => name.endsWith('.ts'))
  return files.flatMap((name) => {
    const file = path.join(folder, name)
    // The values of placeholders are unknown here.
    const text = fs
      .readFileSync(file, 'utf8')
      .replaceAll('${commandTopic(type)}', 'vm')
      .replaceAll(/\$\{[^{}]*\}/g, 'X')
    return text.split('\n').map((line) => ({file, line}))
  })
}

describe('flags in hints', () => {
  const flagsOf = new Map<string, ReadonlySet<string>>()
  before(async () => {
    for (const {aliases, flags, id} of await allCommands()) {
      const names = Object.values(flags).flatMap((flag) => [
        flag.name,
        ...(flag.aliases ?? []),
        ...(flag.type === 'boolean' && flag.allowNo ? [`no-${flag.name}`] : []),
      ])
      for (const name of [id, ...aliases]) {
        flagsOf.set(name.replaceAll(':', ' '), new Set(['--help', ...names.map((flag) => `--${flag}`)]))
      }
    }
  })

  function unknownFlags(command: string, text: string): string[] {
    const words = command.split(' ')
    const names = words.map((_, index) => words.slice(0, index + 1).join(' ')).reverse()
    const known = names.map((name) => flagsOf.get(name) ?? flagsOf.get(`proxmox ${name}`)).find(Boolean)
    return known === undefined ? [] : (text.match(FLAG) ?? []).filter((flag) => !known.has(flag))
  }

  it('every command that the source suggests has the flags that follow it', () => {
    const wrong = linesIn('src').flatMap(({file, line}) =>
      [...line.matchAll(SUGGESTION)].flatMap(([, command = '']) =>
        unknownFlags(command, command).map((flag) => `${file}: ${flag} in homelab ${command}`),
      ),
    )
    expect(wrong).to.deep.equal([])
  })

  it('a hint without a command names only flags of the command that gives it', () => {
    const autopilotCommandOf = (file: string) => (file.endsWith('/login.ts') ? 'autopilot init' : 'autopilot restore')
    const owners: (readonly [folder: string, command: (file: string) => string])[] = [
      ['src/commands', (file) => file.slice('src/commands/'.length, -3).replaceAll('/', ' ')],
      ['src/autopilot/setup/init', () => 'autopilot init'],
      ...['esxi', 'libvirt', 'plugin', 'proxmox'].map(
        (platform) => [`src/autopilot/platforms/${platform}`, autopilotCommandOf] as const,
      ),
    ]
    const wrong = owners.flatMap(([folder, commandOf]) =>
      linesIn(folder)
        .filter(({line}) => /\bhint: /.test(line) && !/homelab[ `]/.test(line))
        .flatMap(({file, line}) => unknownFlags(commandOf(file), line).map((flag) => `${file}: ${flag}`)),
    )
    expect(wrong).to.deep.equal([])
  })
})
