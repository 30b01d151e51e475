import fs from 'node:fs'
import {expect} from 'chai'

const BLOCK = /^ *```(\w*)[^\n]*\n(.*?)^ *```$/gms
/** In the reference, a command's heading and summary are followed by its usage, where brackets mark optional parts. */
const USAGE = /^## homelab .*?```\w*\n.*?```/gms

/** The commands of a page that people paste, without their quoted parts. Scripts are saved to a file instead. */
function pastedLines(page: string): string[] {
  const blocks = [...fs.readFileSync(page, 'utf8').replaceAll(USAGE, '').matchAll(BLOCK)]
  return blocks.flatMap(([, language, body = '']) => {
    const isShell = /^(ba)?sh$/.test(language ?? '') && !body.startsWith('#!')
    const lines = body.replaceAll('\\\n', ' ').split('\n')
    const commands = lines.filter((line) => isShell || line.startsWith('$ '))
    return commands.map((line) => `${page}: ${line.replaceAll(/'[^']*'|"[^"]*"/g, 'QUOTED')}`)
  })
}

describe('commands in the documentation and the help examples', () => {
  const docs = fs.readdirSync('docs', {recursive: true, encoding: 'utf8'}).map((name) => `docs/${name}`)
  const pages = [...fs.readdirSync('.'), ...docs].filter((name) => name.endsWith('.md'))
  const lines = pages.flatMap((page) => pastedLines(page))

  it('the examples of the help are among the checked commands', () => {
    expect(lines).to.include('docs/reference/commands/proxmox-vm.md: $ homelab proxmox vm ssh web')
  })

  it('no command has a comment, which an interactive zsh passes as arguments', () => {
    expect(lines.filter((line) => /\s#/.test(line))).to.deep.equal([])
  })

  it('no remote path continues after a quoted address, where PowerShell starts a new argument', () => {
    expect(pages.filter((page) => /"\$\(homelab [^"]*\)":/.test(fs.readFileSync(page, 'utf8')))).to.deep.equal([])
  })

  it('no command has unquoted brackets or braces, which zsh and PowerShell interpret', () => {
    expect(lines.filter((line) => /\[\S|(?<!\$)\{\S/.test(line))).to.deep.equal([])
  })
})
