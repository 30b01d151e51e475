import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {send} from '../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

const CLUSTER = '/cluster/firewall'
const GUEST = '/nodes/pve1/qemu/100/firewall'
const accept = (values: Record<string, string>) => ({type: 'in', action: 'ACCEPT', enable: 1, ...values})

describe('side effects of firewall, network and access commands', () => {
  const homelab = useHomelab()

  beforeEach(async () => {
    await send(homelab.cluster, `POST ${CLUSTER}/aliases`, {name: 'Office', cidr: '192.0.2.0/24'})
    await send(homelab.cluster, `POST ${CLUSTER}/ipset`, {name: 'trusted'})
    await send(homelab.cluster, `POST ${CLUSTER}/groups`, {group: 'web'})
  })

  async function expectRefusal(line: string, message: string, env = {}): Promise<void> {
    const writes = await writesDuring(homelab.cluster, async () => {
      expect((await homelab.json(`firewall ${line} --yes`, {env, exitCode: 8})).error).to.include({
        code: 'refused',
        message,
      })
    })
    expect(writes).to.deep.equal([])
  }

  for (const [line, request, values, message] of [
    [
      'alias delete Office',
      `${CLUSTER}/rules`,
      accept({source: 'office'}),
      'alias Office is still used by a rule of firewall cluster',
    ],
    [
      'alias delete Office',
      `${CLUSTER}/groups/web`,
      accept({dest: 'dc/office'}),
      'alias Office is still used by a rule of security group web',
    ],
    [
      'alias delete Office',
      `${CLUSTER}/ipset/trusted`,
      {cidr: 'office'},
      'alias Office is still used by IP set trusted of firewall cluster',
    ],
    [
      'ipset delete trusted',
      '/nodes/pve2/firewall/rules',
      accept({source: '+dc/trusted', enable: '0'}),
      'IP set trusted is still used by a rule of firewall node/pve2',
    ],
    [
      'group delete web',
      `${GUEST}/rules`,
      {type: 'group', action: 'web'},
      'security group web is still used by a rule of firewall guest/100',
    ],
  ] as const) {
    it(`${line} needs --force while ${request} refers to it`, async () => {
      await send(homelab.cluster, `POST ${request}`, values)
      await expectRefusal(line, message)
      const forced = await homelab.run(`firewall ${line} --yes --force`)
      expect(forced.stderr).to.contain(message)
    })
  }

  it('refuses to delete an alias that the firewall of a VNet uses', async () => {
    const {cluster} = homelab
    await send(cluster, 'POST /cluster/sdn/zones', {zone: 'lab', type: 'simple'})
    await send(cluster, 'POST /cluster/sdn/vnets', {vnet: 'guests', zone: 'lab'})
    await send(cluster, 'POST /cluster/sdn/vnets/guests/firewall/rules', accept({type: 'forward', source: 'office'}))
    await expectRefusal('alias delete Office', 'alias Office is still used by a rule of firewall vnet/guests')
  })

  it("tells a guest's alias from the cluster's alias with the same name", async () => {
    await send(homelab.cluster, `POST ${GUEST}/aliases`, {name: 'office', cidr: '198.51.100.0/24'})
    await send(homelab.cluster, `POST ${GUEST}/rules`, accept({source: 'office'}))
    await expectRefusal('alias delete office --guest db', 'alias office is still used by a rule of firewall guest/100')
    expect(await homelab.run('firewall alias delete Office --yes')).to.include({stderr: ''})
  })

  it("checks a guest's rules for a login that cannot read the cluster's firewall", async () => {
    const {cluster} = homelab
    await send(cluster, `POST ${GUEST}/aliases`, {name: 'lan', cidr: '198.51.100.0/24'})
    await send(cluster, `POST ${GUEST}/rules`, accept({source: 'lan'}))
    const {value} = await send(cluster, 'POST /access/users/root@pam/token/db')
    await send(cluster, 'PUT /access/acl', {path: '/vms/100', tokens: 'root@pam!db', roles: 'PVEVMAdmin'})
    const env = {HOMELAB_TOKEN_ID: 'root@pam!db', HOMELAB_TOKEN_SECRET: value}
    await expectRefusal('alias delete lan --guest db', 'alias lan is still used by a rule of firewall guest/100', env)
  })

  it('warns about a firewall that cannot be read', async () => {
    homelab.cluster.intercept = ({path}) => (path === `${GUEST}/rules` ? {drop: 'before'} : undefined)
    const {stderr} = await homelab.run('firewall alias delete Office --yes')
    expect(stderr).to.contain('could not check whether these firewalls use alias Office: guest/100')
  })

  it('apply refuses to rename an alias without its rules, but moves one to a guest', async () => {
    await send(homelab.cluster, `POST ${GUEST}/rules`, accept({source: 'office'}))
    const folder = new ResourceFolder(homelab.cluster)
    try {
      const renamed = 'kind: firewall\nname: cluster\naliases: {office: null, bureau: 192.0.2.0/24}\n'
      expect((await folder.write('all.yaml', renamed).apply()).stderr).to.contain('alias Office is still used')
      const moved = `${renamed}---\nkind: vm\nname: db\nfirewall: {aliases: {office: 192.0.2.0/25}}\n`
      expect((await folder.write('all.yaml', moved).apply()).exitCode).to.equal(0)
    } finally {
      folder.remove()
    }
  })

  it("rule list shows the server's errors", async () => {
    await send(homelab.cluster, `POST ${CLUSTER}/rules`, accept({source: '+trusted'}))
    await send(homelab.cluster, `DELETE ${CLUSTER}/ipset/trusted`)
    expect((await homelab.json('firewall rule list'))[0].errors).to.deep.equal(["source: no such ipset 'trusted'"])
    expect((await homelab.run('firewall rule list -o table')).stdout).to.contain("source: no such ipset 'trusted'")
  })

  for (const [bare, full] of [
    ['192.0.2.7', '192.0.2.7/32'],
    ['2001:db8::7', '2001:db8::7/128'],
  ]) {
    it(`${full} equals ${bare} in IP sets and rules`, async () => {
      const rule = 'firewall rule add --direction in --action ACCEPT --if-not-exists --source'
      await homelab.run(`firewall ipset add trusted ${full}`)
      await homelab.run(`${rule} ${bare}`)
      await homelab.run(`firewall allow db 22/tcp --from ${bare}`)
      const writes = await writesDuring(homelab.cluster, async () => {
        for (const line of [
          `firewall ipset add trusted ${full} --if-not-exists`,
          `${rule} ${full}`,
          `firewall allow db 22/tcp --from ${full}`,
        ]) {
          await homelab.run(line)
        }
      })
      expect(writes).to.deep.equal([])
      await homelab.run(`firewall ipset remove trusted ${full} --yes --if-exists`)
      expect(await send(homelab.cluster, `GET ${CLUSTER}/ipset/trusted`)).to.deep.equal([])
    })
  }

  it('network set ends DHCP only in exchange for a static address', async () => {
    const active = {type: 'eth', method: 'dhcp', method6: 'manual', families: ['inet']}
    homelab.cluster.simulator.world.store.of('network').put('pve1/eno9', {node: 'pve1', iface: 'eno9', active})
    const line = 'network set eno9 --node pve1 --comment uplink'
    expect((await homelab.run(line, {exitCode: 8})).stderr).to.contain('with --address,')
    expect(await send(homelab.cluster, 'GET /nodes/pve1/network/eno9')).to.include({method: 'dhcp'})
    expect((await homelab.run(`${line} --address 198.51.100.9/24`)).stderr).to.contain('ends DHCP for IPv4')
    expect((await homelab.run(line)).stderr).not.to.contain('DHCP')
  })

  it('refuses to set and unset a field at once', async () => {
    const {stderr} = await homelab.run('firewall alias set Office --comment new --unset comment', {exitCode: 2})
    expect(stderr).to.contain('cannot set and unset comment at once')
  })
})
