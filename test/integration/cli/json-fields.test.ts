import {expect} from 'chai'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

async function fieldsInHelp(words: readonly string[]): Promise<string[]> {
  const {stdout} = await runCommand([...words, '--help'])
  const [, fields] = /^JSON FIELDS\n([^]*?)\n\s*\n/m.exec(stdout) ?? []
  return fields?.trim().split(/,\s+/) ?? []
}

/** Commands for each way that the fields are found, and the flags that add fields. They run in this order. */
const SAMPLES: readonly (readonly [command: string, args: string])[] = [
  ['vm create', 'fresh ubuntu-22.04 --start --wait-for ip4'],
  ['vm create', 'fresh ubuntu-22.04 --if-not-exists'],
  ['lxc create', 'cache debian-12 --storage nas'],
  ['vm list', '--ips'],
  ['lxc list', ''],
  ['vm show', 'db --ips'],
  ['lxc show', 'dns'],
  ['vm config show', 'db'],
  ['vm cloudinit show', 'fresh'],
  ['vm disk list', 'db'],
  ['vm nic list', 'db'],
  ['snapshot create', 'db first'],
  ['snapshot list', 'db'],
  ['snapshot show', 'db first'],
  ['job create', 'db --id extra --schedule 02:00 --storage nas'],
  ['job list', ''],
  ['job show', 'extra'],
  ['backup list', ''],
  ['node list', ''],
  ['node show', 'pve1'],
  ['storage list', ''],
  ['storage show', 'nas'],
  ['task list', ''],
  ['iso list', ''],
  ['template list', ''],
  ['pool create', 'family'],
  ['pool list', ''],
  ['user create', 'ann@pam --role PVEAuditor'],
  ['user list', ''],
  ['user show', 'ann@pam'],
  ['token create', 'ann@pam!ci'],
  ['network create', 'vmbr7 --node pve1 --type bridge'],
  ['network list', '--node pve1'],
]

describe('the JSON fields in the help', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
    await cluster.run(['proxmox', 'backup', 'run', 'dns', '--storage', 'nas'])
  })
  after(() => cluster.stop())

  it('every list, show and create command names its fields, also under an alias', async () => {
    const ids = (await allCommands()).map(({id}) => id).filter((id) => /:(create|list|show)$/.test(id))
    expect(ids.length).to.be.greaterThan(100)
    for (const id of [...ids, 'proxmox:snapshot:ls']) {
      expect(await fieldsInHelp(id.split(':')), id).not.to.deep.equal([])
    }
  })

  for (const [command, args] of SAMPLES) {
    it(`names every field that ${command} ${args} prints`, async () => {
      const words = ['proxmox', ...command.split(' ')]
      const outcome = await cluster.run([...words, ...args.split(' ').filter(Boolean), '--json'])
      expect(outcome.exitCode, outcome.stdout).to.equal(0)
      const printed = [outcome.json<object>()].flat().flatMap((row) => Object.keys(row))
      expect(printed).not.to.deep.equal([])
      expect(await fieldsInHelp(words)).to.include.members([...new Set(printed)])
    })
  }

  it('names no other fields for a result without optional ones', async () => {
    const created = await cluster.run(['proxmox', 'group', 'create', 'family', '--json'])
    expect(await fieldsInHelp(['proxmox', 'group', 'create'])).to.have.members(Object.keys(created.json()))
  })

  it('--json a,b accepts every named field, also without a value', async () => {
    const fields = await fieldsInHelp(['proxmox', 'vm', 'show'])
    const outcome = await cluster.run(['proxmox', 'vm', 'show', 'db', '--json', fields.join(',')])
    expect(outcome.json()).to.include({name: 'db'}).and.not.to.have.property('lock')
  })
})
