import fs from 'node:fs'
import {expect} from 'chai'
import {textWidth} from '../../../src/cli/output/text-width.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const WIDTH = 80
const SSH_KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} ann@laptop`
const START = Date.UTC(2027, 0, 6, 12)

/** To record them again, run this file with `RECORD=1`, and read the difference. */
describe('the most common screens', () => {
  const homelab: Fixture = useHomelab({
    cluster: 'manual',
    defaults: () => ({
      // `autopilot init` must not find this machine's restic or Docker. A dumb terminal has no spinner.
      env: {TERM: 'dumb', PATH: homelab.folder.path},
      terminalWidth: WIDTH,
      stdin: 'secret-password',
      runtime: {
        now: () => homelab.cluster.simulator.world.clock.nowMs(),
        random: () => 0.5,
      },
    }),
  })

  async function start(fixture: string, speed: 'instant' | 'stepped' = 'stepped'): Promise<void> {
    homelab.folder.write('home/.ssh/id_ed25519.pub', SSH_KEY)
    await homelab.startCluster({fixture, speed})
    // A stepped clock starts at the real time, and cannot be set back.
    const {clock} = homelab.cluster.simulator.world
    const nowMs = clock.nowMs.bind(clock)
    const shiftMs = START - nowMs()
    clock.nowMs = () => (speed === 'instant' ? START : nowMs() + shiftMs)
    await homelab.cluster.simulator.reset()
  }

  async function expectRecording(
    name: string,
    lines: readonly string[],
    exitCodes: Record<string, number> = {},
  ): Promise<void> {
    const screens: string[] = []
    for (const line of lines) {
      const {output} = await homelab.run(line, {exitCode: exitCodes[line] ?? 0})
      screens.push(`$ homelab ${line}\n${output}`)
    }

    const text = screens.join('\n')
    const file = new URL(`${name}.txt`, import.meta.url)
    if (process.env['RECORD']) fs.writeFileSync(file, text)

    expect(text).to.equal(fs.readFileSync(file, 'utf8'))

    // Commands and links are never wrapped, so that they can be copied.
    const wrappable = text.split('\n').filter((line) => !/^[ $]+(?:homelab |https:)/.test(line))
    expect(wrappable.filter((line) => textWidth(line) > WIDTH)).to.deep.equal([])
  }

  for (const fixture of ['demo-backups', 'home']) {
    it(`match their recording on ${fixture}, and only commands exceed ${WIDTH} columns`, async () => {
      await start(fixture)
      await homelab.run('autopilot init --yes')
      await homelab.run(`snapshot create 101 before-upgrade --no-wait --description ${'a-long-description-'.repeat(4)}`)
      await homelab.cluster.simulator.advance(600)
      const lines = [
        'vm list',
        'vm show 100',
        'cluster status',
        'storage list',
        'backup list',
        'job list',
        'job show nightly',
        'snapshot list',
        'doctor',
        'autopilot status',
      ]
      await expectRecording(fixture, lines, {doctor: 10, 'autopilot status': 10})
    })
  }

  it('the main commands match their recording', async () => {
    await start('demo-backups', 'instant')
    const [upid] = (await homelab.run('backup run dns --storage nas --no-wait')).output.split('\n')
    await expectRecording('main-commands', [
      'vm create web ubuntu-22.04 --start',
      'lxc create cache debian-12 --start',
      'backup run web --storage nas',
      'snapshot create web before-upgrade',
      'cluster status',
      `task wait ${upid}`,
    ])
  })

  it('the previews match their recording', async () => {
    await start('demo-backups')
    const lines = [
      'vm create web ubuntu-22.04 --cores 4 --memory 8GiB --disk-size 40GiB --ip 192.0.2.5/24',
      'vm create web ubuntu-22.04 --node pve1 --storage local-lvm --sockets 2 --vlan 20 --net vmbr0,mtu=1400 --disk nas:8GiB,backup=no --user ops --password-stdin --tag dev --description shop --protection --set tablet=0 --start --wait-for tcp:22',
      'vm create worker ubuntu-22.04 --linked --count 2 --no-ssh-key',
      'vm create pc --iso local:iso/debian-12.7.0-amd64-netinst.iso --firmware uefi --tpm --agent --mac BC:24:11:00:00:07',
      'lxc create cache debian-12 --ip 192.0.2.53/24 --gateway 192.0.2.1 --dns 192.0.2.1 --mount nas:200GiB,mp=/srv --password-stdin',
      `template build debian-13 --user ops --vlan 20 --ip 192.0.2.99/24 --checksum md5:${'0'.repeat(32)}`,
      'backup restore git --in-place --stop',
      'backup restore git --as git-old --storage local-lvm --memory 2GiB --cores 1 --tag old --bandwidth 50MiB',
      'backup prune git --keep-last 3',
      'job set nightly --add proxy --remove git --keep-daily 14',
      'job set nightly --all --exclude scratch --schedule 03:30 --disable',
    ]
    await expectRecording(
      'previews',
      lines.map((line) => `${line} --dry-run`),
    )
  })

  it("job show names no time zone if the server's clock agrees, and node time shows the node's clock", async () => {
    await start('home')
    expect((await homelab.run('job show nightly', {env: {TZ: 'Europe/Paris'}})).output).to.match(
      /^Schedule +02:00\nNext +2027-01-07 02:00:00 \(in/m,
    )
    expect((await homelab.run('node time', {env: {TZ: 'Asia/Tokyo'}})).output).to.match(/^Time +2027-01-06 13:00:00$/m)
  })

  it('snapshot list draws no tree for a guest without snapshots', async () => {
    await start('home')
    expect((await homelab.run('snapshot list 100')).output).to.equal('no snapshots found\n')
  })

  it('job list keeps the guests and storage of a disabled job with a long ID', async () => {
    await start('demo-backups')
    await homelab.run('job create --id backup-0a1b2c3d-4e5f --schedule mon..fri --storage nas --all --disable')
    expect((await homelab.run('job list')).output).to.match(/^backup-0a1b2c3d-4e5f .* disabled .* all +nas$/m)
  })
})
