import {expect} from 'chai'
import {Hints} from '../../../../src/cli/output/hints.js'
import {homelab, prose, runOn} from '../../../../src/domain/text/advice.js'
import {plain} from '../../../helpers/cli/plain.js'

const here = runOn('this-computer')

describe('Hints', () => {
  const hints = new Hints('linux', 'attic')

  for (const [advice, expected] of [
    [prose`See: ${homelab`top`}, ${homelab`doctor`}`, 'See: homelab -c attic top, homelab -c attic doctor'],
    [homelab`config trust && homelab config show`, 'homelab config trust && homelab -c attic config show'],
    [homelab`proxmox vm ssh db -- sh -c --help`, 'homelab -c attic proxmox vm ssh db -- sh -c --help'],
    [homelab`auth login https://pve1:8006`, 'homelab auth login --name attic https://pve1:8006'],
    [homelab`autopilot deploy`, 'homelab -c attic autopilot deploy'],
    [here`watch -n 2 homelab doctor`, 'watch -n 2 homelab -c attic doctor'],
    [here`pass show pve | homelab auth login`, 'pass show pve | homelab auth login --name attic'],
  ] as const) {
    it(`names the context in: ${expected}`, () => {
      expect(String(hints.adapt(advice))).to.equal(expected)
    })
  }

  for (const advice of [
    homelab`proxmox vm list --context=attic`,
    homelab`auth login --name cellar`,
    homelab`proxmox vm list --help`,
    homelab`autopilot restore web`,
    here`ssh pve1 homelab doctor`,
    runOn('guest')`homelab doctor`,
  ]) {
    it(`adds no context to: ${String(advice)}`, () => {
      expect(String(hints.adapt(advice))).to.equal(String(advice))
    })
  }

  it('names the context for the autopilot if its config file would choose another', () => {
    const overriding = new Hints('linux', 'attic', {overridesAutopilot: true})
    expect(String(overriding.adapt(homelab`autopilot status`))).to.equal('homelab -c attic autopilot status')
  })

  it('applies a further change once, and before a pipe', () => {
    const local = hints.with((words) => [...words, '--local'])
    const adapted = local.adapt(local.adapt(homelab`autopilot status | less`))
    expect(String(adapted)).to.equal('homelab autopilot status --local | less')
  })

  it('leaves a grant to the usual login, also if it becomes part of another text', () => {
    const limited = new Hints('linux', 'ci', {isUsualServer: true})
    const {hint} = limited.inFields({kind: 'permission', hint: homelab`proxmox acl add /`})
    expect(String(limited.adapt(prose`db: ${hint}`))).to.equal('db: homelab proxmox acl add /')
  })

  it("adapts the advice in a result, but no guest's notes", () => {
    expect(plain(hints.inFields({notes: 'homelab doctor', findings: [{fix: homelab`doctor`}]}))).to.deep.equal({
      notes: 'homelab doctor',
      findings: [{fix: 'homelab -c attic doctor'}],
    })
  })

  for (const [advice, expected] of [
    [homelab`proxmox vm ssh db -- id`, "homelab proxmox vm ssh db '--' id"],
    [homelab`doctor && homelab top`, 'homelab doctor; if ($?) { homelab top }'],
    [runOn('node')`qm stop 100 && qm set 100 --delete usb0,usb1`, 'qm stop 100 && qm set 100 --delete usb0,usb1'],
    [here`watch -x -n 2 homelab doctor ${'a b'}`, "while (1) { homelab doctor 'a b'; Start-Sleep 2 }"],
    [here`pass show pve/homelab | homelab auth login`, 'Get-Content FILE | homelab auth login'],
    [
      here`ssh-copy-id -p 22 ann@pve`,
      String.raw`Get-Content ~/.ssh/id_ed25519.pub | ssh -p 22 ann@pve 'mkdir -p .ssh; tr -d \\r >> .ssh/authorized_keys'`,
    ],
  ] as const) {
    it(`on Windows, suggests: ${expected}`, () => {
      expect(String(new Hints('win32').adapt(advice))).to.equal(expected)
    })
  }
})
