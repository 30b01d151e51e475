import {expect} from 'chai'
import type {Values} from '../../../src/domain/entry/kind.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

const CLUSTER = '/cluster/firewall'
const NODE = '/nodes/pve1/firewall'
const GUEST = '/nodes/pve1/qemu/100/firewall'

const cluster = (text: string) => `kind: firewall\nname: cluster\n${text}\n`
const guest = (text: string) => `kind: vm\nname: db\nfirewall: ${text}\n`
const accept = (port: number) => `{direction: in, action: ACCEPT, protocol: tcp, port: ${port}}`

const EVERYTHING = [
  cluster(`enabled: true
policyIn: DROP
aliases: {Office: {address: 192.0.2.7/32, comment: ' desk '}}
ipsets:
  admins: {comment: people, members: [10.1.0.5/24, {address: 10.1.0.9/32, excluded: true}, office]}
groups:
  web: [${accept(80)}, ${accept(443)}]
rules:
  - {direction: in, action: ACCEPT, macro: ssh, source: +admins, log: nolog}
  - {direction: in, action: DROP, protocol: icmp, enabled: false, options: {icmp-type: echo-request}}
options: {ebtables: true}`),
  `kind: node\nname: pve1\nfirewall: {options: {nosmurfs: true}, rules: [${accept(9100)}]}\n`,
  guest(
    '{enabled: true, dhcp: false, rules: [{direction: group, action: web}, {direction: in, action: ACCEPT, source: office}]}',
  ),
].join('---\n')

describe('firewalls in resource files', () => {
  let server: TestCluster
  let folder: ResourceFolder

  const start = async () => {
    server = await startCluster()
    folder = new ResourceFolder(server)
  }

  const stop = async () => {
    folder.remove()
    await server.stop()
  }

  beforeEach(start)
  afterEach(stop)

  async function apply(text: string): Promise<string[]> {
    folder.write('all.yaml', text)
    return writesDuring(server, async () => {
      const {exitCode, stderr, stdout} = await folder.apply()
      expect(exitCode, stdout + stderr).to.equal(0)
    })
  }

  describe('of a new guest that starts', () => {
    const web = `kind: vm\nname: web\ntemplate: ubuntu-22.04\nstate: running\nfirewall: {enabled: true, rules: [${accept(443)}]}\n`

    it('are written once, before its start', async () => {
      const writes = (await apply(web)).filter((write) => /firewall|status\/start/.test(write))
      expect(writes.map((write) => /rules|options|start/.exec(write)![0])).to.deep.equal(['rules', 'options', 'start'])
    })

    it("are refused beside a change of the cluster's firewall, which comes later", async () => {
      folder.write('all.yaml', `${web}---\n${cluster('aliases: {office: 192.0.2.0/25}')}`)
      const writes = await writesDuring(server, async () => {
        const {exitCode, stderr} = await folder.apply()
        expect([exitCode, stderr.includes("the cluster's firewall")], stderr).to.deep.equal([8, true])
      })
      expect(writes).to.deep.equal([])
    })
  })

  /** The answers of the API about all three firewalls. */
  async function raw(): Promise<Record<string, Values[]>> {
    const {connection} = pveFor(server)
    const lists = ['aliases', 'ipset', 'ipset/admins', 'groups', 'groups/web'].map((end) => `${CLUSTER}/${end}`)
    const paths = [...lists, ...[CLUSTER, NODE, GUEST].flatMap((base) => [`${base}/options`, `${base}/rules`])]
    const answers: Record<string, Values[]> = {}
    for (const path of paths) {
      answers[path] = (await connection.request('get', path)).unwrapOr(undefined)?.data as Values[]
    }

    connection.close()
    return answers
  }

  it('creates items before the rules that use them, and switches the cluster firewall on last', async () => {
    const writes = await apply(EVERYTHING)
    expect(writes[0]).to.equal(`POST ${CLUSTER}/aliases`)
    expect(writes.slice(-2)).to.deep.equal([`PUT ${GUEST}/options`, `PUT ${CLUSTER}/options`])
    const answers = await raw()
    expect(answers[`${CLUSTER}/rules`]?.map(({enable}) => enable)).to.deep.equal([1, 0])
    expect(answers[`${CLUSTER}/groups/web`]?.map(({dport}) => dport)).to.deep.equal(['80', '443'])
    expect(await apply(EVERYTHING)).to.deep.equal([])
  })

  it('gives another cluster the same raw answers from an export', async () => {
    await apply(EVERYTHING)
    const expected = await raw()
    const documents = []
    for (const argv of [['firewall'], ['node', 'pve1'], ['vm', 'db']]) {
      documents.push((await folder.run(['export', ...argv])).stdout)
    }

    expect(documents[0]).to.contain('Office: {address: 192.0.2.7, comment: desk}')
    await stop()
    await start()
    const firewallOf = (text = '') => text.slice(text.indexOf('\nfirewall:'))
    await apply([documents[0], documents[1], `kind: vm\nname: db${firewallOf(documents[2])}`].join('\n---\n'))
    expect(await raw()).to.deep.equal(expected)
  })

  it('exports nothing for a firewall without settings', async () => {
    expect((await folder.run(['export', 'vm', 'db'])).stdout).not.to.contain('firewall:')
    expect((await folder.run(['export', 'firewall'])).stdout).not.to.contain('kind:')
  })

  it('switches off first, deletes items after their rules, and can be undone', async () => {
    await apply(EVERYTHING)
    const before = await raw()
    const writes = await apply(
      [
        cluster('enabled: null\naliases: {office: null}\nipsets: null\ngroups: {web: null}\nrules: []'),
        guest('{rules: []}'),
      ].join('---\n'),
    )
    expect(writes[0]).to.equal(`PUT ${CLUSTER}/options`)
    expect(writes.at(-1)).to.equal(`DELETE ${CLUSTER}/aliases/Office`)
    const answers = await raw()
    for (const list of ['aliases', 'ipset', 'groups', 'rules']) expect(answers[`${CLUSTER}/${list}`]).to.deep.equal([])

    expect(answers[`${CLUSTER}/options`]).to.include({policy_in: 'DROP'})
    expect((await folder.run(['undo', '--yes'])).exitCode).to.equal(0)
    expect(await raw()).to.deep.equal(before)
  })

  it('undoes an ordinary firewall command', async () => {
    const before = await raw()
    await folder.run(['firewall', 'allow', 'db', '443/tcp', '--enable', '--yes'])
    expect((await folder.run(['undo', '--yes'])).exitCode).to.equal(0)
    expect(await raw()).to.deep.equal(before)
  })

  it('changes comments in place, and leaves alone what a file does not name', async () => {
    await apply(EVERYTHING)
    const writes = await apply(cluster('aliases: {office: 192.0.2.8}\nipsets: {admins: {comment: null}}'))
    expect(writes).to.deep.equal([`PUT ${CLUSTER}/aliases/Office`, `POST ${CLUSTER}/ipset`])
    const answers = await raw()
    expect(answers[`${CLUSTER}/aliases`]?.[0]).to.include({name: 'Office', cidr: '192.0.2.8', comment: 'desk'})
    expect(answers[`${CLUSTER}/ipset/admins`]).to.have.length(3)
  })

  it('reads only the parts that a file names', async () => {
    await folder.write('all.yaml', guest('{rules: []}')).diff()
    expect(server.requests.map(({path}) => path).filter((path) => path.includes('firewall'))).to.deep.equal([
      `${GUEST}/rules`,
    ])
  })

  it('reaches the same state if it is interrupted at any write', async () => {
    const first = cluster(`ipsets: {admins: [10.0.0.1]}\nrules: [${accept(1)}, ${accept(2)}]`)
    const second = cluster(`enabled: true\nipsets: {admins: [10.0.0.2]}\nrules: [${accept(2)}, ${accept(3)}]`)
    await apply(first)
    const {length} = await apply(second)
    const expected = await raw()
    for (let stopAt = 1; stopAt < length; stopAt++) {
      await apply(`${first}enabled: null`)
      let count = 0
      server.intercept = ({method}) => (method !== 'GET' && count++ >= stopAt ? {drop: 'before'} : undefined)
      expect((await folder.write('all.yaml', second).apply()).exitCode).not.to.equal(0)
      server.intercept = undefined
      await apply(second)
      expect(await raw()).to.deep.equal(expected)
    }
  })

  it('stops if someone else changes the rules between two requests', async () => {
    folder.write('all.yaml', cluster(`rules: [${accept(1)}, ${accept(2)}]`))
    let posts = 0
    server.intercept = ({method}) => {
      if (method === 'POST' && ++posts === 2) server.simulator.world.store.of('firewall').put('cluster', {rules: []})
      return undefined
    }

    expect((await folder.apply()).exitCode).to.equal(6)
  })

  it('refuses all invalid rules before the first write', async () => {
    await server.stop()
    server = await startCluster({pveVersion: SCHEMA_RELEASE})
    folder.cluster = server
    const rules = [
      'action: accept',
      'action: DROP, port: 22',
      'action: DROP, macro: nope',
      'action: DROP, source: 10.1.0.5/24',
      'action: DROP, source: nobody',
      'action: DROP, comment: "a\\nIN ACCEPT"',
    ]
    folder.write(
      'all.yaml',
      cluster(`enabled: true\nrules: [${rules.map((rule) => `{direction: in, ${rule}}`).join(', ')}]`),
    )
    let stderr = ''
    expect(await writesDuring(server, async () => ({stderr} = await folder.apply()))).to.deep.equal([])
    for (const text of [
      'rule 1: action',
      'rule 2: port',
      'rule 3: macro',
      'rule 4: source',
      'alias nobody',
      'rule 6: comment',
    ]) {
      expect(stderr).to.contain(text)
    }
  })

  it('refuses to delete an item that a guest outside the files uses, or the firewall itself', async () => {
    await apply(EVERYTHING)
    const used = await folder.write('all.yaml', cluster('groups: {web: null}')).apply()
    expect(used.stderr).to.contain('security group web is still used by a rule of firewall guest/100')
    expect((await folder.write('all.yaml', cluster('absent: true')).apply()).stderr).to.contain('cannot be deleted')
    expect((await folder.write('all.yaml', cluster('ipsets: {Admins: []}')).apply()).stderr).to.contain('lower case')
  })

  it('reports a firewall as unknown if the login cannot read it', async () => {
    const {secret} = (await folder.run(['token', 'create', 'root@pam!blind', '--json'])).json()
    folder.write('all.yaml', cluster('rules: []'))
    const env = {HOMELAB_TOKEN_ID: 'root@pam!blind', HOMELAB_TOKEN_SECRET: secret}
    const {exitCode, stdout} = await folder.run(['diff', '-f', 'cluster'], env)
    expect(stdout).to.contain('? firewall cluster')
    expect(exitCode).not.to.equal(0)
  })

  it('replaces the rules that a new guest gets from its template, and undoes the creation', async () => {
    await apply(`kind: vm\nvmid: 9000\nfirewall: {rules: [${accept(22)}, ${accept(80)}]}`)
    const writes = await apply(`kind: vm\nname: fresh\ntemplate: 9000\nfirewall: {rules: [${accept(80)}]}`)
    expect(writes.filter((write) => write.includes('firewall')).join()).to.match(/^DELETE \S+\/rules\/0$/)
    const {exitCode, stderr} = await folder.run(['undo', '--yes'])
    expect(exitCode, stderr).to.equal(0)
  })
})
