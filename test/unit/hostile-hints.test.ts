import {expect} from 'chai'
import {nativeScript} from '../../src/domain/guest/native-command.js'
import {explainCause} from '../../src/domain/task/cause.js'
import {ClusterRepository} from '../../src/repositories/cluster/cluster.js'
import {classifyError} from '../../src/repositories/failure-rules.js'
import {expectOk} from '../helpers/result.js'

describe('suggested commands', () => {
  it('suggested commands contain only valid guest and node names', async () => {
    const guest = {type: 'qemu', vmid: 100, name: 'x;touch${IFS}PWNED;', node: 'pve1'}
    const node = {type: 'node', node: 'pve1\ntouch PWNED;#'}
    const rows = [guest, {...guest, vmid: 101, node: node.node}, node, {...node, type: 'storage', storage: 'nas'}]
    const api = {cluster: {resources: {$get: async () => rows}}}
    const found = expectOk(await new ClusterRepository({api} as never).resources())
    expect(found.guests.map(({vmid, name}) => [vmid, name])).to.deep.equal([[100, undefined]])
    expect(JSON.stringify(found)).not.to.contain('touch')
    expect(nativeScript([{...node, command: 'qm start 100'}]).split('\n')).to.have.length(2)
  })

  it('suggested commands quote text from a server as one word', () => {
    const evil = 'nas;touch PWNED;'
    const said = [
      `No wake on LAN MAC address defined for '${evil}'`,
      `storage '${evil}' is disabled`,
      `volume '${evil}:x' does not exist`,
    ]
    for (const text of said) {
      const {details, hint = ''} = classifyError(text)!
      const facts = {reason: details.reason, details, upid: 'UPID:', node: 'pve1', taskType: 'qmstart'}
      const commands = [hint, explainCause(facts)?.next ?? ''].join(' ').replaceAll(/'[^']*'/g, '')
      expect(commands, text).not.to.contain('touch')
    }
  })
})
