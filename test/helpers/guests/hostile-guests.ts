import {demo} from '../../../src/simulator/fixtures/demo.js'
import type {Fixture, FixtureGuest} from '../../../src/simulator/fixtures/fixture.js'

const JINJA = "{{lookup('pipe','id')}}"

/** A stopped VM whose static address is 192.0.2.(VMID - 200). */
const vm = (vmid: number, config: FixtureGuest['config']): FixtureGuest => ({
  vmid,
  type: 'qemu',
  node: 'pve1',
  config: {net0: 'virtio=BC:24:11:00:03:00,bridge=vmbr0', ipconfig0: `ip=192.0.2.${vmid - 200}/24`, ...config},
})

/** Guests whose names, tags, notes and users try to confuse Ansible and OpenSSH. */
export const hostileGuests: Fixture = {
  ...demo,
  pools: [{poolid: 'my-lab', vms: [300]}],
  guests: [
    vm(300, {name: 'web', ciuser: 'debian', tags: 'a-b', description: JINJA}),
    vm(301, {name: 'Web', ciuser: JINJA, tags: `a_b;${JINJA.replace(',', '')}`}),
    vm(302, {name: 'web-300', ciuser: 'x\n  ProxyCommand id', tags: 'a.b'}),
    vm(303, {name: 'github.com', ciuser: '%u'}),
    vm(304, {name: 'localhost', ciuser: '-oProxyCommand=id'}),
    vm(305, {name: 'pve1'}),
    vm(306, {name: 'no', ciuser: '0x10', tags: 'on;1_000'}),
    vm(307, {name: '* !x'}),
    vm(308, {tags: '309'}),
    vm(309, {name: 'tag'}),
    vm(310, {name: 'tag'}),
    vm(311, {name: '192.0.2.11'}),
    vm(312, {name: 'constructor', tags: '__proto__', ipconfig0: 'ip6=2001:db8::12/64'}),
  ],
}

export const HOSTILE_HOST_NAMES = [
  'web_300',
  'web_301',
  'web-300',
  'github.com',
  'localhost_304',
  'pve1_305',
  'no',
  'guest_307',
  'guest_308',
  'guest_309',
  'guest_310',
  'guest_311',
  'constructor',
]
