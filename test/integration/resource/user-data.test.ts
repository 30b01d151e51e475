import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {useLab} from '../../helpers/resources/lab.js'
import {writesDuring} from '../../helpers/resources/resources.js'

const SECRET = 'tskey-hunter2'
const SETUP = `#cloud-config\nwrite_files:\n  - {path: /etc/token, content: ${SECRET}, append: true}\n`
const SCRIPT = `#!/bin/sh\necho ${SECRET} >> /etc/token\n`
const VM = {kind: 'vm', name: 'web', template: 'ubuntu-22.04', node: 'pve1', userData: 'setup.yaml'}
const CONTAINER = {
  kind: 'lxc',
  name: 'app',
  template: 'debian-12',
  node: 'pve1',
  storage: 'local-lvm',
  userData: 'setup.sh',
}
const AS_ROOT = {
  HOMELAB_TOKEN_ID: '',
  HOMELAB_TOKEN_SECRET: '',
  HOMELAB_USER: 'root@pam',
  HOMELAB_PASSWORD: 'demo-root-password',
}

describe('userData in resource files', () => {
  const {apply, describeAs, folder, guest, homelab, refusal} = useLab()
  beforeEach(() => void folder().write('setup.yaml', SETUP).write('setup.sh', SCRIPT))

  const token = async (topic: string, name: string) =>
    (await homelab.run(`${topic} exec ${name} -- cat /etc/token`)).stdout.trim()

  it('user data runs once, after the guest has all its settings, and is never printed', async () => {
    describeAs({...VM, protection: true, disks: {scsi1: {storage: 'local-lvm', size: 1}}}, CONTAINER)
    let atStart: object = {}
    homelab.cluster.intercept = ({path: to}) => {
      if (/qemu.*start$/.test(to)) atStart = {...guest('web')?.config}
      return undefined
    }

    expect((await apply('--debug --json')).output).not.to.contain(SECRET)
    expect(atStart).to.have.property('scsi1')
    expect(String(guest('web')?.config['protection'])).to.equal('1')

    folder().write('setup.yaml', `${SETUP}runcmd: [reboot]\n`)
    expect(await writesDuring(homelab.cluster, apply)).to.deep.equal([])
    expect([await token('vm', 'web'), await token('lxc', 'app')]).to.deep.equal([SECRET, SECRET])
  })

  it('a guest with state: stopped is shut down after its user data', async () => {
    describeAs({...VM, state: 'stopped'})
    await apply()
    expect(await homelab.json('vm show web')).to.include({status: 'stopped'})
    await homelab.run('vm start web --wait-for agent')
    expect(await token('vm', 'web')).to.equal(SECRET)
  })

  it('a VM gets its user data once after an interruption at any write', async () => {
    const {cluster} = homelab
    describeAs({...VM, protection: true, disks: {ide2: {storage: 'nas', cloudInit: true}}})
    const {length} = await writesDuring(cluster, apply)
    for (let last = 1; last < length; last++) {
      await cluster.simulator.reset('demo')
      let writes = 0
      cluster.intercept = ({method, path: to}) =>
        method !== 'GET' && !to.includes('/agent/') && ++writes > last
          ? {answer: {status: 400, reason: 'the client is gone', body: ''}}
          : undefined
      await folder().apply()
      cluster.intercept = undefined
      await apply()
      expect(await token('vm', 'web'), `after write ${last}`).to.equal(SECRET)
      expect(JSON.stringify(guest('web')?.config)).not.to.match(/unfinished|\.iso/)
    }
  })

  it('failed user data fails every later run, until the guest is deleted', async () => {
    describeAs(VM, CONTAINER).write('setup.yaml', '#!/bin/sh\nexit 3\n').write('setup.sh', '#!/bin/sh\nexit 3\n')
    expect((await apply('', 10)).output)
      .to.contain('cloud-init failed')
      .and.contain('exit code 3')
    expect(await refusal(6))
      .to.contain('cloud-init failed at its first boot')
      .and.contain('its script failed')

    await homelab.run('destroy -f cluster --allow-no-backup --yes')
    fs.rmSync(path.join(folder().path, 'setup.yaml'))
    describeAs({...CONTAINER, rmOnFailure: true})
    expect((await apply('', 11)).output).to.contain("the script's log is saved")
    expect([guest('web'), guest('app')]).to.deep.equal([undefined, undefined])
  })

  it('the script of a privileged container needs --allow-root-options, also to finish it', async () => {
    fs.rmSync(path.join(folder().path, 'setup.yaml'))
    describeAs({...CONTAINER, privileged: true})
    expect(await refusal(4)).to.contain('--allow-root-options')

    homelab.cluster.intercept = ({path: to}) =>
      to.endsWith('/start') ? {answer: {status: 500, reason: 'no', body: ''}} : undefined
    await homelab.run('apply -f cluster --yes --allow-root-options', {env: AS_ROOT, exitCode: 'any'})
    homelab.cluster.intercept = undefined
    expect(guest('app')?.config['description']).to.contain('seed=pending')

    describeAs(CONTAINER)
    expect(await refusal(4)).to.contain('--allow-root-options')
    await apply('--allow-root-options')
    expect(await token('lxc', 'app')).to.equal(SECRET)
  })

  it('user data comes only from visible files inside the applied folder', async () => {
    const outside = path.join(folder().write('../cluster2/key', SETUP).write('.env', SETUP).path, '../cluster2/key')
    fs.symlinkSync(outside, path.join(folder().path, 'link'))
    fs.symlinkSync(path.dirname(outside), path.join(folder().path, 'linked'))
    fs.rmSync(path.join(folder().path, 'setup.yaml'))
    const refused = {
      '../cluster2/key': 'outside the applied folder',
      [outside]: 'outside the applied folder',
      link: 'outside the applied folder',
      'linked/key': 'outside the applied folder',
      '.env': 'hidden file',
      linked: 'there is no file',
      'gone.yaml': 'there is no file',
    }
    for (const [userData, message] of Object.entries(refused)) {
      describeAs({...VM, count: 2, userData})
      expect((await refusal(2)).split(message), userData).to.have.length(2)
    }

    const stdin = JSON.stringify({...VM, userData: 'cluster/setup.sh'})
    expect((await homelab.run('diff -f -', {stdin, exitCode: 2})).stderr).to.contain('standard input')
  })

  it('a file in a subfolder reaches the user data of the applied folder, but not if it is applied alone', async () => {
    folder().write('vms/web.yaml', JSON.stringify({...VM, userData: '../setup.yaml'}))
    await homelab.run('apply -f cluster --dry-run')
    expect(await refusal(2, 'apply -f cluster/vms/web.yaml --yes')).to.contain('outside the applied folder')
  })

  it('a file that is named as user data describes no resources, for any command', async () => {
    const text = '#cloud-config\nkind: vm\nname: db\nabsent: true\n'
    describeAs(VM).write('setup.yaml', text)
    for (const files of ['cluster', 'cluster/setup.yaml -f cluster/a.yaml']) {
      const {resources} = await homelab.json(`diff -f ${files}`, {exitCode: 1})
      expect(resources.map(({title}: {title: string}) => title)).to.deep.equal(['vm web'])
    }

    await folder().export('vm', 'db')
    expect([folder().read('setup.yaml'), folder().read('vms/db.yaml').includes('vmid: 100')]).to.deep.equal([
      text,
      true,
    ])
  })

  it('mistakes around user data are reported without its content', async () => {
    const mistakes = [
      [{...VM, userData: SETUP}, 'not its content'],
      [{...VM, userData: {runcmd: [SECRET]}}, 'userData'],
      [{...VM, userData: [SECRET]}, 'userData'],
      [{...VM, userData: undefined}, 'no guest uses'],
      [{...VM, coers: 2}, 'did you mean cores'],
      [{...VM, isTemplate: true}, 'conflicts with isTemplate'],
      [{...VM, start: false}, 'state: stopped'],
      [{...CONTAINER, userData: 'setup.yaml'}, 'is not a script'],
    ] as const
    for (const [document, message] of mistakes) {
      describeAs(document)
      expect(await refusal(2))
        .to.contain(message)
        .and.not.contain(SECRET)
    }
  })
})
