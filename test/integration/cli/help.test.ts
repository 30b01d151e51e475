import {expect} from 'chai'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'

/** The headings of a help page, in their order. */
const headings = (text: string) => text.split('\n').filter((line) => /^[A-Z][A-Z -]+$/.test(line))

describe('a help topic', () => {
  for (const [topic, field] of [
    ['flags', 'description'],
    ['exit-codes', 'meaning'],
  ] as const) {
    it(`help ${topic} fits into 80 columns without losing a word`, async () => {
      const {stdout} = await runCommand(['help', topic], {terminalWidth: 80})
      expect(stdout.split('\n').filter((line) => line.length > 80)).to.deep.equal([])
      const rows = (await runCommand(['help', topic, '--json'])).json()
      for (const row of rows) expect(stdout.replaceAll(/\s+/g, ' ')).to.include(row[field])
    })
  }
})

describe('the help of a command', () => {
  it('the help has a short usage line, the description, the examples and the grouped flags', async () => {
    const {exitCode, stdout} = await runCommand(['proxmox', 'vm', 'stop', '--help'])
    expect(exitCode).to.equal(0)
    expect(stdout).to.match(/USAGE\n {2}\$ homelab proxmox vm stop \[NAME\.{3}\] \[flags\]\n/)
    const order = headings(stdout)
    expect(order.filter((name) => ['USAGE', 'EXAMPLES', 'FLAGS', 'SELECTION', 'WAITING'].includes(name))).to.deep.equal(
      ['USAGE', 'EXAMPLES', 'FLAGS', 'SELECTION', 'WAITING'],
    )
  })

  it('the help leaves the global flags to their own page', async () => {
    const {stdout} = await runCommand(['proxmox', 'vm', 'list', '--help'])
    expect(stdout).not.to.contain('--no-project')
    expect(stdout.trimEnd().split('\n').at(-1)).to.contain('homelab help flags')
    const page = await runCommand(['help', 'flags'])
    const [command] = await allCommands()
    const globals = Object.entries(command?.flags ?? {}).filter(([, flag]) => flag.helpGroup === 'Global')
    expect(globals.map(([name]) => name)).to.include.members(['json', 'output', 'jq', 'context'])
    for (const [name] of globals) expect(page.stdout).to.contain(`--${name}`)
  })

  it('the help lists every flag of the command', async () => {
    for (const {flags, id} of (await allCommands()).filter(({id}) => /^proxmox:(vm|job|snapshot):/.test(id))) {
      const {stdout} = await runCommand([...id.split(':'), '--help'])
      for (const [name, flag] of Object.entries(flags)) {
        if (flag.helpGroup !== 'Global' && flag.hidden !== true) {
          expect(stdout, id).to.match(new RegExp(`--(\\[no-\\])?${name}\\b`))
        }
      }
    }
  })

  it('keeps examples on one line, so that they can be copied', async () => {
    const {stdout} = await runCommand(['proxmox', 'vm', 'create', '--help'], {terminalWidth: 60})
    expect(stdout).to.match(/^ {2}# .*\n {2}\$ homelab proxmox vm create web --image https:\S+ .* --wait-for tcp:22$/m)
  })
})
