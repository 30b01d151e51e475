import fs from 'node:fs'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {ROOT_LOGIN} from '../../helpers/resources/whole-cluster.js'

interface Scenario {
  /** The message, as a heading of the guide would give it. An ellipsis stands for a variable part. */
  readonly entry: string
  readonly command: string
  readonly exitCode: number
  cause?(): Promise<unknown>
  /** Follows the hint. Resolves to a flag if the hint says to add one. */
  follow(hint: string): Promise<string | void>
}

/** The `homelab proxmox` commands in a hint, without these two words. */
function commandsIn(hint: string): string[] {
  return hint.match(/(?<=homelab proxmox ).+?(?=[.;] |\)|$)/g) ?? []
}

describe('troubleshooting guide: working with guests', () => {
  const homelab = useHomelab({defaults: () => ({env: {HOMELAB_POLL_INTERVAL: '5ms'}})})

  const guests = () => homelab.cluster.simulator.world.store.of('guests')
  const lock = (vmid: number) => homelab.cluster.simulator.faults.add({kind: 'lock', vmid, lock: 'backup'})

  async function unlockAsRoot(hint: string): Promise<void> {
    const [listTasks, unlock] = commandsIn(hint)
    await homelab.json(listTasks!)
    await homelab.json(`${unlock} --yes`, {env: ROOT_LOGIN})
  }

  /** With a token, `unlock` prints a command for the node. The simulator lacks it, so this applies its effect. */
  async function unlockOnNode(hint: string): Promise<void> {
    const [, unlock] = commandsIn(hint)
    // A VM needs root@pam, and the API cannot unlock a container at all.
    const exitCode = unlock!.startsWith('vm ') ? 4 : 8
    const {error} = await homelab.json(`${unlock} --yes`, {exitCode})
    const [, node, program, vmid] = /on node (\S+): (qm|pct) unlock (\d+)$/.exec(error.hint)!
    const guest = guests().get(Number(vmid))!
    expect(guest).to.include({node, type: program === 'qm' ? 'qemu' : 'lxc'})
    const {lock: _, ...config} = guest.config
    guests().update(guest.vmid, {config})
  }

  const scenarios: readonly Scenario[] = [
    {
      entry: 'cannot prompt (…)',
      command: 'vm delete scratch',
      exitCode: 2,
      follow: async (hint) => /--\S+/.exec(hint)?.[0],
    },
    {entry: '… is locked (…)', command: 'vm start scratch', exitCode: 6, cause: () => lock(103), follow: unlockAsRoot},
    {
      entry: '… is locked (…)',
      command: 'vm set scratch cores=3',
      exitCode: 6,
      cause: () => lock(103),
      follow: unlockOnNode,
    },
    {
      entry: '… is locked (…)',
      command: 'lxc set proxy cores=3',
      exitCode: 6,
      cause: () => lock(201),
      follow: unlockOnNode,
    },
    {
      entry: 'QEMU guest agent is not running',
      command: 'vm agent ping git',
      exitCode: 6,
      cause: () => homelab.json('vm suspend git'),
      async follow(hint) {
        await homelab.json(commandsIn(hint.slice(hint.indexOf('paused')))[0]!)
      },
    },
    {
      entry: 'No QEMU guest agent configured',
      command: 'vm agent ping git',
      exitCode: 6,
      async cause() {
        await homelab.json('vm set git agent=0')
        await homelab.json('vm reboot git')
      },
      async follow(hint) {
        for (const command of commandsIn(hint)) await homelab.json(command)

        await homelab.cluster.simulator.advance(60)
      },
    },
    {
      entry: 'no quorum',
      command: 'pool create media',
      exitCode: 8,
      async cause() {
        for (const node of ['pve2', 'pve3']) await homelab.cluster.simulator.powerOff(node)

        await homelab.cluster.simulator.advance(30)
      },
      async follow(hint) {
        const {nodes} = await homelab.json(commandsIn(hint)[0]!)
        for (const {node, status} of nodes) if (status === 'offline') await homelab.cluster.simulator.powerOn(node)

        await homelab.cluster.simulator.advance(60)
      },
    },
  ]

  it('every entry about guests has a scenario', () => {
    const sections = fs.readFileSync('docs/troubleshooting.md', 'utf8').split(/^## /m)
    const section = sections.find((text) => text.startsWith('Working with guests'))!
    const headings = section.replaceAll('`', '').match(/(?<=^### ).+/gm)!
    expect(scenarios.map(({entry}) => entry)).to.include.members(headings)
  })

  for (const scenario of scenarios) {
    const {command, entry, exitCode} = scenario
    it(`${command} succeeds after following the hint of "${entry}"`, async () => {
      await scenario.cause?.()
      const {error} = await homelab.json(command, {exitCode})
      for (const fragment of entry.split('…')) expect(error?.message).to.contain(fragment)

      const flag = await scenario.follow(error.hint)
      await homelab.json(`${command} ${flag ?? ''}`)
    })
  }
})
