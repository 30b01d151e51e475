import {expect} from 'chai'
import {useHomelab} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {ROOT_LOGIN} from '../../helpers/resources/whole-cluster.js'

const MEDIA =
  'lxc create media debian-12 --vmid 700 --feature keyctl --mount /srv,mp=/srv --mount local-lvm:1,mp=/data --set dev0=/dev/dri/renderD128,gid=104 --start --if-not-exists'
const MEDIA_OPTIONS = {features: 'nesting=1,keyctl=1', mp0: '/srv,mp=/srv', dev0: '/dev/dri/renderD128,gid=104'}
const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

describe('root-only options and snippets', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}})
  let brokenSsh: FakeSsh
  beforeEach(() => {
    brokenSsh = fakeSsh()
    brokenSsh.fail('Permission denied (publickey).')
    homelab.folder.write('hook.sh', '#!/bin/sh\n')
  })
  afterEach(() => brokenSsh.remove())

  const config = (vmid: number) => homelab.cluster.simulator.world.store.of('guests').get(vmid)?.config

  it('creates a container, and announces SSH in the plan', async () => {
    expect((await homelab.run(`${MEDIA} --dry-run`)).output).to.contain('as root over SSH')
    expect(config(700)).to.equal(undefined)
    await homelab.run(MEDIA)
    expect(config(700)).to.include(MEDIA_OPTIONS)
    expect((await homelab.run(MEDIA, {env: brokenSsh.env})).output).not.to.contain('differs')
  })

  it('finishes a creation that failed before its step over SSH', async () => {
    await homelab.cluster.simulator.faults.add({
      kind: 'fail',
      method: 'GET',
      path: '/nodes/pve2/lxc/700/config',
      status: 403,
      times: 1,
    })
    expect((await homelab.run(MEDIA, {exitCode: 4})).output).to.contain('--if-not-exists')
    await homelab.run(`${MEDIA} --dry-run`, {exitCode: 4, env: brokenSsh.env})
    homelab.folder.write('guest.yaml', '{kind: lxc, name: media, template: debian-12, mounts: ["/,mp=/h"]}')
    const {output} = await homelab.run('lxc create -f guest.yaml --if-not-exists', {exitCode: 4, env: ROOT_LOGIN})
    expect(output).to.contain('--allow-root-options')
    await homelab.run(MEDIA)
    expect(config(700)).to.include(MEDIA_OPTIONS)
  })

  for (const source of ['--empty', 'ubuntu-22.04']) {
    it(`gives a VM from ${source} a USB stick and a hook script`, async () => {
      await homelab.run('snippet upload hook.sh --storage local')
      await homelab.run(
        `vm create ha ${source} --vmid 700 --cores 3 --set usb0=host=10c4:ea60 --set hookscript=local:snippets/hook.sh`,
      )
      expect(config(700)).to.include({cores: 3, usb0: 'host=10c4:ea60', hookscript: 'local:snippets/hook.sh'})
    })
  }

  for (const change of ['lxc set 202 dev0=/dev/net/tun', 'vm set 103 usb0=host=10c4:ea60']) {
    it(`undo refuses to revert "${change}", and keeps the earlier change`, async () => {
      await homelab.run('lxc set 202 memory=700')
      await homelab.run(change)
      expect((await homelab.run('undo --yes', {exitCode: 8})).output).to.contain('only root@pam')
      await homelab.run('undo --yes', {exitCode: 8})
      expect(config(202)).to.include({memory: 700})
    })
  }

  it('undo reverts a restore over SSH, and not the earlier change', async () => {
    await homelab.run('lxc disk add 202 /srv --mount /srv')
    await homelab.run('backup run 202 --storage local')
    await homelab.run('lxc set 202 memory=700')
    await homelab.run('backup restore 202 --in-place --yes')
    expect(homelab.cluster.requests).not.to.deep.include({method: 'POST', path: '/nodes/pve3/lxc'})
    expect((await homelab.run('undo --yes')).output)
      .to.contain('backup restore')
      .and.to.contain('disks were replaced')
    expect(config(202)).to.include({memory: 700})
  })

  it('changes existing guests', async () => {
    await homelab.run('lxc set 202 dev0=/dev/net/tun cores=3')
    await homelab.run('lxc disk add 202 /srv --mount /srv')
    await homelab.run('lxc disk add 202 /srv --mount /other', {exitCode: 6})
    expect(config(202)).to.include({cores: 3, dev0: '/dev/net/tun', mp0: '/srv,mp=/srv'})
    await homelab.run('lxc set 202 --unset dev0,cores')
    expect(config(202)).not.to.have.any.keys('dev0', 'cores')
  })

  for (const line of [
    MEDIA,
    'lxc set 202 dev0=/dev/sda cores=3',
    'lxc disk add 202 /srv --mount /srv',
    'snippet upload hook.sh',
  ]) {
    it(`needs both SSH and the privilege: ${line}`, async () => {
      const before = structuredClone(config(202))
      for (const flag of ['', ' --dry-run']) {
        expect((await homelab.run(line + flag, {exitCode: 4, env: brokenSsh.env})).output)
          .to.match(/pct set|install -m/)
          .and.to.match(/Try it: ssh root@\S+ true/)
      }

      expect((await homelab.run(line, {exitCode: 4, env: AUDITOR})).output).to.match(/needs (?:VM.Config|Datastore)/)
      expect([config(202), config(700)]).to.deep.equal([before, undefined])
    })
  }

  it('a guest file needs its own flag, and apply never uses SSH', async () => {
    homelab.folder.write('guest.yaml', '{kind: lxc, name: media, vmid: 700, template: debian-12, features: [keyctl]}')
    expect((await homelab.run('lxc create -f guest.yaml', {exitCode: 4})).output).to.contain('--allow-root-options')
    expect((await homelab.run('apply -f guest.yaml --yes', {exitCode: 4})).output).to.contain('does not use SSH')
    expect(config(700)).to.equal(undefined)
    await homelab.run('lxc create -f guest.yaml --allow-root-options')
    expect(config(700)).to.include({features: MEDIA_OPTIONS.features})
  })

  it('takes no path from a project file', async () => {
    homelab.folder.write(
      'homelab.yaml',
      '{defaults: {storage: "/dev/sda,serial="}, machineClasses: {raw: {image: /dev/sda}}}',
    )
    for (const login of [{}, ROOT_LOGIN]) {
      const {output} = await homelab.run(`${MEDIA} --storage local-lvm`, {exitCode: 4, env: login})
      expect(output).to.contain('storage is a path')
    }

    const {output} = await homelab.run('vm create x --class raw --storage local-lvm', {exitCode: 5, env: ROOT_LOGIN})
    expect(output).to.contain('"raw" not found')
  })

  for (const [kind, keys] of [
    ['lxc', 'template: debian-12, mounts: ["/,mp=/h"]'],
    ['lxc', 'template: debian-12, rootfs: /srv'],
    ['vm', 'image: /dev/sda'],
  ]) {
    it(`root@pam needs the flag for a file with ${keys}`, async () => {
      homelab.folder.write('guest.yaml', `{kind: ${kind}, name: x, vmid: 700, ${keys}}`)
      for (const command of [`${kind} create`, 'apply --yes']) {
        const {output} = await homelab.run(`${command} -f guest.yaml`, {exitCode: 4, env: ROOT_LOGIN})
        expect(output).to.contain('--allow-root-options')
      }

      expect(config(700)).to.equal(undefined)
    })
  }

  it('counts cdrom and romfile as files of the node', async () => {
    homelab.folder.write('guest.yaml', '{name: x, empty: true, options: {cdrom: /dev/sda}}')
    const {output} = await homelab.run('vm create -f guest.yaml', {exitCode: 4, env: ROOT_LOGIN})
    expect(output).to.contain('cdrom only with')
    await homelab.run('vm set 103 hostpci0=mapping=gpu,romfile=x --dry-run', {exitCode: 4, env: brokenSsh.env})
  })

  it('checks the disks of a clone whose template does not exist yet', async () => {
    homelab.folder.write('a.yaml', '{kind: vm, name: base, empty: true, isTemplate: true}')
    homelab.folder.write('b.yaml', '{kind: vm, name: x, template: base, disks: {scsi5: {volume: /dev/sda}}}')
    const {output} = await homelab.run('apply -f a.yaml -f b.yaml --yes', {exitCode: 4, env: ROOT_LOGIN})
    expect(output).to.contain('scsi5 only with')
  })

  it('root@pam needs the flag to apply a change, but not to compare, repeat or undo it', async () => {
    homelab.folder.write('guest.yaml', '{kind: vm, vmid: 103, options: {args: -snapshot}}')
    const apply = 'apply -f guest.yaml --yes'
    expect((await homelab.run(apply, {exitCode: 4, env: ROOT_LOGIN})).output).to.contain('--allow-root-options')
    expect((await homelab.run('diff -f guest.yaml', {exitCode: 1, env: ROOT_LOGIN})).output).to.contain('-snapshot')
    const env = {...ROOT_LOGIN, HOMELAB_STATE_DIR: 'state'}
    for (const line of [`${apply} --allow-root-options`, apply, 'undo --yes']) await homelab.run(line, {env})

    await homelab.run('diff -f guest.yaml', {exitCode: 1, env: ROOT_LOGIN})
  })

  it('--set overrides defaults, but no other flag', async () => {
    for (const line of [
      'lxc create x debian-12 --set mp0=/mnt,mp=/a --mount local-lvm:5,mp=/b',
      'lxc create x debian-12 --set features=keyctl=1 --feature fuse',
      'vm create x --empty --set cores=3 --cores 2',
      'vm create x ubuntu-22.04 --set net0=virtio --net vmbr0',
    ]) {
      expect((await homelab.run(line, {exitCode: 2})).output).to.contain('conflicts with another flag')
    }

    await homelab.run('lxc create x debian-12 --set features=keyctl=1 --dry-run')
    await homelab.run('vm create x --empty --vmid 700 --disk local-lvm:5 --set scsi0=local-lvm:1')
    expect(config(700)).to.include.keys('scsi0', 'scsi1')
  })

  it('says that a local image does not exist', async () => {
    const line = 'vm create x --dry-run --node pve1 --image /missing/typo.qcow2'
    expect((await homelab.run(line, {exitCode: 2})).output).to.contain('does not exist')
    expect((await homelab.run(`${line}.xz`, {exitCode: 2, env: ROOT_LOGIN})).output).to.contain('does not exist')
    await homelab.run(line, {env: ROOT_LOGIN})
  })

  it('checks a hook script before any change', async () => {
    for (const script of ['./hook.sh', 'local:snippets/../../x']) {
      const {output} = await homelab.run(`lxc set 202 hookscript=${script} --dry-run`, {exitCode: 2})
      expect(output).to.contain('snippet upload')
    }

    const {output} = await homelab.run(`${MEDIA} --set hookscript=local:snippets/no.sh`, {exitCode: 8})
    expect(output).to.contain('does not exist')
    expect(config(700)).to.equal(undefined)
  })

  it('sends a snippet once, and replaces it only with --force', async () => {
    await homelab.run('snippet upload hook.sh')
    expect((await homelab.run('snippet upload hook.sh --jq .changed')).output).to.equal('false\n')
    homelab.folder.write('hook.sh', '{}')
    expect((await homelab.run('snippet upload hook.sh --if-not-exists --jq .changed')).output).to.equal('false\n')
    await homelab.run('snippet upload hook.sh', {exitCode: 6})
    await homelab.run('snippet upload hook.sh --force')
    const {output} = await homelab.run('vm set 103 hookscript=nas:snippets/hook.sh', {exitCode: 8})
    expect(output).to.contain('not executable')
  })

  for (const seconds of [20, 600]) {
    it(`uploads a snippet to the other nodes ${seconds} s after one went offline`, async () => {
      await homelab.cluster.simulator.powerOff('pve3')
      await homelab.cluster.simulator.advance(seconds)
      const upload = 'snippet upload hook.sh --storage local'
      expect((await homelab.run(`${upload} --dry-run`, {exitCode: 9})).output).to.contain('pve3 is skipped')
      expect((await homelab.run(upload, {exitCode: 9})).output)
        .to.contain('to pve1, pve2')
        .and.to.contain('pve3 is skipped, because it is offline')
      expect((await homelab.run(upload, {exitCode: 9})).output).to.contain('up to date')
      expect((await homelab.run(`${upload} --node pve3`, {exitCode: 8})).output).to.contain('offline node: pve3')
      await homelab.run('snippet upload hook.sh --storage nas')
    })
  }

  it('explains how to enable snippets', async () => {
    for (const storage of ['local', 'nas']) await homelab.run(`storage set ${storage} --content iso`)

    const {output} = await homelab.run('snippet upload hook.sh', {exitCode: 8})
    expect(output).to.contain('storage set local --add-content snippets')
  })
})
