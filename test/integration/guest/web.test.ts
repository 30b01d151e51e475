import fs from 'node:fs'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('--web', () => {
  const homelab = useHomelab({
    cluster: {fixture: 'demo-backups'},
    shared: true,
    defaults: () => ({env: {BROWSER: '/no/browser'}}),
  })

  for (const [line, page] of Object.entries({
    'vm show db': '/#v1:0:=qemu%2F100',
    'lxc show dns': '/#v1:0:=lxc%2F200',
    'vm console db': '/?console=kvm&novnc=1&vmid=100&vmname=db&node=pve1',
    'lxc console dns': '/?console=lxc&xtermjs=1&vmid=200&vmname=dns&node=pve1',
  })) {
    it(`${line} prints the address without a browser`, async () => {
      const {url} = await homelab.json(`${line} --web`)
      expect(url.replace(/^https:\/\/127\.0\.0\.1:\d+/, '')).to.equal(page)
      expect(await homelab.run(`${line} --web`)).to.include({stdout: `${url}\n`})
    })
  }

  it('gives the browser the address, and no credentials', async () => {
    const file = path.join(homelab.folder.path, 'seen')
    const browser = `/bin/sh -c '(echo "$1"; env) > "$0.part"; mv "$0.part" "$0"' ${file}`
    const {stdout, stderr} = await homelab.run('vm console db --web', {env: {BROWSER: browser}})
    expect(stderr).to.include('in your browser')
    while (!fs.existsSync(file)) await setTimeout(10)
    expect(fs.readFileSync(file, 'utf8')).to.include(stdout).and.not.include('HOMELAB_TOKEN')
  })

  it('refuses the flags of a text console', async () => {
    for (const flag of ['--stdin', '--serial serial0']) {
      expect(await homelab.run(`vm console db --web ${flag}`, {exitCode: 2})).to.include({stdout: ''})
    }
  })
})
