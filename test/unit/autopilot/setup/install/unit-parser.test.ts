import {expect} from 'chai'
import {systemdUnit} from '../../../../../src/autopilot/setup/install/systemd-unit.js'
import {parseUnit} from '../../../../../src/autopilot/setup/install/unit-parser.js'

describe('parseUnit', () => {
  it('reads back every word that systemdUnit has quoted', () => {
    const command = ['/opt/home lab/run.js', '/a/$x "100%".yaml', '$$%%', "it's", 'end\\', '[::]:8417', '', '#ü']
    const environment = {HOMELAB_STATE_DIR: '/a b=$$c%'}
    expect(parseUnit(systemdUnit({command, environment}))).to.deep.include({command, environment})
  })

  it('reads comments, continued lines and single quotes', () => {
    const text = "# ExecStart=old\nExecStart = homelab \\\n  --file='/a b'\nEnvironment=A=1 'B=2 3'\n; Nice=1\n"
    expect(parseUnit(text)).to.deep.equal({
      command: ['homelab', '--file=/a b'],
      environment: {A: '1', B: '2 3'},
      otherLines: [],
    })
  })
})
