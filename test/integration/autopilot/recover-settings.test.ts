import fs from 'node:fs'
import {expect} from 'chai'
import {DEPLOYED_USER} from '../../../src/autopilot/platforms/proxmox/deployed.js'
import {planMissingSettings} from '../../../src/autopilot/restore/recover/cluster/missing-settings.js'
import {useHomelab} from '../../helpers/fixture.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

describe('autopilot recover-settings', () => {
  const homelab = useHomelab()
  const post = (path: string, ...fields: string[]) =>
    homelab.run(`api post ${path} ${fields.map((field) => `-d ${field}`).join(' ')}`)
  const grant = (path: string, subject: string, role: string) =>
    homelab.run(`api put /access/acl -d path=${path} -d ${subject} -d roles=${role}`)
  const remove = (path: string) => homelab.run(`api delete ${path} --yes`)
  const writes = () => homelab.cluster.requests.filter(({method}) => method !== 'GET').length

  async function grants(): Promise<string[]> {
    const rows: Record<string, string>[] = await homelab.json('api get /access/acl')
    return rows.map(({path, roleid, ugid}) => `${path} ${ugid} ${roleid}`)
  }

  beforeEach(async () => {
    const root = `${homelab.folder.path}/backups`
    fs.mkdirSync(root)
    const settings = {backup: {root, storage: 'nas'}, services: [{name: 'dns', type: 'lxc'}]}
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify(settings))
    await post('/access/roles', 'roleid=Viewer', 'privs=VM.Audit')
    await post('/access/groups', 'groupid=family')
    await post('/access/users', 'userid=kim@pve', 'groups=family', 'comment=Kim')
    await grant('/vms/200', 'users=kim@pve', 'Viewer')
    await post('/cluster/backup', 'id=weekly', 'schedule=sun', 'storage=nas', 'vmid=200', 'prune-backups=keep-last=1')
  })

  it('names and creates what is missing, and a second run changes nothing', async () => {
    await homelab.run('autopilot backup run _cluster')
    for (const path of ['users/kim@pve', 'groups/family', 'roles/Viewer']) await remove(`/access/${path}`)

    await remove('/cluster/backup/weekly')
    const before = writes()
    const {steps} = await homelab.json('autopilot recover-settings --dry-run')
    await homelab.run('autopilot recover-settings', {exitCode: 2})
    expect(writes()).to.equal(before)
    expect(steps.join('\n'))
      .to.contain('role Viewer: privs VM.Audit')
      .and.contain('user kim@pve: ')
      .and.contain('permission on /vms/200: user kim@pve gets Viewer')
      .and.contain('backup-job weekly: retention keep-last=1 (pruning is off)')

    await homelab.run('autopilot recover-settings --yes')
    expect(await grants()).to.include('/vms/200 kim@pve Viewer')
    expect(await homelab.json('api get /access/users/kim@pve')).to.deep.include({comment: 'Kim', groups: ['family']})
    expect(await homelab.json('api get /cluster/backup/weekly')).to.include({schedule: 'sun'})

    const after = writes()
    expect((await homelab.run('autopilot recover-settings --yes')).stdout).to.contain('nothing to create')
    expect(writes()).to.equal(after)
  })

  it('names the memberships that it leaves alone, with commands that add them', async () => {
    await post('/pools', 'poolid=home')
    await homelab.run('pool add home db git')
    await homelab.run('autopilot backup run _cluster')
    await homelab.run('pool remove home git')
    await remove('/access/users/kim@pve')
    await post('/access/users', 'userid=kim@pve')

    const {stdout} = await homelab.run('autopilot recover-settings --dry-run')
    expect(stdout).to.contain('pveum user modify kim@pve --append 1 --groups family')
    await homelab.run(/homelab proxmox (pool add .*)/.exec(stdout)![1]!)
    expect((await homelab.json('vm show git')).pool).to.equal('home')
  })

  it("a name cannot bring the autopilot's user along behind a NUL", async () => {
    const name = `kim@pve\0${DEPLOYED_USER}`
    const documents = [
      {kind: 'user', name},
      {kind: 'acl', name: '/access', users: {[name]: ['Administrator']}},
    ]
    await homelab.run('autopilot backup run _cluster')
    const {files} = await homelab.json('autopilot recover-settings --print-export')
    const index = JSON.parse(files['.export.json'])
    for (const document of documents) {
      files[`${document.kind}.yaml`] = JSON.stringify(document)
      index.resources.push({kind: document.kind, id: document.name, title: 'forged', file: `${document.kind}.yaml`})
    }

    const forged = new Map<string, string>(Object.entries({...files, '.export.json': JSON.stringify(index)}))
    const {resources} = expectOk(await planMissingSettings(pveFor(homelab.cluster), forged))
    expect(resources).to.deep.equal([])
  })

  it('a job that the export has twice is not created', async () => {
    await homelab.run('autopilot backup run _cluster')
    await remove('/cluster/backup/weekly')
    const {files} = await homelab.json('autopilot recover-settings --print-export')
    const index = JSON.parse(files['.export.json'])
    index.resources.push(index.resources.find(({id}: {id: string}) => id === 'weekly'))

    const forged = new Map<string, string>(Object.entries({...files, '.export.json': JSON.stringify(index)}))
    const {notes, resources} = expectOk(await planMissingSettings(pveFor(homelab.cluster), forged))

    expect(resources).to.deep.equal([])
    expect(notes).to.deep.include({
      subject: 'backup-job weekly',
      message: 'this resource is not restored: the export has it more than once',
      kind: 'failure',
    })
  })

  it('changes nothing that exists, grants the autopilot nothing, and only lists realms', async () => {
    await post('/access/domains', 'realm=evil', 'type=ldap', 'server1=192.0.2.9', 'base_dn=dc=evil', 'user_attr=uid')
    await post('/access/users', `userid=${DEPLOYED_USER}`, 'groups=family')
    await post(`/access/users/${DEPLOYED_USER}/token/second`, 'privsep=0')
    await grant('/', `users=${DEPLOYED_USER}`, 'Administrator')
    await grant('/', 'groups=family', 'Administrator')
    await homelab.run('autopilot backup run _cluster')

    for (const path of ['domains/evil', `users/${DEPLOYED_USER}`, 'groups/family']) await remove(`/access/${path}`)

    await post('/access/groups', 'groupid=family')
    await post('/access/users', `userid=${DEPLOYED_USER}`, 'groups=family')
    await homelab.run('api put /access/roles/Viewer -d privs=Sys.Audit')
    await homelab.run('api put /access/users/kim@pve -d enable=0')
    const before = writes()
    const {stdout} = await homelab.run('autopilot recover-settings --yes')
    expect(stdout).to.contain('realm evil')
    expect(writes()).to.equal(before)
  })
})
