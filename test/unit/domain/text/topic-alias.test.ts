import {expect} from 'chai'
import {withLxcTopic} from '../../../../src/domain/text/topic-alias.js'

describe('the topic ct', () => {
  for (const [typed, meant] of Object.entries({
    'ct list': 'lxc list',
    'proxmox ct start ct': 'proxmox lxc start ct',
    'help proxmox ct': 'help proxmox lxc',
    'vm start ct': 'vm start ct',
    proxmox: 'proxmox',
  })) {
    it(`"${typed}" means "${meant}"`, () => {
      expect(withLxcTopic(typed.split(' ')).join(' ')).to.equal(meant)
    })
  }
})
