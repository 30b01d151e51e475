import {spawnSync} from 'node:child_process'
import {expect} from 'chai'
import {insideCheck} from '../../../../src/autopilot/platforms/check-kinds.js'
import {connections, isPassthrough} from '../../../../src/domain/restore-test/isolation.js'
import {ConfigFolder} from '../../../helpers/cli/config-folder.js'
import {selfSigned} from '../../../helpers/network/certificate.js'

describe('connections from a restored guest to the outside', () => {
  const vm = (config: Record<string, unknown>) => connections('qemu', 105, config)
  const container = (config: Record<string, unknown>) => connections('lxc', 105, config)

  it("a guest's own disks and settings are not connections", () => {
    const own = {cores: 2, memory: 512, name: 'x', onboot: 0, template: '0', serial0: 'socket'}
    expect(vm({...own, scsi0: 'nas:105/vm-105-disk-0.qcow2,size=1G', net0: 'virtio,bridge=vmbr0,link_down=1'})).to.be
      .empty
    expect(vm({ide2: 'nas:iso/debian.iso,media=cdrom', ide3: 'none,media=cdrom'})).to.be.empty
    expect(container({rootfs: 'zfs:subvol-105-disk-0,size=1G', net0: 'name=eth0,link_down=1', hostname: 'x'})).to.be
      .empty
  })

  it('networks, devices and the disks of other guests are connections', () => {
    expect(vm({net0: 'virtio,bridge=vmbr0', onboot: 1, lock: 'backup', serial1: '/dev/ttyS0'})).to.deep.equal([
      ...[
        'net0 is connected to a network',
        'onboot is 1',
        'lock is backup',
        "serial1 uses the node's device /dev/ttyS0",
      ],
    ])
    expect(vm({scsi0: 'nas:106/vm-106-disk-0.raw', ide2: '/dev/sr0,media=cdrom', scsi1: '/dev/sdb'})).to.deep.equal([
      'the drive scsi0 uses nas:106/vm-106-disk-0.raw, which is not a volume of this guest',
      'the drive ide2 uses /dev/sr0, which is not a volume of this guest',
      'the drive scsi1 uses /dev/sdb, which is not a volume of this guest',
    ])
    expect(container({mp0: '/srv/films,mp=/films', 'lxc.mount': 'a\nb'})).to.deep.equal([
      ...[
        'the drive mp0 uses /srv/films, which is not a volume of this guest',
        'lxc.mount may give the guest access to its node (a)',
      ],
    ])
  })

  it('a container keeps the TUN device, but nothing that only resembles it', () => {
    for (const dev0 of ['/dev/net/tun', 'path=/dev/net/tun,gid=0,mode=0666']) {
      expect(container({dev0}), dev0).to.deep.equal([])
      expect(isPassthrough('lxc', 'dev0', dev0), dev0).to.equal(false)
    }

    for (const dev0 of ['/dev/net/tun/../../sda', '/dev/net/tun,path=/dev/sda', '/dev/net/tun\n/dev/sda']) {
      expect(container({dev0}), dev0).to.have.length(1)
      expect(isPassthrough('lxc', 'dev0', dev0), dev0).to.equal(true)
    }

    expect(container({hookscript: '/dev/net/tun'})).to.have.length(1)
  })

  it('a device of the node can be removed from a restored guest', () => {
    const keys = ['usb0', 'hostpci0', 'dev0', 'hookscript', 'net0', 'scsi0']
    expect(keys.filter((key) => isPassthrough('qemu', key))).to.deep.equal(['usb0', 'hostpci0', 'hookscript'])
    expect(keys.filter((key) => isPassthrough('lxc', key))).to.deep.equal(['dev0', 'hookscript'])
  })
})

describe('health checks inside a guest', () => {
  const http = {type: 'http', timeoutMs: 1500} as const

  /** Runs a check with a stand-in for curl, which gives one answer. */
  function runWithCurl(script: string, body: string, status: number): {options: string; problems: string} {
    const curl = `exec 3>&2; curl() { echo "$*" >&3; printf '%s\\n%s ' "$BODY" ${status}; }`
    const env = {...process.env, BODY: body}
    const {stderr, stdout} = spawnSync('sh', ['-c', `${curl}\n${script}`], {encoding: 'utf8', env})
    return {options: stderr, problems: stdout}
  }

  it('checks inside a guest test the status and the text like external checks', () => {
    const script = insideCheck({
      ...http,
      url: 'https://a.lan',
      verify_ssl: false,
      certificate_days: 14,
      contains: 'all fine',
      json: {'state.ok': true},
      expected_status: [200, 204],
    })!.script
    expect(runWithCurl(script, '{"ok": true} all fine', 204).problems).to.equal('')
    expect(runWithCurl(script, '{"ok": true} all fine', 201).problems).to.equal('answers 201\n')
    expect(runWithCurl(script, '{"ok": false}', 200).problems).to.equal(
      'answers without all fine\nanswers without "ok":true\n',
    )
    expect(runWithCurl(script, '', 200).options)
      .to.contain('--max-time 2 ')
      .and.to.contain('--insecure')

    const plain = insideCheck({...http, url: 'http://a.lan', certificate_days: 14})!.script
    expect(runWithCurl(plain, '', 304).problems).to.equal('')
    expect(runWithCurl(plain, '', 404).problems).to.equal('answers 404\n')
    expect(runWithCurl(plain, '', 200).options).not.to.contain('--insecure')
  })

  it('a check inside a guest brings its ca_file along', async () => {
    const folder = new ConfigFolder()
    const {cert} = await selfSigned('a.lan')
    const check = {...http, url: 'https://a.lan', ca_file: folder.write('ca.pem', cert)}
    const {script} = insideCheck(check)!
    folder.remove()
    expect(script).to.contain(cert)
    expect(runWithCurl(script, '', 200).options).to.contain('--cacert /')
    expect(runWithCurl(insideCheck(check)!.script, '', 200).problems).to.match(/^cannot check: ca_file .*ENOENT/)
  })

  it('an expected text may look like an option', () => {
    const {script} = insideCheck({...http, url: 'http://a.lan', contains: '-->'})!
    expect(runWithCurl(script, '<!-- ready -->', 200).problems).to.equal('')
  })

  it('only checks that need no network run inside a guest', () => {
    const names = [
      {type: 'tcp', host: 'db.lan', port: 80, timeoutMs: 1},
      {type: 'ping', host: 'db.lan', timeoutMs: 1},
      {type: 'command', command: ['test', '-e', '/x'], timeoutMs: 1},
    ] as const
    const checks = names.map((check) => insideCheck(check))
    expect(checks.map((check) => check?.name)).to.deep.equal(['port 80', undefined, 'test -e /x'])
    expect(checks[0]!.script).to.contain(':0050 ')
  })
})
