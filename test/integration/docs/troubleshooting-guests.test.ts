import fs from 'node:fs'
import {expect} from 'chai'
import {splitCommand} from '../../../src/domain/text/split-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ROOT_LOGIN} from '../../helpers/resources/whole-cluster.js'

interface Scenario {
  /** The heading in the guide. An ellipsis stands for a variable part of the message. */
  readonly entry: string
  readonly command: string
  cause?(): Promise<unknown>
  /** Follows the hint. Resolves to a flag if the hint says to add one. */
  follow(hint: string): Promise<string | void>
}

/** The `homelab proxmox` commands in a hint, without these two words. */
function commandsIn(hint: string): string[] {
  return hint.match(/(?<=homelab proxmox ).+?(?=[.;] |\)|$)/g) ?? []
}

describe('troubleshooting guide: working with guests', () => {
  let cluster: TestCluster
  beforeEach(async () => {
    cluster = await startCluster()
  })
  afterEach(() => cluster.stop())

  const run = (line: string, env = {}) =>
    cluster.run(['proxmox', ...splitCommand(line)!, '--json'], {env: {HOMELAB_POLL_INTERVAL: '5ms', ...env}})
  const guests = () => cluster.simulator.world.store.of('guests')
  const lock = (vmid: number) => cluster.simulator.faults.add({kind: 'lock', vmid, lock: 'backup'})

  async function succeed(line: string, env = {}): Promise<void> {
    const {exitCode, stdout} = await run(line, env)
    expect(exitCode, `${line}\n${stdout}`).to.equal(0)
  }

  async function unlockAsRoot(hint: string): Promise<void> {
    const [listTasks, unlock] = commandsIn(hint)
    await succeed(listTasks!)
    await succeed(`${unlock} --yes`, ROOT_LOGIN)
  }

  /** With a token, `unlock` prints a command for the node. The simulator lacks it, so this applies its effect. */
  async function unlockOnNode(hint: string): Promise<void> {
    const [, unlock] = commandsIn(hint)
    const {error} = (await run(`${unlock} --yes`)).json()
    const [, node, program, vmid] = /on node (\S+): (qm|pct) unlock (\d+)$/.exec(error.hint)!
    const guest = guests().get(Number(vmid))!
    expect(guest).to.include({node, type: program === 'qm' ? 'qemu' : 'lxc'})
    const {lock: _, ...config} = guest.config
    guests().update(guest.vmid, {config})
  }

  const scenarios: readonly Scenario[] = [
    {entry: 'cannot prompt (…)', command: 'vm delete scratch', follow: async (hint) => /--\S+/.exec(hint)?.[0]},
    {entry: '… is locked (…)', command: 'vm start scratch', cause: () => lock(103), follow: unlockAsRoot},
    {entry: '… is locked (…)', command: 'vm set scratch cores=3', cause: () => lock(103), follow: unlockOnNode},
    {entry: '… is locked (…)', command: 'lxc set proxy cores=3', cause: () => lock(201), follow: unlockOnNode},
    {
      entry: 'QEMU guest agent is not running',
      command: 'vm agent ping git',
      cause: () => succeed('vm suspend git'),
      follow: (hint) => succeed(commandsIn(hint.slice(hint.indexOf('paused')))[0]!),
    },
    {
      entry: 'No QEMU guest agent configured',
      command: 'vm agent ping git',
      async cause() {
        await succeed('vm set git agent=0')
        await succeed('vm reboot git')
      },
      async follow(hint) {
        for (const command of commandsIn(hint)) await succeed(command)

        await cluster.simulator.advance(60)
      },
    },
    {
      entry: 'no quorum',
      command: 'pool create media',
      async cause() {
        for (const node of ['pve2', 'pve3']) await cluster.simulator.powerOff(node)

        await cluster.simulator.advance(30)
      },
      async follow(hint) {
        const {nodes} = (await run(commandsIn(hint)[0]!)).json()
        for (const {node, status} of nodes) if (status === 'offline') await cluster.simulator.powerOn(node)

        await cluster.simulator.advance(60)
      },
    },
  ]

  it('every entry about guests has a scenario', () => {
    const sections = fs.readFileSync('docs/troubleshooting.md', 'utf8').split(/^## /m)
    const section = sections.find((text) => text.startsWith('Working with guests'))!
    const headings = section.replaceAll('`', '').match(/(?<=^### ).+/gm)
    expect(headings).to.have.members([...new Set(scenarios.map(({entry}) => entry))])
  })

  for (const scenario of scenarios) {
    const {command, entry} = scenario
    it(`${command} succeeds after following the hint of "${entry}"`, async () => {
      await scenario.cause?.()
      const {error} = (await run(command)).json()
      for (const fragment of entry.split('…')) expect(error?.message).to.contain(fragment)

      const flag = await scenario.follow(error.hint)
      await succeed(`${command} ${flag ?? ''}`)
    })
  }
})
