import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {changeSystem} from '../../../src/simulator/system/disk.js'
import {addBackupServer} from '../../helpers/backup/backup-server.js'
import {useHomelab} from '../../helpers/fixture.js'

const CONTENT = Buffer.from('port=80\n\u00FF\u0000', 'latin1')
const VMID = 100

describe('everyday tasks for one guest', () => {
  let work: string
  const homelab = useHomelab({defaults: () => ({cwd: work, env: {HOMELAB_POLL_INTERVAL: '5ms'}})})

  function configure(storage: string): void {
    const config = {backup: {storage}, services: [{name: 'db', type: 'vm'}]}
    homelab.folder.write('homelab-autopilot.yaml', JSON.stringify(config))
  }

  async function backUpAndBreakFile(storage: string): Promise<void> {
    configure(storage)
    fs.writeFileSync(path.join(homelab.folder.path, 'original'), CONTENT)
    await homelab.json(`vm file push db ${homelab.folder.path}/original /etc/app.conf`)
    await homelab.json('autopilot backup run')
    changeSystem(homelab.cluster.simulator.world, VMID, {files: {'/etc/app.conf': 'broken'}})
  }

  beforeEach(() => {
    addBackupServer(homelab.cluster)
    work = path.join(homelab.folder.path, 'work')
    fs.mkdirSync(work)
  })

  it('downloads a file or a folder from Proxmox Backup Server, and overwrites nothing', async () => {
    await backUpAndBreakFile('pbs')
    await homelab.json('autopilot restore db --path /etc/app.conf --dry-run')
    const {path: fullPath} = await homelab.json('autopilot restore db --path /etc/app.conf')
    expect(fs.readFileSync(path.join(work, 'app.conf'))).to.deep.equal(CONTENT)
    const {error} = await homelab.json(`backup files db ${fullPath} --to .`, {exitCode: EXIT_CODES.conflict})
    expect(error.code).to.equal('already-exists')
    expect((await homelab.json('backup files db /etc/nothing --to .', {exitCode: 5})).error.code).to.equal('not-found')
    await homelab.json('backup files db /etc --to .')
    expect(fs.readdirSync(work)).to.deep.equal(['app.conf', 'etc.zip'])
  })

  it('finds a file of a container by its path inside the container', async () => {
    changeSystem(homelab.cluster.simulator.world, 200, {files: {'/etc/hosts': 'dns'}})
    await homelab.json('backup run dns --storage pbs')
    expect((await homelab.json('backup files dns /etc/hosts --to new')).path).to.equal('/root.pxar.didx/etc/hosts')
    expect(fs.readFileSync(path.join(work, 'new/hosts'), 'utf8')).to.equal('dns')
  })

  it('keeps nothing of a download that ends early', async () => {
    await backUpAndBreakFile('pbs')
    homelab.cluster.intercept = ({path: requested}) => (requested.endsWith('/download') ? {truncate: true} : undefined)
    await homelab.run(`backup files db /etc/app.conf --to ${work}`, {exitCode: EXIT_CODES.unreachable})
    expect(homelab.cluster.requests.filter((request) => request.path.endsWith('/download'))).to.have.length(1)

    homelab.cluster.intercept = undefined
    await homelab.cluster.simulator.faults.add({kind: 'backup-damage', vmid: VMID, storage: 'pbs', damage: 'bit-flip'})
    for (const wanted of ['/etc/app.conf', '/etc']) {
      expect((await homelab.json(`backup files db ${wanted} --to .`, {exitCode: 10})).error.message).to.contain(
        'is incomplete',
      )
    }

    expect(fs.readdirSync(work)).to.deep.equal([])
  })

  it('prints commands that fetch a file from a VM backup on another storage', async () => {
    await backUpAndBreakFile('nas')
    const vmids = () => [...homelab.cluster.simulator.world.store.of('guests').entries()].map(([vmid]) => vmid)
    const before = vmids()
    const {error} = await homelab.json('autopilot restore db --path /etc/app.conf', {exitCode: EXIT_CODES.usage})
    for (const line of error.hint.split('\n').slice(1)) {
      const command = line.trim().replace('homelab ', '')
      await homelab.json(command.includes(' delete ') ? `${command} --yes` : command)
    }

    expect(fs.readFileSync(path.join(work, 'app.conf'))).to.deep.equal(CONTENT)
    expect(vmids()).to.deep.equal(before)
  })

  it('turns on updates with the command that a refused update suggests', async () => {
    configure('nas')
    const {results} = await homelab.json('autopilot update db', {exitCode: 8})
    const command = results[0].error.hint.split('homelab ')[1]
    await homelab.json(command)
    expect(await homelab.json('autopilot update db --check')).not.to.have.length(0)
    expect((await homelab.json(command, {exitCode: EXIT_CODES.conflict})).error.code).to.equal('already-exists')
  })
})
