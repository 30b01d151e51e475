import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

describe('a read-only login', () => {
  let env: Readonly<Record<string, string>> = {}
  const homelab = useHomelab({shared: true, defaults: () => ({env})})

  before(async () => {
    const token = await homelab.run('api post /access/users/automation@pve/token/ci')
    await homelab.run("api put /access/acl -d path=/ -d 'tokens=automation@pve!ci' -d roles=PVEAuditor")
    env = {HOMELAB_TOKEN_ID: 'automation@pve!ci', HOMELAB_TOKEN_SECRET: token.json<{value: string}>().value}
  })

  const grant = "homelab proxmox acl add /vms/103 --token 'automation@pve!ci' --role PVEVMUser"

  it('a refusal names the missing privilege, its path and how to grant it', async () => {
    const {stderr} = await homelab.run('vm start scratch', {exitCode: 4})
    expect(stderr)
      .to.include('hint: VM.PowerMgmt is missing on /vms/103. To grant it to the token')
      .and.include(`: ${grant}\n`)
  })

  it('a refusal names the missing privilege for each of several guests', async () => {
    const {results} = await homelab.json('vm start scratch db', {exitCode: 9})
    expect(results[0].error.hint).to.include(grant)
    expect(results[1].ok).to.equal(true)
    expect((await homelab.run('vm start scratch db', {exitCode: 9})).stdout).to.include(`: ${grant}\n`)
  })

  it('a refusal lists all missing privileges if the server names none', async () => {
    const {stderr} = await homelab.run('lxc clone playground copy', {exitCode: 4})
    expect(stderr).to.match(/VM\.Clone is missing on \/vms\/202/)
    const created = await homelab.run('vm create web --empty --storage local-lvm', {exitCode: 4})
    expect(created.stderr)
      .to.match(/Missing privileges: .*Datastore\.AllocateSpace on \/storage; VM\.Allocate, .* on \/vms\./)
      .and.include("homelab auth role 'proxmox vm create --empty --storage' --token 'automation@pve!ci'\n")
  })

  it('auth check reports the allowed commands in advance', async () => {
    const start = await homelab.run('auth check vm start scratch --json', {exitCode: 10})
    expect(start.json()).to.deep.equal({
      command: 'proxmox vm start',
      allowed: false,
      privileges: [
        {privilege: 'VM.Audit', path: '/vms/103', granted: true},
        {privilege: 'VM.PowerMgmt', path: '/vms/103', granted: false},
      ],
    })
    const run100 = await homelab.run('auth check "backup run --storage nas" --path /storage/nas --path /vms/100', {
      exitCode: 10,
    })
    expect(run100.stdout)
      .to.match(/^Datastore\.AllocateSpace +\/storage\/nas +no$/m)
      .and.match(/^VM\.Audit +\/vms\/100 +yes$/m)
    const show = await homelab.run('auth check "vm show"')
    expect(show.stdout).to.match(/^VM\.Audit +\/vms +yes$/m)
  })

  it('auth check reports a command whose privileges are unknown', async () => {
    const unknown = await homelab.run('auth role "api get /version"', {exitCode: 5})
    expect(unknown.stderr).to.include('the privileges for "proxmox api get" are not known')
    const vague = await homelab.run('auth role "vm config set"', {exitCode: 2})
    expect(vague.stderr).to.match(/homelab auth role 'proxmox vm config set \w+='/)
    await homelab.run('auth role "vm strat"', {exitCode: 2})
  })
})
