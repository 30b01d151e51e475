import {expect} from 'chai'
import {systemdUnit} from '../../../../../src/autopilot/setup/install/systemd-unit.js'

describe('the systemd unit', () => {
  const command = ['/usr/bin/node', '/opt/home lab/run.js', '--file', '/a/$x "100%".yaml']

  it('the unit quotes values as systemd parses them', () => {
    const unit = systemdUnit({command, environment: {PATH: '/a b:$c%'}, user: 'ann'})
    expect(unit).to.contain('ExecStart=/usr/bin/node "/opt/home lab/run.js" --file "/a/$$x \\"100%%\\".yaml"\n')
    expect(unit).to.contain('Environment="PATH=/a b:$c%%"\n')
  })

  it('a system unit runs as a user, and a user unit has only unprivileged settings', () => {
    const system = systemdUnit({command, environment: {}, user: 'ann'})
    const own = systemdUnit({command, environment: {}})
    expect(system).to.contain('User=ann\n').and.contain('ProtectSystem=full').and.contain('WantedBy=multi-user.target')
    expect(own).not.to.match(/User=|Protect/)
    expect(own).to.contain('WantedBy=default.target')
  })

  it('a stop signals only the daemon, and leaves time for a container that takes two minutes to shut down', () => {
    const unit = systemdUnit({command, environment: {}})
    expect(unit).to.contain('KillMode=mixed\n')
    expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)![1])).to.be.above(2 * 120)
  })

  it('the unit allows restoring setgid files, and runs with low priority', () => {
    const unit = systemdUnit({command, environment: {}, user: 'ann'})
    expect(unit).to.contain('Nice=10\n').and.contain('IOSchedulingPriority=7\n').and.not.contain('SUIDSGID')
  })
})
