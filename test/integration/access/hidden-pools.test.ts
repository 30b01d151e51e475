import {expect} from 'chai'
import type {AuditReport} from '../../../src/domain/audit/report.js'
import {useHomelab} from '../../helpers/fixture.js'
import {limitedToken, type Roles} from '../../helpers/proxmox/limited-token.js'

const WITHOUT_AUDIT: Roles = {'/': ['PVEVMAdmin', 'PVEDatastoreUser']}
/** The role on the pool replaces the inherited Pool.Audit. */
const REPLACED: Roles = {'/': ['Administrator'], '/pool/lab': ['PVEVMAdmin']}
const NO_ACCESS: Roles = {'/': ['Administrator'], '/pool/lab': ['NoAccess']}

describe('a login that cannot audit the pool lab, whose member is scratch', () => {
  const homelab = useHomelab()
  const login = async (roles: Roles) => ({env: await limitedToken(homelab.cluster, roles)})
  const names = (guests: readonly {name: string}[]) => guests.map(({name}) => name)
  const createPoolJob = () => homelab.run('job create --id labjob --pool lab --storage nas --schedule 03:00')

  it('gets the poorer answers of a real node from the simulator', async () => {
    await homelab.run('job create db scratch --id both --storage nas --schedule 03:00')
    const limited = await login({...WITHOUT_AUDIT, '/nodes': ['NoAccess'], '/vms/100': ['NoAccess']})
    for (const [path, field] of [
      ['/cluster/resources', '"pool"'],
      ['/nodes/pve1/vzdump/defaults', 'dumpdir'],
      ['/nodes/pve1/vzdump/defaults', 'ionice'],
      ['/nodes/pve1/subscription', 'serverid'],
    ]) {
      expect((await homelab.run(`api get ${path}`)).stdout).to.contain(field)
      expect((await homelab.run(`api get ${path}`, limited)).stdout).not.to.contain(field)
    }

    await homelab.run(`acl add / --token ${limited.env['HOMELAB_TOKEN_ID']} --role PVEAuditor`)
    expect(names((await homelab.json('job show both', limited)).saves)).to.deep.equal(['scratch'])
  })

  for (const [title, roles] of Object.entries({WITHOUT_AUDIT, REPLACED, NO_ACCESS})) {
    it(`every route refuses a selector about the pool: ${title}`, async () => {
      const limited = await login(roles)
      for (const line of [
        'vm delete -l pool!=lab,name=scratch --yes',
        'vm delete -l pool=lab --if-exists --yes',
        'vm list -l tag=none -l pool=lab',
        'template list -l pool!=lab',
        'inventory -l pool!=lab',
        'backup run --pool lab',
        'backup prune -l pool!=lab --keep-last 1 --yes',
      ]) {
        const {stderr} = await homelab.run(line, {...limited, exitCode: 4})
        expect(stderr, line).to.contain('lacks Pool.Audit on /pool/lab')
      }
    })
  }

  it('a pattern needs the privilege on every pool, and a column or an inventory warns', async () => {
    const limited = await login(REPLACED)
    for (const line of ['vm list -l pool!=l*', 'vm list -l pool~^l']) {
      expect((await homelab.run(line, {...limited, exitCode: 4})).stderr).to.contain('Pool.Audit on /pool/lab')
    }

    for (const line of ['vm list --columns name,pool', 'inventory']) {
      expect((await homelab.run(line, limited)).stderr).to.contain('Pool.Audit on /pool/lab')
    }
  })

  it('a token for one pool works with that pool', async () => {
    const limited = await login({'/pool/lab': ['PVEVMAdmin', 'PVEPoolUser']})
    for (const selector of ['pool=lab', 'pool=l*']) {
      expect(names(await homelab.json(`vm list -l ${selector}`, limited))).to.deep.equal(['scratch'])
    }

    await homelab.run('vm list -l pool=other', {...limited, exitCode: 4})
  })

  it('other selectors do not read the permissions', async () => {
    await homelab.run('vm list -l name=scratch')
    expect(homelab.cluster.requests.map(({path}) => path)).not.to.include('/access/permissions')
  })

  it('the audit calls the possible guests of its job unknown, and suggests nothing', async () => {
    await createPoolJob()
    const limited = await login(REPLACED)
    const report: AuditReport = await homelab.json('backup audit', {...limited, exitCode: 'any'})
    expect(report.guests.find(({name}) => name === 'scratch')).to.include({state: 'unknown'})
    expect(JSON.stringify(report.findings))
      .to.contain('Pool.Audit')
      .and.not.match(/job-empty|no-job/)
  })

  it('the audit does not take guests behind NoAccess for deleted', async () => {
    await createPoolJob()
    await homelab.run('job create db scratch --id both --storage nas --schedule 04:00')
    const {stdout} = await homelab.run('backup audit --json', {...(await login(NO_ACCESS)), exitCode: 'any'})
    expect(stdout)
      .to.contain('VM.Audit on /vms/103')
      .and.not.match(/job-empty|job-lists-deleted-guest/)
  })

  it('its job is not taken for empty, and its backups are not pruned unasked', async () => {
    await createPoolJob()
    for (let count = 0; count < 2; count++) {
      await homelab.run('job run labjob')
      await homelab.cluster.simulator.advance(86_400)
    }

    const limited = await login({...REPLACED, '/pool/lab': ['PVEVMAdmin']})
    expect((await homelab.run('job run labjob', {...limited, exitCode: 4})).stderr).to.contain('Pool.Audit')
    const {output} = await homelab.run('job set labjob --keep-last 1 --dry-run', limited)
    expect(output)
      .to.match(/delete/)
      .and.not.contain('no existing guest')
    expect((await homelab.run('backup run scratch --prune --dry-run', limited)).output).to.contain('--prune is ignored')
  })

  it('export keeps the pool of an existing file, unless the login sees that the guest has left it', async () => {
    await homelab.run('pool create other')
    await homelab.run('pool add other db')
    await homelab.run('export vm --to files')
    const before = homelab.folder.read('files/vms/scratch.yaml')
    await homelab.run('pool remove other db')

    const {stderr} = await homelab.run('export vm --to files', await login(REPLACED))
    expect(stderr).to.contain('Pool.Audit on /pool/lab')
    expect(homelab.folder.read('files/vms/scratch.yaml')).to.equal(before).and.contain('pool: lab')
    expect(homelab.folder.read('files/vms/db.yaml')).not.to.contain('pool:')
  })

  it('create --if-not-exists reports no difference in the pool', async () => {
    const line = 'vm create scratch ubuntu-22.04 --pool lab --if-not-exists'
    expect(await homelab.json(line, await login(REPLACED))).not.to.have.property('differences')
  })

  it('auth role includes Pool.Audit for commands that ask about pools', async () => {
    for (const line of ['vm delete -l pool=lab', 'vm stop --selector=tag=a,pool~b', 'backup audit', 'job run']) {
      expect((await homelab.run(`auth role "${line}"`)).stdout, line).to.contain('Pool.Audit')
    }

    expect((await homelab.run('auth role "vm delete -l tag=ci"')).stdout).not.to.contain('Pool.Audit')
  })
})
