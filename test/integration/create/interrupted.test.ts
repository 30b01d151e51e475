import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('Ctrl-C during the task that creates a guest', () => {
  const homelab = useHomelab()

  async function hintAfterInterrupt(line: string): Promise<string> {
    const running = homelab.start(`${line} --json`)
    homelab.cluster.intercept = ({path}) => {
      if (/\/tasks\/.*\/status$/.test(path)) running.signal('SIGINT')
      return undefined
    }

    const {exitCode, json, stdout} = await running
    homelab.cluster.intercept = undefined
    expect(exitCode, stdout).to.equal(130)
    return json().error.hint
  }

  for (const line of ['vm create web ubuntu-22.04 --start', 'lxc create web debian-12 --start']) {
    it(`an interrupted "${line}" is finished by --if-not-exists, as its hint says`, async () => {
      expect(await hintAfterInterrupt(line)).to.contain(`To finish it: homelab proxmox ${line} --json --if-not-exists`)
      expect(await homelab.json(`${line} --if-not-exists`)).to.include({resumed: true, status: 'running'})
    })
  }

  it('the hint does not repeat a command that may contain a secret', async () => {
    const hint = await hintAfterInterrupt('vm create web ubuntu-22.04 --start --set description=hunter2')
    expect(hint).to.contain('again with --if-not-exists').and.not.to.contain('hunter2')
  })

  for (const line of ['vm clone ubuntu-22.04 web --start', 'backup restore git --as web --start']) {
    it(`an interrupted "${line}" is finished by the commands in its hint`, async () => {
      await homelab.json('backup run git --storage nas')
      const hint = await hintAfterInterrupt(line)
      for (const command of hint.split(/(?::| &&) homelab /).slice(1)) await homelab.json(command)

      expect((await homelab.json('vm show web')).status, hint).to.equal('running')
    })
  }
})
