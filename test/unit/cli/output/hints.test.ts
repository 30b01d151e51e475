import {expect} from 'chai'

import {Hints} from '../../../../src/cli/output/hints.js'

describe('Hints', () => {
  const hints = new Hints('linux', 'attic')

  it('names the context in each suggested command, but only once', () => {
    const adapted = hints.inText('See: homelab proxmox vm list, homelab doctor')
    expect(adapted).to.equal('See: homelab -c attic proxmox vm list, homelab -c attic doctor')
    expect(hints.inText(adapted)).to.equal(adapted)
    expect(hints.inText('homelab proxmox vm list -c attic')).to.equal('homelab proxmox vm list -c attic')
  })

  it('names the context of a suggested login with --name', () => {
    const adapted = hints.inText('homelab auth login https://pve1:8006')
    expect(hints.inText(adapted)).to.equal('homelab auth login --name attic https://pve1:8006')
  })

  it('names the context for the autopilot only if its config file would choose another', () => {
    const command = 'homelab autopilot restore web'
    expect(hints.inText(command)).to.equal(command)
    expect(new Hints('linux', 'attic', {overridesAutopilot: true}).inText(command)).to.equal(
      'homelab -c attic autopilot restore web',
    )
  })

  it("rewrites advice for PowerShell on Windows, but no guest's notes", () => {
    const command = 'homelab proxmox vm ssh db -- id'
    expect(new Hints('win32').inFields({fix: command, notes: command})).to.deep.equal({
      fix: "homelab proxmox vm ssh db '--' id",
      notes: command,
    })
    expect(new Hints('win32', 'attic').inText(command)).to.equal("homelab -c attic proxmox vm ssh db '--' id")
    expect(new Hints('darwin').inText(command)).to.equal(command)
  })

  it("adapts the advice in JSON, but no guest's notes and no task's warnings", () => {
    const command = 'homelab proxmox vm reboot db'
    const quoted = {notes: command, task: {exitStatus: 'WARNINGS: 1', warnings: [command]}}
    expect(hints.inFields({...quoted, findings: [{fix: command}]})).to.deep.equal({
      ...quoted,
      findings: [{fix: 'homelab -c attic proxmox vm reboot db'}],
    })
  })
})
