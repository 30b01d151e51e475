import {expect} from 'chai'

import {forPowerShell} from '../../../../src/domain/text/powershell.js'
import {shellWord} from '../../../../src/domain/text/shell-words.js'

const VM = 'homelab proxmox vm'

describe('suggested commands for PowerShell', () => {
  for (const [posix, powerShell] of [
    [`${VM} stop a && ${VM} start a`, `${VM} stop a; if ($?) { ${VM} start a }`],
    [
      `Run: ${VM} stop a && ${VM} start a && ${VM} ip a. If it fails, wait`,
      `Run: ${VM} stop a; if ($?) { ${VM} start a; if ($?) { ${VM} ip a } }. If it fails, wait`,
    ],
    [`${VM} config set a ide2=none,media=cdrom; or a,b`, `${VM} config set a 'ide2=none,media=cdrom'; or a,b`],
    [`${VM} tag add a,b, then wait`, `${VM} tag add 'a,b', then wait`],
    [`${VM} clone a b-{date} @c d@e (a,b)`, `${VM} clone a 'b-{date}' '@c' d@e (a,b)`],
    [`Use "${VM} console a" or "${VM} exec a -- sh"`, `Use "${VM} console a" or "${VM} exec a '--' sh"`],
    [`${VM} ssh a -- 'cd a,b && ls'`, `${VM} ssh a '--' 'cd a,b && ls'`],
    [`ssh -t root@pve ${shellWord("ls 'a b' && id")}`, "ssh -t root@pve 'ls ''a b'' && id'"],
    [`${VM} show ${shellWord('a’; calc; ’')}`, `${VM} show 'a’’; calc; ’’'`],
    [`watch -n 2 ${VM} list, or: homelab top`, `while (1) { ${VM} list; Start-Sleep 2 }, or: homelab top`],
    ['pass show pve/homelab | homelab auth login', 'Get-Content FILE | homelab auth login'],
    [
      'ssh-copy-id -p 22 ann@pve, and allow sudo',
      String.raw`Get-Content ~/.ssh/id_ed25519.pub | ssh -p 22 ann@pve 'mkdir -p .ssh; tr -d \\r >> .ssh/authorized_keys', and allow sudo`,
    ],
  ] as const)
    it(`${posix} is rewritten once`, () => {
      expect(forPowerShell(posix)).to.equal(powerShell)
      expect(forPowerShell(powerShell)).to.equal(powerShell)
    })

  it('commands for a node stay unchanged', () => {
    const text = 'On the node: qmrestore a 100 && qm set 100 --delete usb0,usb1. homelab needs a,b'
    expect(forPowerShell(text)).to.equal(text)
  })
})
