import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

const DB = '/nodes/pve1/qemu/100/config'

describe('history and undo', () => {
  let folder: ResourceFolder
  const homelab = useHomelab({
    shared: true,
    defaults: () => folder.runOptions(),
  })
  beforeEach(() => void (folder = new ResourceFolder(homelab.cluster)))
  afterEach(async () => {
    folder.remove()
    homelab.cluster.intercept = undefined
    await homelab.cluster.simulator.reset()
  })

  /** Runs a command as if on another machine. */
  const elsewhere = (line: string) =>
    homelab.run(line, {configDir: fs.mkdtempSync(path.join(homelab.folder.path, 'elsewhere-'))})
  const get = async (to: string) => (await elsewhere(`api get ${to} --json`)).json()
  const history = (name = '') => homelab.json(`history ${name}`)
  const historyFolder = () => path.join(folder.configDir, 'state/history')
  const exported = async () => (await elsewhere('export')).stdout

  for (const line of [
    'vm set db --cores 7 --description new',
    'vm rename db database',
    'vm tag add db new',
    'vm nic remove db net0 --yes',
    'lxc set dns --memory 1GiB',
    'firewall allow db 443',
    'firewall alias create office --address 192.0.2.0/24',
    'pool create new',
    'acl add /vms/100 --user auditor@pve --role PVEVMUser',
    'user delete auditor@pve --yes',
    'storage disable nas',
    'job create --all --storage nas --schedule daily',
    'api put /cluster/options -d keyboard=fr',
  ]) {
    it(`undo reverts "${line}"`, async () => {
      const before = await exported()
      await homelab.run(line)
      expect(await exported()).not.to.equal(before)
      await homelab.run('undo --yes')
      expect(await exported()).to.equal(before)
    })
  }

  it('history lists old and new values, and finds a guest under its earlier name', async () => {
    await homelab.run('vm set db --cores 7')
    await homelab.run('vm rename db database')
    await homelab.run('group create other')
    const [, first] = await history('database')
    expect(first).to.include({id: 1, command: 'vm set'})
    expect(first.changes[0].differences).to.eql([{key: 'cores', before: 4, after: 7}])
    expect(await history('100')).to.have.length(2)
  })

  it('history records neither actions, nor previews, nor rejected requests', async () => {
    await homelab.run('vm stop db --yes')
    await homelab.run('vm set db --cores 7 --dry-run')
    await homelab.run('snapshot create db first')
    await homelab.run(`api put ${DB} -d digest=0 -d cores=3`, {exitCode: 6})
    expect(await history()).to.eql([])
    await homelab.run('undo --yes', {exitCode: 5})
  })

  it('each undo goes one step back, and undoing an undo makes the change again', async () => {
    await homelab.run('vm set db --description first')
    await homelab.run('vm set db --description second')
    await homelab.run('undo --yes')
    expect((await get(DB)).description).to.equal('first')
    await homelab.run('undo 3 --yes')
    expect((await get(DB)).description).to.equal('second')
    await homelab.run('undo --yes')
    await homelab.run('undo --yes')
    expect((await get(DB)).description).not.to.be.oneOf(['first', 'second'])
  })

  it('undo leaves other settings alone, and changes nothing if one of its own was changed since', async () => {
    await homelab.run('vm set db --cores 7 --description mine')
    await elsewhere('vm set db --description theirs')
    await elsewhere(`api put ${DB} -d tags=other`)
    const writes = await writesDuring(homelab.cluster, async () => {
      expect((await homelab.run('undo --yes', {exitCode: 6})).stderr).to.contain('description (now "theirs")')
    })
    expect(writes).to.eql([])
    await homelab.run('undo --yes --skip-conflicts')
    expect(await get(DB)).to.include({cores: 4, description: 'theirs', tags: 'other'})
    await homelab.run('undo 1 --yes --force')
    expect((await get(DB)).description).not.to.equal('theirs')
  })

  it('undo leaves a new guest with the same VMID and name alone, even with --force', async () => {
    await homelab.run('vm set scratch --cores 2')
    await homelab.run('vm delete scratch --yes')
    await elsewhere('vm clone ubuntu-22.04 scratch --vmid 103')
    for (const id of [1, 2]) {
      const undo = async () =>
        expect((await homelab.run(`undo ${id} --yes --force`, {exitCode: 8})).stderr).to.contain(
          'belongs to another VM',
        )
      expect(await writesDuring(homelab.cluster, undo)).to.eql([])
    }
  })

  it('undo says that a rollback or a restore has replaced the disks', async () => {
    await homelab.run('snapshot create scratch before')
    await homelab.run('backup run scratch --storage nas')
    for (const line of ['snapshot rollback scratch before --yes', 'backup restore scratch@latest --in-place --yes']) {
      await homelab.run(line)
      expect((await homelab.json('undo --yes', {exitCode: 8})).notUndone.join()).to.contain(
        'contents of its disks were replaced',
      )
    }
  })

  it('the result of a task is recorded before the next step, so that later changes by others do not count', async () => {
    folder.write('a.yaml', '{kind: vm, vmid: 100, diskSize: 70GiB}\n---\n{kind: vm, vmid: 103, diskSize: 9GiB}')
    let record = '{}'
    homelab.cluster.intercept = ({path: to}) => {
      if (to.endsWith('/103/resize')) record = fs.readFileSync(path.join(historyFolder(), '1.json'), 'utf8')
      return undefined
    }

    await folder.apply()
    expect(JSON.parse(record).changes[0]).to.include({id: '100', state: 'confirmed'})
  })

  it('undo does not delete what someone else created just before the command tried to', async () => {
    homelab.cluster.intercept = ({method}) => {
      if (method !== 'POST') return undefined

      homelab.cluster.intercept = undefined
      return {holdRequest: async () => void (await elsewhere('vm clone ubuntu-22.04 theirs --vmid 160'))}
    }

    await homelab.run('vm clone ubuntu-22.04 ours --vmid 160', {exitCode: 6})
    expect((await homelab.run('undo --yes', {exitCode: 6})).stderr).to.contain('someone else may have made')
  })

  it('undo does not touch a guest that has another name by now', async () => {
    await homelab.run('vm set db --cores 7')
    await elsewhere('vm rename db other')
    expect((await homelab.run('undo --yes', {exitCode: 6})).stderr).to.contain('is now vm other (100)')
  })

  it('undo fails if nothing can be undone, and a retry does not revert an earlier change', async () => {
    await homelab.run('vm set db --cores 7')
    await homelab.run('vm disk resize db scsi0 +1GiB')
    expect((await homelab.run('undo --yes', {exitCode: 8})).stdout).to.contain('nothing could be undone')
    expect(await homelab.json('undo --yes', {exitCode: 8})).to.include({ok: false, undoOf: 2})
  })

  it('undo names a secret that it cannot restore, and the history does not contain it', async () => {
    await homelab.run(`api put ${DB} -d cipassword=hunter2222 -d cores=3`)
    expect(fs.readFileSync(path.join(historyFolder(), '1.json'), 'utf8')).not.to.contain('hunter2222')
    expect((await homelab.json('undo --yes')).notUndone).to.eql([
      'vm db (100): the secret "password" cannot be restored',
    ])
  })

  it('undo says that a deleted user comes back without its password', async () => {
    await homelab.run('user delete auditor@pve --yes')
    const {notUndone} = await homelab.json('undo --yes')
    expect(notUndone).to.include('user auditor@pve: the secrets of the user cannot be restored')
  })

  it('undo fails while an obstacle is temporary, and can be repeated', async () => {
    await homelab.run('network create vmbr5 --node pve1 --type bridge --apply --yes')
    await elsewhere('network create vmbr6 --node pve1 --type bridge')
    await homelab.run('undo --yes', {exitCode: 6})
    await elsewhere('network revert --node pve1 --yes')
    expect((await homelab.run('undo --yes')).stdout).to.contain('ok: 1 deleted')
  })

  it('a change whose result was never read can only be undone with --force', async () => {
    let record = ''
    const file = path.join(historyFolder(), '1.json')
    homelab.cluster.intercept = ({method}) => {
      if (method === 'PUT') record = fs.readFileSync(file, 'utf8')
      return undefined
    }

    await homelab.run(`api put ${DB} -d cores=7`)
    homelab.cluster.intercept = undefined
    // The file as a kill during the request would have left it.
    fs.writeFileSync(file, record)
    await homelab.run('undo --yes', {exitCode: 6})
    await homelab.run('undo --yes --force')
    expect((await get(DB)).cores).to.equal(4)
  })

  it('a change that was interrupted with Ctrl-C is recorded with its result', async () => {
    const command = homelab.start(`api put ${DB} -d cores=7`)
    homelab.cluster.intercept = ({method}) =>
      method === 'GET' ? undefined : {holdAnswer: async () => command.signal('SIGINT')}
    await command
    homelab.cluster.intercept = undefined
    await homelab.run('undo --yes')
    expect((await get(DB)).cores).to.equal(4)
  })

  it('a history that cannot be written costs a warning, not the change', async () => {
    fs.mkdirSync(path.dirname(historyFolder()), {recursive: true, mode: 0o700})
    fs.writeFileSync(historyFolder(), '')
    expect((await homelab.run('vm set db --cores 7')).stderr).to.contain('this change cannot be undone')
    expect((await get(DB)).cores).to.equal(7)
  })

  it('the history skips damaged files and the records of other clusters', async () => {
    await homelab.run('vm set db --cores 7')
    const record = JSON.parse(fs.readFileSync(path.join(historyFolder(), '1.json'), 'utf8'))
    fs.writeFileSync(
      path.join(historyFolder(), '2.json'),
      JSON.stringify({...record, id: 2, endpoints: ['https://other:8006']}),
    )
    fs.writeFileSync(path.join(historyFolder(), '3.json'), '{"id":')
    const {json, stderr} = await homelab.run('history --json')
    expect(json().map(({id}: {id: number}) => id)).to.eql([1])
    expect(stderr).to.contain('3.json, which is damaged')
  })
})
