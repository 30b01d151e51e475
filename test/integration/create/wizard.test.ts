import {expect} from 'chai'
import {answer} from '../../helpers/cli/transcript.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
/** The values that differ between any two guests. */
const UNIQUE = /(?:[\dA-F]{2}:){5}[\dA-F]{2}|[\da-f-]{36,}|built=\S+|"meta":"[^"]*"/g

describe('the create wizards on a new server', () => {
  const cluster = {fixture: 'empty', pveVersion: '9.3'} as const
  const options = () => ({env: {HOME: `${asked.folder.path}/home`, HOMELAB_POLL_INTERVAL: '10ms'}})
  const asked: Fixture = useHomelab({cluster, defaults: options})
  const typed = useHomelab({cluster, defaults: options})

  beforeEach(() => {
    asked.folder.write('home/.ssh/id_ed25519.pub', KEY)
  })

  for (const topic of ['vm', 'lxc']) {
    it(`${topic} create with default answers makes the same guest as the ordinary command, and ssh reaches it`, async () => {
      const answers = ['web', ...Array.from({length: 20}, () => '')]
      const {exitCode, stderr} = await answer(asked.cluster, ['proxmox', topic, 'create'], options(), answers)
      expect(exitCode, stderr).to.equal(0)
      await typed.run(`${topic} create web debian-13`)
      const configOn = async (homelab: Fixture) =>
        (await homelab.run(`${topic} show web --jq .config`)).stdout.replaceAll(UNIQUE, '')
      expect(await configOn(asked)).to.equal(await configOn(typed))

      await asked.run(`${topic} start web`)
      expect((await asked.run(`${topic} ssh web -- hostname`)).stdout).to.contain('web')
    })
  }
})
