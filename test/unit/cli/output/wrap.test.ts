import {expect} from 'chai'

import {render} from '../../../../src/cli/output/render.js'
import {wrapProse} from '../../../../src/cli/output/wrap.js'
import {runCommand} from '../../../helpers/cli/run-command.js'

describe('word wrapping', () => {
  it('prose wraps between words and keeps its indentation', () => {
    expect(wrapProse("  the node's disk isn't mounted\n\nok", 18)).to.equal(
      "  the node's disk\n    isn't mounted\n\nok",
    )
  })

  it('wide characters count as two cells when wrapping', () => {
    expect(wrapProse('写真 写真', 8)).to.equal('写真\n  写真')
  })

  for (const whole of [
    'homelab autopilot backup restore photos --to . --yes',
    "homelab proxmox backup notes web@latest 'First, this. Then that'",
    '(2026-01-31 12:00:05)',
    'sudo systemctl restart homelab-autopilot',
    '"any-program --with several flags"',
    'https://pve1.lan:8006/a-long-path?token=0123456789',
  ]) {
    it(`wrapping never breaks ${whole}`, () => {
      expect(wrapProse(`To fix it: ${whole}; then try again`, 20)).to.equal(`To fix it:\n  ${whole};\n  then try again`)
    })
  }

  it('wrapping keeps the combining marks of a file name', () => {
    expect(wrapProse('cannot read /srv/cafe\u0301', 12)).to.equal('cannot read\n  /srv/cafe\u0301')
  })

  it('table rows and shell lines are not wrapped', () => {
    const text = 'pve1  online  local 7%, nas 23%\n$ pass show dns | tee password'
    expect(wrapProse(text, 10)).to.equal(text)
  })

  it('a result is wrapped unless it is verbatim', async () => {
    const options = {format: 'table', header: true, terminalWidth: 10} as const
    const text = 'web was created'
    expect((await render({}, {text}, options))._unsafeUnwrap()).to.equal('web was\n  created\n')
    expect((await render({}, {text, verbatim: true}, options))._unsafeUnwrap()).to.equal(`${text}\n`)
  })

  it('errors are wrapped only on a terminal', async () => {
    const argv = ['proxmox', 'vm', 'list']
    expect((await runCommand(argv)).stderr.trim().split('\n')).to.have.length(2)
    const {stderr} = await runCommand(argv, {terminalWidth: 30})
    expect(stderr).to.include(
      'error: no cluster is\n  configured\nhint: to log in:\n  homelab auth login https://HOST:8006\n',
    )
  })
})
