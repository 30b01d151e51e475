import {expect} from 'chai'

import {COMMON_FLAGS} from '../../src/cli/common-flags.js'
import {allCommands, runCommand} from '../helpers/run-command.js'

const help = async (id: string, flag: string) =>
  (await runCommand([...id.split(':'), flag], {terminalWidth: 80})).stdout
const flagsIn = (page: string) =>
  [...page.slice(page.indexOf('FLAGS\n')).matchAll(/^ {2}(?:-\w, | {4})?--(?:\[no-\])?([\w-]+)/gm)].map(
    ([, name]) => name,
  )

describe('the short help', () => {
  it('-h of every command has at most 40 lines at 80 columns', async () => {
    for (const {id} of await allCommands()) {
      const page = await help(id, '-h')
      const rows = page
        .split('\n')
        .slice(0, -1)
        .flatMap((line) => line.match(/.{1,80}/g) ?? [''])
      expect(rows.length, id).to.be.at.most(40)
      expect(page, id).to.include('USAGE').and.include(' --help\n')
    }
  })

  it('-h shows the chosen common flags, and --help starts with them', async () => {
    for (const [id, names] of Object.entries(COMMON_FLAGS)) {
      expect(flagsIn(await help(id, '-h')), id).to.deep.equal(names)
      expect(flagsIn(await help(id, '--help')).slice(0, names.length), id).to.deep.equal(names)
    }
  })

  it('a first flag without a short form is aligned with the others', async () => {
    expect(await help('proxmox:lxc:create', '-h')).to.match(/^ {6}--cores.*\n {6}--memory/m)
  })

  it('-h of other commands leaves out rare flags', async () => {
    const flags = flagsIn(await help('proxmox:vm:delete', '-h'))
    expect(flags).to.include.members(['force', 'yes'])
    expect(flags).not.to.include('print-native')
  })
})
