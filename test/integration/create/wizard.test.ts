import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {answer} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGJ4Yq1Zb0m0o1y4m1r1cQ9t8o7sXv1i6b8Qk2s6v9aN me@laptop'
/** The values that differ between any two guests. */
const UNIQUE = /(?:[\dA-F]{2}:){5}[\dA-F]{2}|[\da-f-]{36,}|built=\S+|"meta":"[^"]*"/g

describe('the create wizards on a new server', () => {
  let asked: TestCluster
  let typed: TestCluster
  let home: string

  beforeEach(async () => {
    asked = await startCluster({fixture: 'empty', pveVersion: '9.3'})
    typed = await startCluster({fixture: 'empty', pveVersion: '9.3'})
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-home-'))
    fs.mkdirSync(`${home}/.ssh`)
    fs.writeFileSync(`${home}/.ssh/id_ed25519.pub`, KEY)
  })

  afterEach(async () => {
    fs.rmSync(home, {recursive: true})
    await Promise.all([asked.stop(), typed.stop()])
  })

  const options = () => ({env: {HOME: home, HOMELAB_POLL_INTERVAL: '10ms'}})
  const run = async (cluster: TestCluster, line: string) => {
    const {exitCode, stderr, stdout} = await cluster.run(['proxmox', ...line.split(' ')], options())
    expect(exitCode, stderr + stdout).to.equal(0)
    return stdout
  }

  for (const topic of ['vm', 'lxc']) {
    it(`${topic} create with default answers makes the same guest as the ordinary command, and ssh reaches it`, async () => {
      const answers = ['web', ...Array.from({length: 20}, () => '')]
      const {exitCode, stderr} = await answer(asked, ['proxmox', topic, 'create'], options(), answers)
      expect(exitCode, stderr).to.equal(0)
      await run(typed, `${topic} create web debian-13`)
      const configOn = async (cluster: TestCluster) =>
        (await run(cluster, `${topic} show web --jq .config`)).replaceAll(UNIQUE, '')
      expect(await configOn(asked)).to.equal(await configOn(typed))

      await run(asked, `${topic} start web`)
      expect(await run(asked, `${topic} ssh web -- hostname`)).to.contain('web')
    })
  }
})
