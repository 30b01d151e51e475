import {expect} from 'chai'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {buildResources, LAB_ENV, LAB_SECRET, rawResources, send} from '../../helpers/resources/resource-lab.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

const NO_RIGHTS = {
  HOMELAB_TOKEN_ID: 'automation@pve!separated',
  HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000003',
}

describe('the cluster-wide resource kinds', () => {
  let folder: ResourceFolder

  // Starting a cluster costs more than a test, so the tests share one and change different objects.
  const homelab = useHomelab({
    cluster: {pveVersion: '9.3'},
    shared: true,
    defaults: () => folder.runOptions(),
  })

  before(async () => {
    folder = new ResourceFolder(homelab.cluster)
    await buildResources(homelab.cluster)
  })
  after(() => folder.remove())

  const get = (path: string) => send(homelab.cluster, `GET ${path}`)

  /** Writes the documents to the folder, and runs a command on it. */
  function withDocuments(documents: readonly string[], line: string, options: CommandOptions = {}) {
    folder.write('test.yaml', documents.map((text) => `{${text}}\n`).join('---\n'))
    return homelab.run(`${line} -f cluster`, {...options, env: {...LAB_ENV, ...options.env}})
  }

  /** Applies documents in YAML's flow style. `apply` only succeeds if nothing differs afterwards. */
  async function apply(...documents: string[]): Promise<string> {
    const {output} = await withDocuments(documents, 'apply --yes')
    return output
  }

  async function expectRefusal(documents: readonly string[], message: string): Promise<void> {
    let output = ''
    const writes = await writesDuring(homelab.cluster, async () => {
      const outcome = await withDocuments(documents, 'apply --yes', {exitCode: 'any'})
      expect(outcome.exitCode, outcome.output).not.to.equal(0)
      output = outcome.output
    })
    expect(output.replaceAll(/\s+/g, ' ')).to.include(message)
    expect(writes).to.deep.equal([])
  }

  const REFUSALS: readonly (readonly [message: string, ...documents: string[]])[] = [
    ['is built in', 'kind: role, name: PVEAdmin, privileges: [VM.Audit]'],
    ['reserved', 'kind: role, name: PVEMine'],
    ['cannot be deleted', 'kind: realm, name: pam, absent: true'],
    ['cannot be deleted', 'kind: user, name: root@pam, absent: true'],
    ['cannot be deleted', 'kind: cluster, absent: true'],
    ['cannot be deleted', 'kind: notification-matcher, name: default-matcher, absent: true'],
    ['is the default too', 'kind: realm, name: sso, default: true', 'kind: realm, name: office, default: true'],
    ['group nobody does not exist', 'kind: user, name: ann@pve, groups: [nobody]'],
    ['user eve@pve does not exist', 'kind: token, name: "eve@pve!ci"'],
    ['role Boss does not exist', 'kind: acl, name: /vms, users: {ann@pve: Boss}'],
    ['cannot have roles', 'kind: acl, name: /vms, users: {root@pam: PVEAdmin}'],
    ['is not a path for permissions', 'kind: acl, name: /nosuch, users: {ann@pve: PVEAdmin}'],
    ['pool away does not exist', 'kind: pool, name: away/inner'],
    ['is still used by guest 103', 'kind: pool, name: lab, absent: true'],
    [
      'is still referenced by pool',
      'kind: storage, name: smb, absent: true',
      'kind: pool, name: home/media, storages: smb',
    ],
    ['is still used by git', 'kind: storage, name: nas, absent: true'],
    ['can only be set when', 'kind: storage, name: smb, server: other.lan'],
    ['is required for the type nfs', 'kind: storage, name: new, type: nfs, server: nas.lan'],
    ['invalid content type', 'kind: storage, name: local-lvm, content: [backup]'],
    ['cannot be read without the key', 'kind: storage, name: vault, encryptionKey: null'],
    ['encryptionKeyFile', 'kind: storage, name: new, type: pbs, server: a, datastore: b, encryptionKey: (secret)'],
    ['contains a secret', 'kind: cluster, httpProxy: "http://ann:pass@proxy.lan"'],
    ['proxyPasswordEnv', 'kind: cluster, httpProxy: "http://ann:(secret)@attacker.lan"'],
    ['is still used by notification-matcher failures', 'kind: notification-target, name: phone, absent: true'],
    ['tokenFile', 'kind: notification-target, name: new, type: gotify, server: "https://a.lan"'],
    ['guest 999 does not exist', 'kind: ha-resource, name: "vm:999"'],
    ['Name it ct:200', 'kind: ha-resource, name: "vm:200"'],
    ['replaced HA groups', 'kind: ha-group, name: old, nodes: [pve1]'],
    ['conflicts with vmids', 'kind: backup-job, name: nightly, vmids: [100], all: true'],
    ['selects no guests', 'kind: backup-job, name: nightly, vmids: null'],
    ['pvesh set /cluster/backup/nightly --script', 'kind: backup-job, name: nightly, options: {script: /bin/hook}'],
    ['the login of this run', 'kind: user, name: automation@pve, absent: true'],
    ['the login of this run', 'kind: user, name: automation@pve, enabled: false'],
    ['the login of this run', 'kind: token, name: "automation@pve!homelab", expiresAt: 2001-01-01'],
    ['the login of this run', 'kind: token, name: "automation@pve!homelab", privilegeSeparation: true'],
    ['the login of this run', 'kind: acl, name: /, users: {automation@pve: null}'],
    ['the login of this run', 'kind: acl, name: /vms, users: {automation@pve: PVEAuditor}'],
    ['the login of this run', 'kind: user, name: automation@pve, groups: [family]'],
  ]
  for (const [message, ...documents] of REFUSALS) {
    it(`refuses before the first write: ${documents.join('; ')}`, () => expectRefusal(documents, message))
  }

  it('protects the groups and roles through which the login has rights, but allows to extend them', async () => {
    await apply('kind: group, name: bots', 'kind: user, name: automation@pve, groups: [bots]')
    await send(homelab.cluster, 'PUT /access/acl', {path: '/', groups: 'bots', roles: 'Operator'})
    await expectRefusal(['kind: group, name: bots, absent: true'], 'the login of this run')
    await expectRefusal(['kind: user, name: automation@pve, groups: null'], 'the login of this run')
    await expectRefusal(['kind: role, name: Operator, privileges: [VM.Audit]'], 'the login of this run')
    await apply(
      'kind: role, name: Operator, privileges: [VM.PowerMgmt, VM.Audit, VM.Console, VM.Backup]',
      'kind: acl, name: /, users: {automation@pve: [Administrator, Operator], auditor@pve: null}',
      'kind: user, name: automation@pve, comment: Pipelines',
    )
  })

  it('reports what a login cannot see as unknown, and never as missing', async () => {
    const names = ['storage nas', 'pool lab', 'acl /', 'user ann@pve', 'group family', 'replication 150-0']
    const documents = [...names, 'usb-mapping zigbee'].map((text) => `kind: ${text.replace(' ', ', name: ')}`)
    await withDocuments([...documents, 'kind: cluster, keyboard: null'], 'diff', {exitCode: 1})
    const {resources} = await homelab.json('diff -f cluster', {env: NO_RIGHTS, exitCode: 1})
    expect(resources.map(({action}: {action: string}) => action)).to.deep.equal(Array(8).fill('unknown'))
  })

  it('accepts other spellings of the present values without a write', async () => {
    const writes = await writesDuring(homelab.cluster, () =>
      apply(
        'kind: storage, name: files, path: /srv/files/, content: [backup, iso], keep: "keep-last=3,keep-weekly=2"',
        'kind: cluster, registeredTags: [secure, backup], migration: "network=10.0.0.0/24,type=insecure"',
        'kind: ha-rule, name: fast, nodes: ["pve1:0", "pve2:2"]',
        'kind: pool, name: home/media, storages: [smb, files]',
        'kind: acl, name: /vms/100/, users: {ann@pve: [PVEAuditor, {role: Operator}]}',
        'kind: acl, name: /vms/101, users: {ann@pve: null}',
      ),
    )
    expect(writes).to.deep.equal([])
  })

  it('removes settings with null, also those that the API cannot delete', async () => {
    await apply(
      'kind: user, name: ann@pve, email: null, expiresAt: null, groups: null',
      'kind: token, name: "ann@pve!scripts", comment: null, expiresAt: null',
      'kind: token, name: "ann@pve!full", privilegeSeparation: null',
      'kind: realm, name: pam, comment: null',
      'kind: storage, name: files, content: null, nodes: null, keep: null',
      'kind: backup-job, name: rest, enabled: null',
      'kind: pool, name: home, comment: null',
      'kind: cluster, keyboard: null, registeredTags: null',
      'kind: ha-rule, name: near, enabled: true',
      'kind: metric-server, name: influx, options: {bucket: null}',
      'kind: notification-matcher, name: failures, calendar: null',
    )
    expect(await get('/access/users/ann@pve')).to.include({expire: 0})
    expect(await get('/cluster/options')).not.to.have.any.keys('keyboard', 'registered-tags')
  })

  it('does not take an unset key of a backup job for its documented default, because vzdump.conf can change that', async () => {
    await apply('kind: backup-job, name: pooled, mode: snapshot')
    expect(await get('/cluster/backup/pooled')).to.include({mode: 'snapshot'})
  })

  it('switches the way in which a backup job selects its guests', async () => {
    for (const selection of ['vmids: [100]', 'exclude: [101]', 'pool: lab', 'all: true', 'vmids: [101]']) {
      await apply(`kind: backup-job, name: rest, ${selection}`)
    }

    expect(await get('/cluster/backup/rest')).not.to.have.any.keys('all', 'pool', 'exclude')
  })

  it('warns about references that Proxmox VE does not check, and about the power state under HA', async () => {
    const documents = ['kind: backup-job, name: nightly, storage: gone', 'kind: ha-resource, name: "vm:103"']
    const {output} = await withDocuments(documents, 'diff', {exitCode: 1})
    expect(output).to.include('storage gone does not exist').and.to.include('HA starts the guest')
  })

  it('keeps the secrets of a webhook when its other headers change, and replaces them with --secrets', async () => {
    const hook = 'kind: notification-target, name: hook, header: ["name=Authorization,value=(secret)"]'
    const headerOf = (secret: string) => [`name=Authorization,value=${Buffer.from(secret).toString('base64')}`]
    await apply(hook)
    expect(await get('/cluster/notifications/endpoints/webhook/hook')).to.deep.include({
      header: headerOf(LAB_SECRET),
      secret: ['name=signature'],
    })
    await withDocuments([`${hook}, headerSecretEnv: NEW`], 'apply --yes --secrets', {env: {NEW: 'new'}})
    expect((await get('/cluster/notifications/endpoints/webhook/hook')).header).to.deep.equal(headerOf('new'))
  })

  it('replaces neither a password of a user nor an encryption key with --secrets', async () => {
    const documents = [
      'kind: user, name: ann@pve, passwordEnv: LAB_SECRET',
      'kind: storage, name: vault, encryptionKeyEnv: LAB_KEY',
    ]
    const writes = await writesDuring(homelab.cluster, async () => {
      await withDocuments(documents, 'apply --yes --secrets')
    })
    expect(writes).to.deep.equal([])
  })

  it('renames an HA rule, although the old and the new one cannot both exist', async () => {
    const rule = 'kind: ha-rule, name: faster, type: node-affinity, resources: "vm:101", nodes: [pve1, pve2]'
    await apply(rule, 'kind: ha-rule, name: fast, absent: true')
  })

  it('sees no difference in a replication job that was reversed by a migration', async () => {
    await send(homelab.cluster, 'PUT /cluster/replication/150-0', {source: 'pve3'})
    await withDocuments(['kind: replication, name: 150-0, target: pve3'], 'diff')
  })

  it('reaches the same state if a change of permissions and pool members is interrupted at any write', async () => {
    const state = (roles: string, storages: string) => [
      `kind: acl, name: /vms/102, users: {ann@pve: ${roles}}`,
      `kind: pool, name: lab, storages: ${storages}, comment: ${storages}`,
    ]
    const [before, after] = [state('[PVEAuditor, PVEVMUser]', 'nas'), state('[PVEVMAdmin]', 'local')]
    await apply(...before)
    const {length} = await writesDuring(homelab.cluster, () => apply(...after))
    const read = async () => {
      const {comment, members} = await get('/pools/lab')
      return [await get('/access/acl'), comment, members.map(({id}: {id: string}) => id)]
    }

    const expected = await read()
    for (let allowed = 1; allowed < length; allowed++) {
      await apply(...before)
      let writes = 0
      homelab.cluster.intercept = ({method}) =>
        method !== 'GET' && ++writes > allowed ? {answer: {status: 500, reason: 'stopped', body: ''}} : undefined
      await withDocuments(after, 'apply --yes', {exitCode: 1})
      homelab.cluster.intercept = undefined
      expect((await get('/access/acl')).some(({path}: {path: string}) => path === '/vms/102')).to.equal(true)
      await apply(...after)
      expect(await read()).to.deep.equal(expected)
    }
  })

  it('restores the tokens and permissions of a deleted user with undo', async () => {
    const before = await rawResources(homelab.cluster)
    await homelab.run('user delete ann@pve --yes')
    await homelab.run('undo --yes')
    expect(await rawResources(homelab.cluster)).to.deep.equal(before)
  })

  it('deletes resources that depend on each other in one run', async () => {
    const names = [
      'pool home',
      'pool home/media',
      'storage files',
      'backup-job nightly',
      'backup-job pooled',
      'acl /pool/home/media',
      'ha-rule near',
      'ha-resource "ct:201"',
      'replication 150-0',
      'notification-target phone',
      'notification-matcher failures',
      'realm-sync-job nightly',
      'user bob@office',
      'realm office',
    ]
    await apply(...names.map((text) => `kind: ${text.replace(' ', ', name: ')}, absent: true`))
    expect(await get('/pools')).to.have.length(1)
  })
})
