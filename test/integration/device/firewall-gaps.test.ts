import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const GAPS = {nic: 'off for net0 of ci', guest: 'the firewall of ci is off', cluster: 'firewall of the cluster is off'}
const ENABLE = {
  nic: 'vm nic set ci net0 --firewall',
  guest: 'firewall options set --guest ci --enabled',
  cluster: 'firewall options set --enabled',
}
const DROP = 'firewall rule add --guest ci --direction out --action DROP'
const USE_GROUP = ['firewall group create web', 'firewall rule add --guest ci --direction group --action web']
const GROUP_RULE = 'firewall rule add --group web --direction in --action ACCEPT'
const RULES = 'rules: [{direction: out, action: DROP}]'

const ROUTES: readonly (readonly [prepare: readonly string[], command: string, gaps: string])[] = [
  [[], 'firewall allow ci 22', 'nic guest cluster'],
  [[], DROP, 'nic guest cluster'],
  [[], `${DROP} --dry-run`, 'nic guest cluster'],
  [[], `${DROP} --no-enabled`, ''],
  [[], `${DROP} --interface net1`, 'guest cluster'],
  [[ENABLE.nic, ENABLE.guest], DROP, 'cluster'],
  [Object.values(ENABLE), DROP, ''],
  [[`${DROP} --no-enabled`], 'firewall rule set 0 --guest ci --enabled', 'nic guest cluster'],
  [[`${DROP} --no-enabled`], 'firewall rule set 0 --guest ci --comment later', ''],
  [[DROP], 'firewall rule set 0 --guest ci --action REJECT', 'nic guest cluster'],
  [[`${DROP} --interface net1`], 'firewall rule set 0 --guest ci --unset interface', 'nic guest cluster'],
  [[DROP], 'firewall rule remove 0 --guest ci', ''],
  [[DROP], ENABLE.guest, 'nic cluster'],
  [[DROP], ENABLE.nic, 'guest cluster'],
  [[DROP], `${ENABLE.nic} --dry-run --json --quiet`, 'guest cluster'],
  [[DROP], ENABLE.cluster, 'nic guest'],
  [[], 'firewall options set --guest ci --policy-out DROP', 'nic guest cluster'],
  [[DROP], 'firewall options set --guest ci --no-enabled', ''],
  [USE_GROUP, GROUP_RULE, 'cluster'],
  [[...USE_GROUP, ENABLE.cluster], GROUP_RULE, 'nic guest'],
  [[], 'doctor --check firewalls', ''],
  [[DROP], 'doctor --check firewalls', 'nic guest cluster'],
  [[DROP, ...Object.values(ENABLE)], 'doctor --check firewalls', ''],
]

const FILES: readonly (readonly [prepare: readonly string[], file: string, gaps: string])[] = [
  [[], `kind: vm\nname: ci\nfirewall: {${RULES}}`, 'nic guest cluster'],
  [[ENABLE.guest], `kind: vm\nname: ci\nfirewall: {${RULES}}`, 'nic cluster'],
  [[DROP], 'kind: vm\nname: ci\nfirewall: {enabled: true}', 'nic cluster'],
  [[], 'kind: firewall\nname: cluster\ngroups: {web: [{direction: in, action: ACCEPT}]}', 'cluster'],
  [
    [],
    `kind: vm\nname: ci\nnets: {net0: {firewall: true}}\nfirewall: {enabled: true, ${RULES}}\n---\nkind: firewall\nname: cluster\nenabled: true`,
    '',
  ],
]

describe('firewall rules that have no effect', () => {
  const homelab = useHomelab({defaults: () => ({env: {HOMELAB_YES: '1'}})})

  async function gapsNamedBy(command: string, prepare: readonly string[]): Promise<string> {
    for (const line of prepare) await homelab.run(line)

    const output = (await homelab.run(command)).output.replaceAll(/\s+/g, ' ')
    const named = Object.entries(GAPS).filter(([, text]) => output.includes(text))
    return named.map(([gap]) => gap).join(' ')
  }

  for (const [prepare, command, gaps] of ROUTES) {
    it(`${[...prepare, command].join(', ')}: names ${gaps || 'no firewall'}`, async () => {
      expect(await gapsNamedBy(command, prepare)).to.equal(gaps)
    })
  }

  for (const [prepare, file, gaps] of FILES) {
    it(`${[...prepare, `apply ${JSON.stringify(file)}`].join(', ')}: names ${gaps || 'no firewall'}`, async () => {
      expect(await gapsNamedBy(`apply -f ${homelab.folder.write('lab.yaml', file)}`, prepare)).to.equal(gaps)
    })
  }

  it('the fix of doctor puts the rules into effect', async () => {
    await homelab.run(DROP)
    const [finding] = (await homelab.json('doctor --check firewalls')).findings
    expect(finding).to.include({code: 'firewall-off', subject: 'ci'})

    for (const line of finding.fix.split(' && ')) await homelab.run(line.replace(/^homelab /, ''))

    expect((await homelab.json('doctor --check firewalls')).findings).to.deep.equal([])
  })

  it('a rule is added with a warning if the firewall of the cluster cannot be read', async () => {
    await homelab.cluster.simulator.faults.add({
      kind: 'fail',
      path: '/cluster/firewall/options',
      status: 403,
      times: 'always',
    })
    const {stderr} = await homelab.run(DROP)
    expect(stderr).to.contain(GAPS.guest).and.to.contain('cannot check').and.not.to.contain(GAPS.cluster)
  })
})
