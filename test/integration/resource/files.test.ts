import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {lab, RequestCounter} from '../../helpers/placement/lab.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

describe('resource files', () => {
  let cluster: TestCluster
  let folder: ResourceFolder
  before(async () => void (cluster = await startCluster()))
  after(() => cluster.stop())
  beforeEach(() => void (folder = new ResourceFolder(cluster)))
  afterEach(async () => {
    folder.remove()
    cluster.intercept = undefined
    await cluster.simulator.reset()
  })

  const api = (...argv: string[]) => cluster.run(['api', ...argv])
  const exists = (name: string) => fs.existsSync(path.join(folder.path, name))

  it('shows the source of a new guest in the plan, without the password of a URL', async () => {
    folder.write('a.yaml', 'kind: vm\nname: a\ntemplate: ubuntu-22.04\nnode: pve1\ndisks: [10GiB]\n')
    folder.write('b.yaml', 'kind: vm\nname: b\nimage: https://ann:hunter22@example.com/b.qcow2\n')
    const {stdout} = await folder.diff()
    for (const line of [
      '+ template: ubuntu-22.04',
      '+ node: pve1',
      '+ disks: [10GiB]',
      '+ image: https://ann:(secret)@',
    ]) {
      expect(stdout).to.contain(line)
    }
  })

  it('lists the changed resources with -o name', async () => {
    folder.write('a.yaml', 'kind: group\nname: family\n---\nkind: user\nname: root@pam\n')
    expect((await folder.diff('-o', 'name')).stdout).to.equal('group/family\n')
    expect((await folder.apply('-o', 'name')).stdout).to.equal('group/family\n')
    expect((await folder.diff('-o', 'name')).stdout).to.equal('')
    expect((await folder.run(['undo', '--yes', '-o', 'name'])).stdout).to.equal('group/family\n')
  })

  it('export never writes through a linked folder', async () => {
    const outside = path.join(folder.path, '../outside')
    for (const made of [folder.path, outside]) fs.mkdirSync(made, {recursive: true})

    fs.symlinkSync(outside, path.join(folder.path, 'vms'))
    const {exitCode, stderr} = await folder.export('vm')
    expect([exitCode, fs.readdirSync(outside)]).to.deep.equal([8, []])
    expect(stderr).to.contain('vms is a symbolic link')
  })

  describe('validation', () => {
    it('suggests the right word for the habits of other tools', async () => {
      folder.write('a.yaml', 'kind: container\n---\nkind: vm\nname: a\ncpus: 2\n')
      const {stderr} = await folder.diff()
      for (const remedy of ['mean lxc?', 'mean cores?']) expect(stderr).to.contain(remedy)

      expect((await folder.run(['apply', 'cluster'])).stderr).to.contain('homelab proxmox apply -f cluster')
    })

    it('reports every mistake of every file with its position and fix, before any request', async () => {
      folder.write('a.yaml', 'kind: user\nname: b@pve\nemal: a@b.de\nenabled: maybe\npassword: hunter22\n')
      folder.write('sub/b.yaml', 'kind: grup\n---\nkind: group\n---\nkind: group\nname: x\n---\nkind: group\nname: x\n')
      folder.write('c.yaml', 'kind: group\nname: y\n---\nkind: group\nname: y\n')
      folder.write('d.yaml', 'kind: user\nname: d@pve\nemail: d@b.de\noptions: {email: e@b.de, password: hunter22}\n')
      const start = cluster.requests.length
      const {exitCode, stderr} = await folder.apply()
      expect(exitCode).to.equal(2)
      for (const line of [
        'cluster/a.yaml:3:1: emal: is not a known key (did you mean email?)',
        'cluster/a.yaml:4:1: enabled: "maybe" is not valid (write true or false)',
        'cluster/a.yaml:5:1: password: is a secret (use passwordFile, passwordEnv or passwordCommand)',
        'cluster/sub/b.yaml:1:1: kind: "grup" is not a known kind (did you mean group?)',
        'cluster/sub/b.yaml:3:1: name: is missing',
        'cluster/c.yaml:4:1: group y is already described in cluster/c.yaml:1',
        'cluster/d.yaml:4:11: options.email: is also set by email',
        'cluster/d.yaml:4:26: options.password: is a secret',
      ]) {
        expect(stderr).to.contain(line)
      }

      expect(stderr).not.to.contain('hunter22')
      expect(cluster.requests).to.have.length(start)
    })

    it('refuses a folder that describes nothing, so that --prune cannot delete everything', async () => {
      const {exitCode, stderr} = await folder.write('empty.yaml', '# nothing\n').apply('--prune')
      expect(exitCode).to.equal(2)
      expect(stderr).to.contain('no resources found in cluster')
    })

    it('refuses a name and a VMID that mean the same guest', async () => {
      const {exitCode, stderr} = await folder.write('a.yaml', 'kind: vm\nname: db\n---\nkind: vm\nvmid: 100\n').diff()
      expect(exitCode).to.equal(2)
      expect(stderr).to.contain('vm db (100) is described twice')
    })
  })

  describe('apply', () => {
    it('asks before it changes anything, and only shows the plan with --dry-run', async () => {
      folder.write('a.yaml', 'kind: group\nname: a\ncomment: 0900\n')
      const writes = await writesDuring(cluster, async () => {
        expect((await folder.run(['apply', '-f', 'cluster'])).stderr).to.contain('--yes')
        const preview = (await folder.run(['apply', '-f', 'cluster', '--dry-run', '--json'])).json()
        expect(preview.resources[0]).to.deep.include({action: 'create', differences: [{key: 'comment', after: '0900'}]})
      })
      expect(writes).to.eql([])
      expect((await folder.run(['plan', '-f', 'cluster'])).exitCode).to.equal(1)
    })

    it('apply runs a secret command only when it sends the secret', async () => {
      const trace = path.join(folder.configDir, 'ran')
      folder.write(
        'a.yaml',
        `kind: user\nname: a@pve\npasswordCommand: [sh, -c, 'touch ${trace}; printf "%s%s" hunter 2222']\n`,
      )
      await folder.diff()
      await folder.apply('--dry-run')
      expect(fs.existsSync(trace)).to.equal(false)
      const {stderr, stdout} = await folder.apply('--json', '--debug')
      expect(fs.existsSync(trace)).to.equal(true)
      expect(stdout + stderr + fs.readFileSync(path.join(folder.configDir, 'state/history/1.json'))).not.to.contain(
        'hunter2222',
      )
      expect((await folder.diff()).stdout).to.contain('not compared: passwordCommand')
    })

    it('changes nothing if a secret of a later step cannot be read', async () => {
      folder.write('a.yaml', 'kind: group\nname: a\n---\nkind: user\nname: a@pve\npasswordEnv: UNSET\n')
      expect(await writesDuring(cluster, () => folder.apply())).to.eql([])
    })

    it('does not overwrite a value that changed after the plan was made', async () => {
      await api('post', '/access/groups', '-d', 'groupid=b', '-d', 'comment=old')
      folder.write('a.yaml', 'kind: group\nname: a\n---\nkind: group\nname: b\ncomment: mine\n')
      const other = pveFor(cluster).connection
      const change = async () => void (await other.request('put', '/access/groups/b', {comment: 'theirs'}))
      cluster.intercept = ({method}) => (method === 'POST' ? {holdAnswer: change} : undefined)
      const {exitCode, stderr} = await folder.apply()
      other.close()
      expect(exitCode).to.equal(6)
      expect(stderr)
        .to.contain('comment has changed since the plan was made')
        .and.contain('1 of 2 changes are complete')
    })

    it('apply does not report success if the server ignored a change', async () => {
      folder.write('a.yaml', 'kind: user\nname: auditor@pve\ncomment: new\n')
      cluster.intercept = ({method}) =>
        method === 'PUT' ? {answer: {status: 200, reason: 'OK', body: '{"data":null}'}} : undefined
      const {exitCode, stdout} = await folder.apply()
      expect(exitCode).to.equal(9)
      expect(stdout).to.contain('not ok')
    })

    it('reports a resource that cannot be read as unknown, and applies the others', async () => {
      folder.write('a.yaml', 'kind: vm\nname: db\n---\nkind: group\nname: a\n')
      const denied = {answer: {status: 403, reason: 'Permission check failed', body: '{"data":null}'}}
      cluster.intercept = ({path: to}) => (to.endsWith('/qemu/100/config') ? denied : undefined)
      expect((await folder.apply()).exitCode).to.equal(9)
      const diff = await folder.diff('--json')
      expect(diff.exitCode).to.equal(1)
      expect(diff.json().resources.map(({action}: {action: string}) => action)).to.eql(['none', 'unknown'])
    })
  })

  describe('export', () => {
    it('writes private files with the same bytes each time', async () => {
      await folder.export()
      expect(fs.statSync(path.join(folder.path, 'vms/db.yaml')).mode & 0o777).to.equal(0o600)
      const {files} = (await folder.export('--json')).json()
      expect(new Set(files.map(({action}: {action: string}) => action))).to.eql(new Set(['unchanged']))
    })

    it('removes the file of a deleted resource, but no file that the user wrote or copied', async () => {
      await api('post', '/access/groups', '-d', 'groupid=old')
      await folder.export('group')
      folder.write('groups/copy.yaml', folder.read('groups/old.yaml').replace('name: old', 'name: copy'))
      folder.write('mine.yaml', 'kind: vm\nname: db # keep this comment\n')
      await api('delete', '/access/groups/old', '--yes')
      await folder.export()
      expect(['groups/old.yaml', 'groups/copy.yaml', 'vms/db.yaml'].map(exists)).to.eql([false, true, false])
      expect(folder.read('mine.yaml')).to.contain('keep this comment')
    })

    it('compares a resource that is named homelab, but skips the config file and devices', async () => {
      await api('post', '/pools', '-d', 'poolid=homelab')
      await folder.export('pool')
      folder.write('homelab.yaml', 'services: {}\n')
      fs.symlinkSync('/dev/zero', path.join(folder.path, 'zero.yaml'))
      folder.write('pools/homelab.yaml', `${folder.read('pools/homelab.yaml')}comment: new\n`)
      expect((await folder.diff()).stdout).to.contain('~ pool homelab')
    })

    it('keeps the files of guests that it cannot read, and exits with 9', async () => {
      await folder.export('vm')
      const failing = {answer: {status: 500, reason: 'broken', body: '{"data":null}'}}
      cluster.intercept = ({path: to}) => (to.includes('/qemu/100/') ? failing : undefined)
      expect((await folder.export('vm')).exitCode).to.equal(9)
      expect(exists('vms/db.yaml')).to.equal(true)
    })

    it('keeps a reference to a secret that the user added to an exported file', async () => {
      await folder.export('user', 'auditor@pve')
      folder.write('users/auditor@pve.yaml', `${folder.read('users/auditor@pve.yaml')}passwordEnv: PASSWORD\n`)
      await folder.export('user')
      expect(folder.read('users/auditor@pve.yaml')).to.contain('passwordEnv: PASSWORD')
    })

    it('gives guests with the same name separate files, and renames the file of a renamed guest', async () => {
      await folder.export('vm')
      await api('put', '/nodes/pve2/qemu/101/config', '-d', 'name=DB')
      await folder.export('vm')
      expect(['vms/db.yaml', 'vms/DB-101.yaml', 'vms/git.yaml'].map(exists)).to.eql([true, true, false])
    })

    it('prints notes with control characters so that they can be applied unchanged', async () => {
      await api('put', '/nodes/pve1/qemu/100/config', '-d', 'description=a\tb \u001B[31m \u009B \u200D\n  on: 1:30')
      const {stdout} = await folder.run(['export', 'vm', 'db'])
      expect(stdout).not.to.contain('\u001B').and.not.to.contain('\u009B')
      expect((await cluster.run(['diff', '-f', '-'], {stdin: stdout})).exitCode).to.equal(0)
    })
  })
})

describe('diff of a large cluster', () => {
  it('makes at most six requests per guest, several at a time', async () => {
    const guests = 60
    const cluster = await startCluster({fixture: lab(guests, (guest) => guest)})
    const folder = new ResourceFolder(cluster)
    try {
      const firewall = 'firewall: {enabled: null, rules: [], aliases: {aa: null}, ipsets: {bb: null}}'
      const documents = Array.from(
        {length: guests},
        (_, index) => `kind: vm\nname: lab-${1000 + index}\ncores: 1\n${firewall}\n`,
      )
      const counter = new RequestCounter()
      cluster.intercept = (request) => counter.watch(request)
      const {exitCode, stdout} = await folder.write('all.yaml', documents.join('---\n')).diff()
      expect(exitCode, stdout).to.equal(0)
      const perGuest = cluster.requests.filter(({path: to}) => /\/qemu\/\d+/.test(to))
      expect(perGuest.length).to.be.within(guests, 6 * guests)
      expect(cluster.requests.length - perGuest.length).to.be.below(15)
      expect(counter.most.get('pve1')).to.be.above(1)
    } finally {
      folder.remove()
      await cluster.stop()
    }
  })
})
