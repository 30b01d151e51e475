import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'

const SSH_KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} ann@laptop`
const linesOf = (text: string): string[] => text.split('\n').slice(0, -1)

const vmFile = (index: number): string => `kind: vm
name: k3s-${index}
template: ubuntu-22.04
cores: ${index}
memory: 1GiB
tags: [lab]
cloudInit: {ip: 192.0.2.8${index}/24, gateway: 192.0.2.1}
userData: k3s.yaml
`

describe('an ordinary day without a terminal', () => {
  const homelab = useHomelab({defaults: () => ({env: {HOMELAB_STEP_DELAY_MS: '0'}})})
  const addKey = () => homelab.folder.write('home/.ssh/id_ed25519.pub', SSH_KEY)

  it('queries write nothing to stderr, and changes at most two lines for each guest', async () => {
    addKey()
    for (const [line, guests] of Object.entries({
      'vm create web ubuntu-22.04 --start': 1,
      'lxc create cache debian-12 --start': 1,
      'vm create worker ubuntu-22.04 --count 2': 2,
      'backup run web': 1,
      'snapshot create web first': 1,
      'guest stop web cache': 2,
      'vm start web': 1,
      'cluster status': 0,
      'guest list': 0,
      'vm list': 0,
      'lxc list': 0,
      'node list': 0,
      'storage list': 0,
      'backup list': 0,
      'snapshot list': 0,
      'guest show web': 0,
    })) {
      expect(linesOf((await homelab.run(line)).stderr), line).to.have.length.at.most(2 * guests)
    }

    const [{upid}] = await homelab.json('task list --type vzdump')
    expect((await homelab.run(`task wait ${upid}`)).stderr).to.equal('')
  })

  it('a batch names the key once, and each guest when it begins and when it ends', async () => {
    addKey()
    const {stderr, stdout} = await homelab.run(
      'vm create web ubuntu-22.04 --count 2 --node pve1 --ip 192.0.2.80/24 --start',
    )
    expect(linesOf(stderr)).to.deep.equal([
      'using the SSH key ~/.ssh/id_ed25519.pub',
      'create web-1 on pve1',
      'create web-2 on pve1',
    ])
    expect(linesOf(stdout)).to.have.length(2)
    expect(stdout).to.match(/^web-2 .* on pve1 created .*, address 192\.0\.2\.81$/m)
  })

  it('apply of three VMs with user data fits in 25 lines, and destroy gives its advice once', async () => {
    addKey()
    homelab.folder.write('lab/k3s.yaml', '#cloud-config\nruncmd: [hostname]\n')
    homelab.folder.write('lab/vms.yaml', [1, 2, 3].map(vmFile).join('---\n'))
    const {output} = await homelab.run('apply -f lab --yes')
    expect(linesOf(output), output).to.have.length.at.most(25)
    expect(output.match(/SSH key/g), output).to.have.length(1)
    expect(output)
      .to.match(/^create vm k3s-3$/m)
      .and.match(/^k3s-3 \(VM \d+\) on pve\d created, address 192\.0\.2\.83$/m)

    const {stderr} = await homelab.run('destroy -f lab --yes', {exitCode: 8})
    expect(stderr.match(/--allow-no-backup/g), stderr).to.have.length(1)
    expect(stderr).to.match(/backup run \d+ \d+ \d+/)

    for (const rule of ['no-job:tag=lab', "'no-job:k3s-*'"]) {
      const {findings} = await homelab.json(`backup audit -l tag=lab --ignore ${rule}`)
      expect(findings).to.deep.equal([])
    }

    expect(
      (await homelab.run('doctor --check backups --ignore no-job:tag=lab', {exitCode: 'any'})).stdout,
    ).not.to.contain('k3s')
    await homelab.run('doctor --ignore no-job:pool=lab', {exitCode: 2})

    const destroyed = await homelab.run('destroy -f lab --yes --allow-no-backup')
    expect(destroyed.stderr).to.match(/^delete vm k3s-1 .*\nvm k3s-1 .* deleted$/m)
  })

  it('user data needs no default key', async () => {
    const data = homelab.folder.write('data.yaml', '#cloud-config\nruncmd: [hostname]\n')
    const script = homelab.folder.write('setup.sh', '#!/bin/sh\nhostname\n')
    for (const line of [
      `vm create a ubuntu-22.04 --user-data ${data}`,
      `lxc create b debian-12 --user-data ${script}`,
    ]) {
      expect((await homelab.run(line)).stderr).not.to.contain('no login')
    }
  })
})

describe('what scripts are told', () => {
  const homelab = useHomelab()

  it('storage list has the fullest node of a local storage', async () => {
    await homelab.cluster.simulator.faults.add({kind: 'storage-full', storage: 'local-lvm', node: 'pve2'})
    const [pool] = await homelab.json(`storage list --jq 'map(select(.storage == "local-lvm"))'`)
    expect(pool.usedFraction).to.be.below(0.9)
    expect(pool.maxUsedFraction).to.equal(1)
    expect(pool.byNode.find(({node}: {node: string}) => node === 'pve2')).to.include({usedFraction: 1})
  })

  it('a filter that fails after a change exits with 1, and names the change without its secret', async () => {
    const created = await homelab.run("token create 'automation@pve!ci' --jq 'error(tojson)'", {exitCode: 1})
    expect(created.output)
      .to.match(/Already done: .*ci/)
      .and.not.match(/[\da-f]{8}-[\da-f]{4}/)
    await homelab.run("vm start scratch --dry-run --jq '.name.x'", {exitCode: 2})
  })

  it('each backup command names the other if that one knows the name', async () => {
    const file = `backup: {root: /mnt/backups}\nservices: [{name: photos, type: generic, backup_paths: [/srv/photos]}]\n`
    expect((await homelab.run('autopilot backup run db', {exitCode: 'any'})).stderr).to.contain(
      'homelab proxmox backup run db',
    )
    homelab.folder.write('homelab-autopilot.yaml', file)
    expect((await homelab.run('backup run photos', {exitCode: 5})).stderr).to.contain(
      'homelab autopilot backup run photos',
    )
    expect((await homelab.run('autopilot backup run db', {exitCode: 5})).stderr).to.contain(
      'homelab proxmox backup run db',
    )
    expect((await homelab.run('backup run nothing', {exitCode: 5})).stderr).not.to.contain('autopilot')
  })

  it('a slow vm exec says once that its output comes at the end', async () => {
    let polls = 0
    const answer = {status: 200, reason: 'OK', body: JSON.stringify({data: {exited: 0}})}
    homelab.cluster.intercept = ({path}) => (path.endsWith('/exec-status') && ++polls < 4 ? {answer} : undefined)
    const startMs = Date.now()
    const {stderr} = await homelab.run('vm exec db -- hostname', {runtime: {now: () => startMs + polls * 3000}})
    expect(linesOf(stderr)).to.have.length(1)
    expect(stderr).to.contain('"vm ssh"')
  })
})
