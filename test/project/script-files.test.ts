import {expect} from 'chai'
import {withoutComments} from '../../src/domain/shell/script.js'
import {embeddedScripts, shellScripts} from '../helpers/files/script-files.js'

/** What a shell, awk, a login or sudo sets. */
const STANDARD_VARIABLES = ['HOME', 'NF', 'PATH', 'PPID', 'PWD', 'SUDO_UID']

describe('script files', () => {
  const scripts = embeddedScripts()

  it('each begins with its purpose, arguments and output, and where it runs', () => {
    expect(scripts).not.to.be.empty
    const header = /^(?:#!.*\n)?# \S.*\n(?:#.*\n)*# Arguments: .+\n(?:#.*\n)*# Output: .+\n(?:#.*\n)*# Runs: .+\n/
    expect(scripts.filter(({text}) => !header.test(text)).map(({name}) => name)).to.deep.equal([])
  })

  // Scripts are sent as Latin-1, and through a guest agent that accepts only ASCII.
  it('each is plain ASCII', () => {
    expect(scripts.filter(({text}) => /[^\n -~]/.test(text)).map(({name}) => name)).to.deep.equal([])
  })

  // ShellCheck takes a name in capitals for a part of the environment, and would miss a mistake in it.
  it('each names the source of every variable in capitals', () => {
    const unknown: string[] = []
    for (const {name, text} of scripts.filter((script) => script.name.endsWith('.sh'))) {
      const code = withoutComments(text)
      const declared =
        text
          .match(/^# (?:Variables|Needs|Environment): .+/gm)
          ?.join(' ')
          .split(/\W+/) ?? []
      const known = [...STANDARD_VARIABLES, ...declared, ...(code.match(/\w+(?==)/g) ?? [])]
      const used = [...code.matchAll(/(?<!\\)\$\{?([A-Z][A-Z_]+)\b/g)].map(([, variable]) => variable!)
      unknown.push(...used.filter((variable) => !known.includes(variable)).map((variable) => `${name}: ${variable}`))
    }

    expect(unknown).to.deep.equal([])
  })

  it('every exception from ShellCheck has its reason beside it', () => {
    const unexplained = shellScripts().filter(({text}) => /# shellcheck disable=\S+$/m.test(text))
    expect(unexplained.map(({name}) => name)).to.deep.equal([])
  })
})
