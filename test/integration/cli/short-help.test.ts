import {expect} from 'chai'
import {COMMON_FLAGS} from '../../../src/cli/common-flags.js'
import {runCommand} from '../../helpers/cli/run-command.js'

const help = async (id: string, flag: string) =>
  (await runCommand([...id.split(':'), flag], {terminalWidth: 80})).stdout
const flagsIn = (page: string) =>
  [...page.slice(page.indexOf('FLAGS\n')).matchAll(/^ {2}(?:-\w, | {4})?--(?:\[no-\])?([\w-]+)/gm)].map(
    ([, name]) => name,
  )

describe('the short help', () => {
  it('-h shows the chosen common flags, and --help starts with them', async () => {
    for (const [id, names] of Object.entries(COMMON_FLAGS)) {
      expect(flagsIn(await help(id, '-h')), id).to.deep.equal(names)
      expect(flagsIn(await help(id, '--help')).slice(0, names.length), id).to.deep.equal(names)
    }
  })

  it('a first flag without a short form is aligned with the others', async () => {
    expect(await help('proxmox:template:build', '-h')).to.match(/^ {6}--name.*\n {6}--nodes/m)
  })

  it('-h of other commands leaves out rare flags', async () => {
    const flags = flagsIn(await help('proxmox:vm:delete', '-h'))
    expect(flags).to.include.members(['force', 'yes'])
    expect(flags).not.to.include('print-native')
  })
})
