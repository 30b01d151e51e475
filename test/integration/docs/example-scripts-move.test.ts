import {expect} from 'chai'
import type {GuestConfig} from '../../../src/simulator/kernel/state.js'
import {ExampleScripts} from '../../helpers/cli/example-scripts.js'
import {recordSteps} from '../../helpers/cli/script-steps.js'
import {stepsOn} from '../../helpers/guests/guest-steps.js'
import {OTHER_CONTAINER, OTHER_VM} from '../../helpers/guests/other-identity.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const guestsOf = ({simulator}: TestCluster) => simulator.world.store.of('guests')

function configure(cluster: TestCluster, vmid: number, config: GuestConfig): void {
  guestsOf(cluster).update(vmid, {config: {...guestsOf(cluster).get(vmid)!.config, ...config}})
}

function contextOf({simulator: {fingerprint, tokenId, tokenSecret, url}}: TestCluster) {
  return {endpoints: [url], fingerprint, token: {id: tokenId, secret: tokenSecret}}
}

describe('the example script that moves a guest between servers with the same VMIDs', function () {
  this.timeout(600_000)
  let scripts: ExampleScripts
  let target: TestCluster
  beforeEach(async () => {
    scripts = await ExampleScripts.start()
    target = await startCluster()
    const contexts = {old: contextOf(scripts.cluster), new: contextOf(target)}
    scripts.home.write('config.yaml', JSON.stringify({currentContext: 'old', contexts}))
    configure(target, 100, {...OTHER_VM, name: 'mail', net0: 'virtio=BC:24:11:88:88:88,bridge=vmbr0'})
    configure(target, 200, {...OTHER_CONTAINER, hostname: 'wiki'})
  })
  afterEach(() => Promise.all([scripts.stop(), target.stop()]))

  const onSource = stepsOn(() => scripts.cluster)
  const onTarget = stepsOn(() => target)
  function move(guest: string, exitCode = 0, variables = {}) {
    const noLogin = Object.fromEntries(Object.keys(scripts.cluster.env).map((name) => [name, '']))
    const env = {...noLogin, ...variables, HOMELAB_CONFIG_DIR: scripts.home.path}
    return scripts.run('move-guest', {args: [guest, 'new'], env, exitCode})
  }

  function stateOfMove() {
    const original = guestsOf(scripts.cluster).get(200)!
    const copy = guestsOf(target).get(104)
    return {
      originalRuns: Boolean(original.run),
      originalAtBoot: Number(original.config['onboot']) === 1,
      copyRuns: Boolean(copy?.run),
      copyAtBoot: Number(copy?.config['onboot']) === 1,
    }
  }

  async function ownStateOfTarget() {
    const {result: audit} = await onTarget.run('backup', 'audit', 'mail', 'wiki')
    return {
      guests: structuredClone([100, 200].map((vmid) => guestsOf(target).get(vmid))),
      newest: [await onTarget.done('backup', 'show', 'mail'), await onTarget.done('backup', 'show', 'wiki')],
      audit: JSON.stringify(audit, (key, value) => (/^(?:ageSeconds|checkedAt)$/.test(key) ? undefined : value), 1),
    }
  }

  it("moves a VM and a container, and leaves the target's guests, newest backups and audit unchanged", async () => {
    await onTarget.done('backup', 'run', 'mail', 'wiki', '--storage', 'nas')
    await Promise.all([scripts.cluster, target].map(({simulator}) => simulator.advance(3600)))
    const before = await ownStateOfTarget()
    expect(before.audit).to.contain(before.newest[0].volume)

    for (const [name, oldVmid, newVmid] of [
      ['db', 100, 104],
      ['dns', 200, 105],
    ] as const) {
      const {stdout} = await move(name)
      expect(stdout).to.contain(`Snapshots of ${name} stay behind`).and.contain('wiki')
      const original = guestsOf(scripts.cluster).get(oldVmid)!
      const moved = guestsOf(target).get(newVmid)!
      expect([Boolean(original.run), Boolean(moved.run)]).to.deep.equal([false, true])
      expect(original.config).to.include({onboot: 0})
      expect(moved.config).to.include({net0: original.config['net0'], onboot: 1})
      expect(moved.config['name'] ?? moved.config['hostname']).to.equal(name)
    }

    const steps = scripts.cluster.requests.flatMap(({path}) => /\/(shutdown|vzdump)$/.exec(path)?.[1] ?? [])
    expect(steps).to.deep.equal(['shutdown', 'vzdump', 'shutdown', 'vzdump'])
    expect(await ownStateOfTarget()).to.deep.equal(before)
    expect((await move('db', 8)).stderr).to.contain('already has a guest named db')
  })

  it('says that a guest which was stopped is now off on both servers', async () => {
    await onSource.done('lxc', 'shutdown', 'dns')
    expect((await move('dns')).stdout)
      .to.contain('off on both servers')
      .and.contain('lxc start 104')
      .and.contain('lxc config set 104 onboot=yes')
    expect(stateOfMove()).to.include({originalAtBoot: true, copyAtBoot: false})
  })

  it('leaves one guest that starts at boot, or prints the repair, wherever it is stopped', async () => {
    const steps = await recordSteps(scripts, stateOfMove, (exitCode) => move('dns', exitCode))
    expect(stateOfMove()).to.include({originalAtBoot: false, copyAtBoot: true})
    const repair =
      'homelab proxmox lxc config set 200 onboot=no && homelab -c new proxmox lxc config set 104 onboot=yes'
    for (const {after, before, command, stop} of steps) {
      for (const cause of ['failure', 'SIGHUP', 'SIGINT', 'SIGTERM'] as const) {
        const {stderr} = await stop(cause)
        const label = `${cause} at ${command}`
        // A command that was stopped may or may not have made its change.
        for (const {copyAtBoot, copyRuns, originalAtBoot, originalRuns} of [before, after]) {
          expect(originalAtBoot && copyAtBoot, label).to.equal(false)
          expect(originalAtBoot || copyRuns, label).to.equal(true)
          if (!originalAtBoot) expect(stderr, label).not.to.contain('lxc start 200')
          if (!originalAtBoot && !copyAtBoot) expect(stderr, label).to.contain(repair)
          if (!originalRuns && !copyRuns) expect(stderr, label).to.contain('lxc start 200')
          if (originalAtBoot && copyRuns) expect(stderr, label).to.contain.oneOf([repair, 'lxc stop 104'])
        }
      }
    }
  })

  it('checks the bridge and the hook script before the shutdown, and takes another bridge', async () => {
    const net0 = 'name=eth0,bridge=vmbr7,hwaddr=BC:24:11:77:77:77,ip=dhcp'
    configure(scripts.cluster, 200, {net0: `${net0},tag=20`})
    expect((await move('dns', 8, {BRIDGE: 'vmbr0'})).stderr).to.contain('out of its VLAN')
    configure(scripts.cluster, 200, {hookscript: 'local:snippets/hook.sh', net0, onboot: 0})
    expect((await move('dns', 8, {NODE_ACCESS: 'yes'})).stderr).to.contain('no bridge vmbr7')
    const variables = {BRIDGE: 'vmbr0', NODE_ACCESS: 'yes', TARGET_NODE: 'pve3'}
    expect((await move('dns', 8, variables)).stderr).to.contain('no local:snippets/hook.sh on pve3')
    expect(scripts.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])

    scripts.home.write('hook.sh', '#!/bin/sh\n')
    await onTarget.done('snippet', 'upload', `${scripts.home.path}/hook.sh`, '--storage', 'local', '--node', 'pve3')
    await move('dns', 0, variables)
    expect(guestsOf(target).get(104)).to.include({node: 'pve3'})
    expect(onTarget.config(104)['net0']).to.contain('bridge=vmbr0').and.contain('BC:24:11:77:77:77')
    expect(stateOfMove()).to.include({copyRuns: true, copyAtBoot: false})
  })

  it('asks for consent to options that reach into the node before it shuts the guest down', async () => {
    configure(scripts.cluster, 100, {args: '-no-hpet'})
    configure(scripts.cluster, 200, {features: 'nesting=1,mount=nfs', unprivileged: 0})
    expect((await move('db', 8)).stderr).to.contain('args')
    expect((await move('dns', 8)).stderr).to.contain('features, privileged')
    expect(scripts.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
    await move('db', 0, {NODE_ACCESS: 'yes'})
    expect(guestsOf(target).get(104)!.config).to.include({args: '-no-hpet'})
  })

  it('moves a container from an OCI image without NODE_ACCESS', async () => {
    const image = {
      entrypoint: '/entrypoint.sh',
      env: 'PASSWORD=correct-horse',
      lxc: [['lxc.init.cwd', '/app']] as never,
    }
    configure(scripts.cluster, 200, image)
    const {stderr, stdout} = await move('dns')
    expect(stdout + stderr).not.to.contain('correct-horse')
    expect(guestsOf(target).get(104)!.config).to.deep.include(image)
  })

  it('refuses a disk of the node in any notation, and the volume of another guest in a CD-ROM drive', async () => {
    configure(scripts.cluster, 100, {
      scsi7: 'cache=none,file=/dev/sda',
      ide0: 'local-lvm:vm-101-disk-0,media=cdrom',
      ide1: 'local:iso/debian.iso,media=cdrom',
      ide3: 'none,media=cdrom',
    })
    expect((await move('db', 8)).stderr).to.contain('(scsi7, ide0)')
    expect(scripts.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })

  it('changes nothing if data would be left out, or if HA manages the guest', async () => {
    const {cluster} = scripts
    configure(cluster, 100, {scsi1: 'local-lvm:vm-100-disk-1,backup=0,size=1G', unused0: 'local-lvm:vm-100-disk-2'})
    configure(cluster, 102, {virtiofs0: 'media'})
    configure(cluster, 200, {mp0: '/tank/media,mp=/media', mp1: 'local-lvm:vm-200-disk-1,mp=/data,size=1G'})
    configure(cluster, 202, {lxc: [['lxc.mount.entry', '/tank/media media none bind 0 0']] as never})
    configure(cluster, 103, {name: 'big', scsi1: 'tank:vm-103-disk-1,size=1G'})
    await onSource.done('ha', 'add', 'git')
    await cluster.simulator.advance(60)
    cluster.requests.length = 0

    const reasons = {
      db: 'scsi1, unused0',
      ci: 'virtiofs0',
      200: 'mp0, mp1',
      playground: '/tank/media',
      git: 'HA manages',
      big: 'no storage tank',
    }
    for (const [guest, reason] of Object.entries(reasons)) expect((await move(guest, 8)).stderr).to.contain(reason)

    expect(cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
  })
})
