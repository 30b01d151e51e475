import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {imageFixOf} from '../../../../src/domain/template/image-fix.js'

describe('the network fix for Ubuntu 26.04', () => {
  let root: string

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-image-fix-'))
    for (const folder of ['bin', 'etc/default/grub.d', 'etc/netplan']) {
      fs.mkdirSync(path.join(root, folder), {recursive: true})
    }
  })

  afterEach(() => fs.rmSync(root, {recursive: true}))

  /** Runs the script below `root`, with stand-ins for the guest's programs, and returns their output. */
  function runFix(netplanConfig: string, updateGrub: string): string {
    fs.writeFileSync(path.join(root, 'etc/netplan/50-cloud-init.yaml'), netplanConfig)
    fs.writeFileSync(path.join(root, 'bin/update-grub'), `#!/bin/sh\n${updateGrub}`, {mode: 0o755})
    fs.writeFileSync(path.join(root, 'bin/netplan'), '#!/bin/sh\necho netplan "$@"', {mode: 0o755})
    const script = imageFixOf({name: 'ubuntu-26.04'})!.replaceAll(/\/(?:etc|sys|usr)\//g, '.$&')
    const env = {PATH: `${root}/bin:${process.env['PATH']}`, GRUB_CMDLINE_LINUX: 'console=ttyS0'}
    return execFileSync('sh', ['-c', script], {cwd: root, encoding: 'utf8', env, stdio: 'pipe'})
  }

  it("the fix keeps the image's kernel arguments and a DHCP lease", () => {
    expect(runFix('dhcp4: true', '. etc/default/grub.d/*.cfg; echo "$GRUB_CMDLINE_LINUX"')).to.equal(
      'console=ttyS0 rd.systemd.mask=systemd-networkd.service rd.systemd.mask=systemd-networkd.socket\n',
    )
  })

  it('the fix applies a static address, and leaves no settings behind if update-grub fails', () => {
    expect(runFix('addresses: [192.0.2.5/24]', 'exit 1')).to.equal('netplan apply\n')
    expect(fs.readdirSync(path.join(root, 'etc/default/grub.d'))).to.deep.equal([])
  })
})
