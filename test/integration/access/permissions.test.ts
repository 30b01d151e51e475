import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('a read-only login', () => {
  let cluster: TestCluster
  let env: Readonly<Record<string, string>>

  before(async () => {
    cluster = await startCluster()
    const send = (method: string, path: string, ...parameters: string[]) =>
      cluster.run(['proxmox', 'api', method, path, ...parameters.flatMap((parameter) => ['-d', parameter])])
    const token = await send('post', '/access/users/automation@pve/token/ci')
    await send('put', '/access/acl', 'path=/', 'tokens=automation@pve!ci', 'roles=PVEAuditor')
    env = {HOMELAB_TOKEN_ID: 'automation@pve!ci', HOMELAB_TOKEN_SECRET: token.json<{value: string}>().value}
  })
  after(() => cluster.stop())

  const run = (...argv: string[]) => cluster.run(argv, {env})
  const grant = "homelab proxmox acl add /vms/103 --token 'automation@pve!ci' --role PVEVMUser"

  it('a refusal names the missing privilege, its path and how to grant it', async () => {
    const {exitCode, stderr} = await run('proxmox', 'vm', 'start', 'scratch')
    expect(exitCode).to.equal(4)
    expect(stderr)
      .to.include('hint: VM.PowerMgmt is missing on /vms/103. To grant it to the token')
      .and.include(`: ${grant}\n`)
  })

  it('a refusal names the missing privilege for each of several guests', async () => {
    const {results} = (await run('proxmox', 'vm', 'start', 'scratch', 'db', '--json')).json()
    expect(results[0].error.hint).to.include(grant)
    expect(results[1].ok).to.equal(true)
    expect((await run('proxmox', 'vm', 'start', 'scratch', 'db')).stdout).to.include(`: ${grant}\n`)
  })

  it('a refusal lists all missing privileges if the server names none', async () => {
    const {stderr} = await run('proxmox', 'lxc', 'clone', 'playground', 'copy')
    expect(stderr).to.match(/VM\.Clone is missing on \/vms\/202/)
    const created = await run('proxmox', 'vm', 'create', 'web', '--empty', '--storage', 'local-lvm')
    expect(created.exitCode).to.equal(4)
    expect(created.stderr)
      .to.match(/Missing privileges: .*Datastore\.AllocateSpace on \/storage; VM\.Allocate, .* on \/vms\./)
      .and.include("homelab auth role 'proxmox vm create --empty --storage' --token 'automation@pve!ci'\n")
  })

  it('auth check reports the allowed commands in advance', async () => {
    const start = await run('auth', 'check', 'vm', 'start', 'scratch', '--json')
    expect(start.exitCode).to.equal(10)
    expect(start.json()).to.deep.equal({
      command: 'proxmox vm start',
      allowed: false,
      privileges: [
        {privilege: 'VM.Audit', path: '/vms/103', granted: true},
        {privilege: 'VM.PowerMgmt', path: '/vms/103', granted: false},
      ],
    })
    const run100 = await run(
      'auth',
      'check',
      'backup run --storage nas',
      '--path',
      '/storage/nas',
      '--path',
      '/vms/100',
    )
    expect(run100.stdout)
      .to.match(/^Datastore\.AllocateSpace +\/storage\/nas +no$/m)
      .and.match(/^VM\.Audit +\/vms\/100 +yes$/m)
    const show = await run('auth', 'check', 'vm show')
    expect(show.exitCode).to.equal(0)
    expect(show.stdout).to.match(/^VM\.Audit +\/vms +yes$/m)
  })

  it('auth check reports a command whose privileges are unknown', async () => {
    const unknown = await run('auth', 'role', 'api get /version')
    expect(unknown.exitCode).to.equal(5)
    expect(unknown.stderr).to.include('the privileges for "proxmox api get" are not known')
    const vague = await run('auth', 'role', 'vm config set')
    expect(vague.exitCode).to.equal(2)
    expect(vague.stderr).to.match(/homelab auth role 'proxmox vm config set \w+='/)
    expect((await run('auth', 'role', 'vm strat')).exitCode).to.equal(2)
  })
})
