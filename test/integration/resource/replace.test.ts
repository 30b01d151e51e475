import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useLab} from '../../helpers/resources/lab.js'
import {send} from '../../helpers/resources/resource-lab.js'

const VM = {kind: 'vm', name: 'web', template: 'ubuntu-22.04', node: 'pve1', memory: 512}
const CONTAINER = {kind: 'lxc', name: 'app', template: 'debian-12', node: 'pve1', storage: 'local-lvm'}
const FORCE = '--force --allow-no-backup'
const GONE = {answer: {status: 400, reason: 'the client is gone', body: ''}}

describe('apply --replace', () => {
  const {apply, describeAs, folder, guest, homelab, refusal} = useLab()
  const api = (request: string, values = {}) => send(homelab.cluster, request, values)
  const markOf = (name: string) => /created \S+/.exec(String(guest(name)?.config['description']))?.[0]

  /** Gives a new VM everything that Proxmox VE deletes with it. Returns a reader of all that. */
  async function vmWithAttachments() {
    await api('POST /storage', {storage: 'tank', type: 'zfspool', pool: 'rpool', sparse: 1})
    describeAs({...VM, storage: 'tank'})
    await apply()
    const {vmid} = guest('web')!
    const base = `/nodes/pve1/qemu/${vmid}`
    await api('POST /pools', {poolid: 'shop'})
    await api('PUT /pools', {poolid: 'shop', vms: vmid})
    await api('POST /access/users', {userid: 'ann@pve'})
    await api('PUT /access/acl', {path: `/vms/${vmid}`, users: 'ann@pve', roles: 'PVEVMUser'})
    await api(`PUT ${base}/config`, {
      net0: `${String(guest('web')?.config['net0']).replace(',firewall=1', '')},firewall=1`,
    })
    await api(`PUT ${base}/firewall/options`, {enable: 1})
    await api(`POST ${base}/firewall/rules`, {type: 'in', action: 'ACCEPT', macro: 'SSH', enable: 1})
    await api('POST /cluster/backup', {id: 'own', schedule: 'daily', storage: 'nas', vmid: String(vmid)})
    await api('POST /cluster/replication', {id: `${vmid}-0`, type: 'local', target: 'pve2', schedule: '*/30'})
    await api('POST /cluster/ha/resources', {sid: `vm:${vmid}`, state: 'stopped', max_restart: 3})
    await api('POST /cluster/ha/rules', {rule: 'near', type: 'node-affinity', resources: `vm:${vmid}`, nodes: 'pve1'})

    const lists = [
      '/access/acl',
      '/cluster/backup',
      '/cluster/replication',
      '/cluster/ha/resources',
      '/cluster/ha/rules',
    ]
    return async () => {
      const answers = await Promise.all(
        [...lists, `${base}/firewall/options`, `${base}/firewall/rules`].map((to) => api(`GET ${to}`)),
      )
      const {config, pool} = await homelab.json(`vm show ${vmid}`)
      return JSON.stringify([answers, pool, config.net0], (key, value) =>
        ['digest', 'next-run'].includes(key) ? undefined : value,
      )
    }
  }

  it('the new guest keeps its place, also if the run dies after the deletion or before the end', async () => {
    const attachments = await vmWithAttachments()
    const [before, mark] = [await attachments(), markOf('web')]
    const plan = (await apply(`--replace web ${FORCE} --dry-run`)).stdout
    expect(plan).to.contain('-/+ vm web').and.contain('will prune the backups').and.contain('keeps its VMID')

    for (const fatal of [/^POST .*clone$/, /^POST \/cluster\/ha\/resources$/]) {
      homelab.cluster.intercept = ({method, path: to}) => (fatal.test(`${method} ${to}`) ? GONE : undefined)
      expect(
        (await folder().apply('--replace', 'web', '--allow-no-backup', ...(guest('web') ? ['--force'] : []))).stderr,
      ).to.contain('the client is gone')
    }

    homelab.cluster.intercept = undefined
    const env = {...folder().runOptions().env, HOMELAB_STATE_DIR: path.join(folder().path, '.elsewhere')}
    const elsewhere = await homelab.run('apply -f cluster --yes', {env, exitCode: 'any'})
    expect(elsewhere.exitCode).not.to.equal(0)
    expect(elsewhere.output).to.contain('recorded on another machine')
    await apply()
    expect(markOf('web')).not.to.equal(mark)
    expect(await attachments()).to.equal(before)
    expect((await apply('--replace web')).stdout).to.contain('not replaced, because they match their files: vm web')
  })

  it('the old guest gets HA and replication back if it cannot be deleted', async () => {
    const attachments = await vmWithAttachments()
    const before = await attachments()
    homelab.cluster.intercept = ({method, path: to}) =>
      method === 'DELETE' && /qemu\/\d+$/.test(to) ? GONE : undefined
    expect((await folder().apply('--replace', 'web', ...FORCE.split(' '))).stderr).to.contain('the client is gone')
    expect(await attachments()).to.equal(before)
    expect((await homelab.run('diff -f cluster')).stdout).to.equal('No differences.\n')
  })

  it('another guest that takes the VMID meanwhile gets nothing', async () => {
    await vmWithAttachments()
    const {vmid} = guest('web')!
    homelab.cluster.intercept = ({path: to}) => (to.endsWith('/clone') ? GONE : undefined)
    await folder().apply('--replace', 'web', ...FORCE.split(' '))
    homelab.cluster.intercept = undefined
    await homelab.run(`vm create other ubuntu-22.04 --vmid ${vmid}`)
    expect(await refusal(6)).to.contain('An interrupted replacement needs that VMID')
  })

  it('nothing is deleted if the guest, its successor or the name is refused', async () => {
    describeAs(VM, {kind: 'vm', name: 'scratch', template: 'ubuntu-22.04'})
    await apply()
    const replace = (exitCode: number, flags: string) => refusal(exitCode, `apply -f cluster --yes --replace ${flags}`)
    expect(await replace(8, 'web --force')).to.contain('no backup of this guest was found')
    expect(await replace(8, `scratch ${FORCE}`)).to.contain('these files have not created it')
    expect(await replace(5, 'wbe')).to.contain('describe no guest or group "wbe"')
    describeAs({...VM, template: 'nothing'})
    expect(await replace(5, `web ${FORCE}`)).to.contain('template "nothing" not found')
  })

  it("a backup of the old container is not the new one's", async () => {
    describeAs({...CONTAINER, ip: '192.0.2.60/24', start: true})
    await apply()
    const {net0} = guest('app')!.config
    await homelab.run('backup run app --storage nas')
    await apply('--replace app --force')
    expect(guest('app')?.config['net0']).to.equal(net0)
    expect(await homelab.json('lxc show app')).to.include({status: 'running'})
    expect(await refusal(8, 'destroy -f cluster --yes')).to.contain('no backup of this guest was found')
  })

  it('another checkout is refused, and gets the name of the set only if it describes all its guests', async () => {
    describeAs({...VM, count: 2})
    await apply()
    const other = path.join(folder().path, '..', 'other')
    const checkOut = (count: number) => {
      fs.mkdirSync(other, {recursive: true})
      fs.writeFileSync(path.join(other, 'a.yaml'), JSON.stringify({...VM, count}))
    }

    checkOut(2)
    for (const line of ['destroy', 'apply --prune', 'apply --replace web']) {
      expect(await refusal(8, `${line} -f other --allow-no-backup --yes`)).to.match(/add --set cluster-\w+/)
    }

    await homelab.run('apply -f other --yes')
    checkOut(3)
    expect(await refusal(8, 'apply -f other --yes')).to.contain('add --set')
    checkOut(1)
    expect(await refusal(8, 'destroy -f other --yes'))
      .to.contain('also has vm web-2')
      .and.not.to.contain('add --set')
  })

  it('a renamed group takes over the addresses of the guests that the plan deletes', async () => {
    const group = {...VM, count: 2, cloudInit: {ip: '192.0.2.50/24'}}
    describeAs(group)
    await apply()
    describeAs({...group, name: 'www'})
    expect((await apply('--prune --allow-no-backup')).stdout).to.contain('ok: 2 created, 2 deleted')
    expect([guest('web-2'), guest('www-2')?.config['ipconfig0']]).to.deep.equal([undefined, 'ip=192.0.2.51/24'])
  })

  it('a guest that waits for its user data lets the next one start', async () => {
    folder().write('boot.yaml', '#cloud-config\nruncmd: [echo joining]\n')
    describeAs({...VM, count: 2, userData: 'boot.yaml'})
    // Neither guest answers until both run.
    const bothRun = () => ['web-1', 'web-2'].every((name) => guest(name)?.run !== undefined)
    const silent = {answer: {status: 500, reason: 'QEMU guest agent is not running', body: ''}}
    homelab.cluster.intercept = ({path: to}) => (to.includes('/agent/') && !bothRun() ? silent : undefined)
    expect((await apply('--parallel 1')).stdout).to.contain('ok: 2 created')
  })

  it('userDataCommand runs only to create a guest, and leaves no digest', async () => {
    const [runs, secret] = [path.join(folder().path, '.runs'), 'tskey-hunter2']
    const script = `echo >> ${runs}; printf '#cloud-config\\nwrite_files: [{path: /etc/token, content: %s}]' "$TOKEN"`
    describeAs({...VM, userDataCommand: ['/bin/sh', '-c', script]})
    await homelab.run('diff -f cluster', {exitCode: 1})
    const env = {...folder().runOptions().env, TOKEN: secret}
    expect((await homelab.run('apply -f cluster --yes --debug', {env})).output).not.to.contain(secret)
    await apply('--secrets')
    expect((await homelab.run('vm exec web -- cat /etc/token')).stdout).to.equal(secret)
    expect(guest('web')?.config['description']).to.match(/ made=\w+,command,\w+ /)
    expect(fs.readFileSync(runs, 'utf8')).to.equal('\n')
  })

  it('a failure names the new guests that a repeat would replace again', async () => {
    describeAs({...VM, count: 2, userDataCommand: ['echo', '#cloud-config']})
    await apply()
    const second = `/qemu/${guest('web-2')?.vmid}/status/start`
    homelab.cluster.intercept = ({path: to}) => (to.endsWith(second) ? GONE : undefined)
    const {stderr: said} = await folder().apply('--replace', 'web', '--allow-no-backup')
    expect(said).to.contain('A repeat replaces vm web-1 again, unless')
    expect(said).not.to.contain('remaining steps')
  })

  it('a new mount point in a map is in backups, unless the file is an export', async () => {
    const mounts = {mp0: {storage: 'local-lvm', size: 1, mp: '/data'}}
    describeAs({...CONTAINER, mounts}, {...CONTAINER, name: 'exported', vmid: 700, mounts, options: {arch: 'amd64'}})
    await apply()
    expect(guest('app')?.config['mp0']).to.contain('backup=1')
    expect(guest('exported')?.config['mp0']).not.to.contain('backup')
  })
})
