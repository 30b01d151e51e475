import {expect} from 'chai'
import type {Parameters} from '../../../../src/domain/entry/kind.js'
import {canLockOut} from '../../../../src/domain/entry/lockout.js'
import {ALIAS, FIREWALL_OPTIONS, IP_SET_MEMBER, RULE} from '../../../../src/domain/entry/network.js'

const CLUSTER = '/cluster/firewall'
const NODE = '/nodes/{node}/firewall'
const GUEST = '/nodes/{node}/qemu/{vmid}/firewall'

describe('firewall changes that can lock the user out', () => {
  for (const [title, kind, base, action, parameters, whenOn, whenOff] of [
    ['the cluster firewall is switched on', FIREWALL_OPTIONS, CLUSTER, 'change', {enable: '1'}, false, true],
    ['the cluster firewall is switched off', FIREWALL_OPTIONS, CLUSTER, 'change', {enable: '0'}, false, false],
    ['other packets are dropped', FIREWALL_OPTIONS, CLUSTER, 'change', {policy_in: 'DROP'}, true, false],
    ['other packets are accepted', FIREWALL_OPTIONS, CLUSTER, 'change', {policy_in: 'ACCEPT'}, false, false],
    ['the policy gets its default', FIREWALL_OPTIONS, CLUSTER, 'change', {delete: 'log,policy_in'}, true, false],
    ['the firewall of a node is switched on', FIREWALL_OPTIONS, NODE, 'change', {enable: '1'}, true, false],
    ['the firewall of a node gets its default', FIREWALL_OPTIONS, NODE, 'change', {delete: ['enable']}, true, false],
    ['a node logs more', FIREWALL_OPTIONS, NODE, 'change', {log_level_in: 'info'}, false, false],
    ['the firewall of a guest changes', FIREWALL_OPTIONS, GUEST, 'change', {enable: '1'}, false, false],
    ['a new rule drops packets', RULE, NODE, 'create', {action: 'DROP'}, true, false],
    ['a new rule that is off drops packets', RULE, NODE, 'create', {action: 'DROP', enable: '0'}, false, false],
    ['a new rule accepts packets', RULE, NODE, 'create', {action: 'ACCEPT'}, false, false],
    ['a rule changes its port', RULE, CLUSTER, 'change', {dport: '22'}, true, false],
    ['a rule gets a comment', RULE, CLUSTER, 'change', {comment: 'x'}, false, false],
    ['a rule that accepts packets is deleted', RULE, NODE, 'delete', {action: 'ACCEPT', enable: '1'}, true, false],
    ['a rule that drops packets is deleted', RULE, NODE, 'delete', {action: 'DROP', enable: '1'}, false, false],
    ['a rule that is off is deleted', RULE, NODE, 'delete', {action: 'ACCEPT', enable: '0'}, false, false],
    ['there is a new alias', ALIAS, CLUSTER, 'create', {cidr: '192.0.2.1'}, false, false],
    ['an alias changes', ALIAS, CLUSTER, 'change', {cidr: '192.0.2.1'}, true, false],
    ['an address is excluded from a set', IP_SET_MEMBER, CLUSTER, 'create', {nomatch: '1'}, true, false],
  ] as const) {
    it(`are ${whenOn || whenOff ? '' : 'not '}those in which ${title}`, () => {
      const judge = (isOn: boolean) =>
        canLockOut(kind, {base, values: {}}, action, parameters as unknown as Parameters, isOn)
      expect([judge(true), judge(false)]).to.deep.equal([whenOn, whenOff])
    })
  }
})
