import {expect} from 'chai'
import {allCommands, runCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

async function fieldsInHelp(words: readonly string[]): Promise<string[]> {
  const {stdout} = await runCommand([...words, '--help'])
  const [, fields] = /^JSON FIELDS\n([^]*?)\n\s*\n/m.exec(stdout) ?? []
  return fields?.trim().split(/,\s+/) ?? []
}

const WITHOUT_FIELDS = [
  // These print no result of their own.
  'autopilot:worker',
  'help',
  'proxmox:lxc:resume',
  'proxmox:lxc:suspend',
  'proxmox:storage:add',
  // All keys are those of the server.
  'proxmox:cluster:options',
]

// `runCommand` compares the result of every command in every test with these fields.
describe('the JSON fields in the help', () => {
  let cluster: TestCluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.stop())

  it('every command with a result names its fields, also under an alias', async () => {
    const unnamed: string[] = []
    for (const {id} of await allCommands()) {
      if ((await fieldsInHelp(id.split(':'))).length === 0) unnamed.push(id)
    }

    expect(unnamed).to.have.members(WITHOUT_FIELDS)
  })

  it('names the fields for several targets, for a plan and for all contexts', async () => {
    const start = await runCommand(['proxmox', 'vm', 'start', '--help'])
    expect(start.stdout).to.contain('For several targets: results, summary')
    expect(start.stdout).to.match(/With --dry-run: .*dryRun/)

    const list = await runCommand(['proxmox', 'vm', 'list', '--help'])
    expect(list.stdout).to.contain('With --all-contexts: context')
  })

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
