import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {ROOT_LOGIN} from '../../helpers/resources/whole-cluster.js'

const MEDIA =
  'lxc create media debian-12 --vmid 700 --feature keyctl --mount /srv,mp=/srv --mount local-lvm:1,mp=/data --set dev0=/dev/dri/renderD128,gid=104 --start --if-not-exists'
const MEDIA_OPTIONS = {features: 'nesting=1,keyctl=1', mp0: '/srv,mp=/srv', dev0: '/dev/dri/renderD128,gid=104'}
const AUDITOR = {HOMELAB_TOKEN_ID: 'auditor@pve!readonly', HOMELAB_TOKEN_SECRET: 'aaaaaaaa-0000-4000-8000-000000000002'}

describe('root-only options and snippets', () => {
  let cluster: TestCluster
  let folder: ConfigFolder
  let brokenSsh: FakeSsh
  beforeEach(async () => {
    cluster = await startCluster({pveVersion: '9.3'})
    folder = new ConfigFolder()
    brokenSsh = fakeSsh()
    brokenSsh.fail('Permission denied (publickey).')
    write('hook.sh', '#!/bin/sh\n')
  })
  afterEach(async () => {
    await cluster.stop()
    folder.remove()
    brokenSsh.remove()
  })

  const config = (vmid: number) => cluster.simulator.world.store.of('guests').get(vmid)?.config
  const write = (name: string, text: string) => fs.writeFileSync(path.join(folder.path, name), text)
  async function run(line: string, exitCode = 0, env: Readonly<Record<string, string>> = {}) {
    const outcome = await cluster.run(['proxmox', ...line.split(' ')], {
      cwd: folder.path,
      env: {HOMELAB_STATE_DIR: path.join(folder.path, 'state'), ...env},
    })
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome.stdout + outcome.stderr
  }

  it('creates a container, and announces SSH in the plan', async () => {
    expect(await run(`${MEDIA} --dry-run`)).to.contain('as root over SSH')
    expect(config(700)).to.equal(undefined)
    await run(MEDIA)
    expect(config(700)).to.include(MEDIA_OPTIONS)
    expect(await run(MEDIA, 0, brokenSsh.env)).not.to.contain('differs')
  })

  it('finishes a creation that failed before its step over SSH', async () => {
    await cluster.simulator.faults.add({
      kind: 'fail',
      method: 'GET',
      path: '/nodes/pve2/lxc/700/config',
      status: 403,
      times: 1,
    })
    expect(await run(MEDIA, 4)).to.contain('--if-not-exists')
    await run(`${MEDIA} --dry-run`, 4, brokenSsh.env)
    write('guest.yaml', '{kind: lxc, name: media, template: debian-12, mounts: ["/,mp=/h"]}')
    expect(await run('lxc create -f guest.yaml --if-not-exists', 4, ROOT_LOGIN)).to.contain('--allow-root-options')
    await run(MEDIA)
    expect(config(700)).to.include(MEDIA_OPTIONS)
  })

  for (const source of ['--empty', 'ubuntu-22.04']) {
    it(`gives a VM from ${source} a USB stick and a hook script`, async () => {
      await run('snippet upload hook.sh --storage local')
      await run(
        `vm create ha ${source} --vmid 700 --cores 3 --set usb0=host=10c4:ea60 --set hookscript=local:snippets/hook.sh`,
      )
      expect(config(700)).to.include({cores: 3, usb0: 'host=10c4:ea60', hookscript: 'local:snippets/hook.sh'})
    })
  }

  for (const change of ['lxc set 202 dev0=/dev/net/tun', 'vm set 103 usb0=host=10c4:ea60']) {
    it(`undo refuses to revert "${change}", and keeps the earlier change`, async () => {
      await run('lxc set 202 memory=700')
      await run(change)
      expect(await run('undo --yes', 8)).to.contain('only root@pam')
      await run('undo --yes', 8)
      expect(config(202)).to.include({memory: 700})
    })
  }

  it('undo reverts a restore over SSH, and not the earlier change', async () => {
    await run('lxc disk add 202 /srv --mount /srv')
    await run('backup run 202 --storage local')
    await run('lxc set 202 memory=700')
    await run('backup restore 202 --in-place --yes')
    expect(cluster.requests).not.to.deep.include({method: 'POST', path: '/nodes/pve3/lxc'})
    expect(await run('undo --yes'))
      .to.contain('backup restore')
      .and.to.contain('disks were replaced')
    expect(config(202)).to.include({memory: 700})
  })

  it('changes existing guests', async () => {
    await run('lxc set 202 dev0=/dev/net/tun cores=3')
    await run('lxc disk add 202 /srv --mount /srv')
    await run('lxc disk add 202 /srv --mount /other', 6)
    expect(config(202)).to.include({cores: 3, dev0: '/dev/net/tun', mp0: '/srv,mp=/srv'})
    await run('lxc set 202 --unset dev0,cores')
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
        expect(await run(line + flag, 4, brokenSsh.env))
          .to.match(/pct set|install -m/)
          .and.to.match(/Try it: ssh root@\S+ true/)
      }

      expect(await run(line, 4, AUDITOR)).to.match(/needs (?:VM.Config|Datastore)/)
      expect([config(202), config(700)]).to.deep.equal([before, undefined])
    })
  }

  it('a guest file needs its own flag, and apply never uses SSH', async () => {
    write('guest.yaml', '{kind: lxc, name: media, vmid: 700, template: debian-12, features: [keyctl]}')
    expect(await run('lxc create -f guest.yaml', 4)).to.contain('--allow-root-options')
    expect(await run('apply -f guest.yaml --yes', 4)).to.contain('does not use SSH')
    expect(config(700)).to.equal(undefined)
    await run('lxc create -f guest.yaml --allow-root-options')
    expect(config(700)).to.include({features: MEDIA_OPTIONS.features})
  })

  it('takes no path from a project file', async () => {
    write('homelab.yaml', '{defaults: {storage: "/dev/sda,serial="}, machineClasses: {raw: {image: /dev/sda}}}')
    for (const login of [{}, ROOT_LOGIN]) {
      expect(await run(`${MEDIA} --storage local-lvm`, 4, login)).to.contain('storage is a path')
    }

    expect(await run('vm create x --class raw --storage local-lvm', 5, ROOT_LOGIN)).to.contain('"raw" not found')
  })

  for (const [kind, keys] of [
    ['lxc', 'template: debian-12, mounts: ["/,mp=/h"]'],
    ['lxc', 'template: debian-12, rootfs: /srv'],
    ['vm', 'image: /dev/sda'],
  ]) {
    it(`root@pam needs the flag for a file with ${keys}`, async () => {
      write('guest.yaml', `{kind: ${kind}, name: x, vmid: 700, ${keys}}`)
      for (const command of [`${kind} create`, 'apply --yes']) {
        expect(await run(`${command} -f guest.yaml`, 4, ROOT_LOGIN)).to.contain('--allow-root-options')
      }

      expect(config(700)).to.equal(undefined)
    })
  }

  it('counts cdrom and romfile as files of the node', async () => {
    write('guest.yaml', '{name: x, empty: true, options: {cdrom: /dev/sda}}')
    expect(await run('vm create -f guest.yaml', 4, ROOT_LOGIN)).to.contain('cdrom only with')
    await run('vm set 103 hostpci0=mapping=gpu,romfile=x --dry-run', 4, brokenSsh.env)
  })

  it('checks the disks of a clone whose template does not exist yet', async () => {
    write('a.yaml', '{kind: vm, name: base, empty: true, isTemplate: true}')
    write('b.yaml', '{kind: vm, name: x, template: base, disks: {scsi5: {volume: /dev/sda}}}')
    expect(await run('apply -f a.yaml -f b.yaml --yes', 4, ROOT_LOGIN)).to.contain('scsi5 only with')
  })

  it('root@pam needs the flag to apply a change, but not to compare, repeat or undo it', async () => {
    write('guest.yaml', '{kind: vm, vmid: 103, options: {args: -snapshot}}')
    const apply = 'apply -f guest.yaml --yes'
    expect(await run(apply, 4, ROOT_LOGIN)).to.contain('--allow-root-options')
    expect(await run('diff -f guest.yaml', 1, ROOT_LOGIN)).to.contain('-snapshot')
    const env = {...ROOT_LOGIN, HOMELAB_STATE_DIR: 'state'}
    for (const line of [`${apply} --allow-root-options`, apply, 'undo --yes']) await run(line, 0, env)

    await run('diff -f guest.yaml', 1, ROOT_LOGIN)
  })

  it('--set overrides defaults, but no other flag', async () => {
    for (const line of [
      'lxc create x debian-12 --set mp0=/mnt,mp=/a --mount local-lvm:5,mp=/b',
      'lxc create x debian-12 --set features=keyctl=1 --feature fuse',
      'vm create x --empty --set cores=3 --cores 2',
      'vm create x ubuntu-22.04 --set net0=virtio --net vmbr0',
    ]) {
      expect(await run(line, 2)).to.contain('conflicts with another flag')
    }

    await run('lxc create x debian-12 --set features=keyctl=1 --dry-run')
    await run('vm create x --empty --vmid 700 --disk local-lvm:5 --set scsi0=local-lvm:1')
    expect(config(700)).to.include.keys('scsi0', 'scsi1')
  })

  it('says that a local image does not exist', async () => {
    const line = 'vm create x --dry-run --node pve1 --image /missing/typo.qcow2'
    expect(await run(line, 2)).to.contain('does not exist')
    expect(await run(`${line}.xz`, 2, ROOT_LOGIN)).to.contain('does not exist')
    await run(line, 0, ROOT_LOGIN)
  })

  it('checks a hook script before any change', async () => {
    for (const script of ['./hook.sh', 'local:snippets/../../x']) {
      expect(await run(`lxc set 202 hookscript=${script} --dry-run`, 2)).to.contain('snippet upload')
    }

    expect(await run(`${MEDIA} --set hookscript=local:snippets/no.sh`, 8)).to.contain('does not exist')
    expect(config(700)).to.equal(undefined)
  })

  it('sends a snippet once, and replaces it only with --force', async () => {
    await run('snippet upload hook.sh')
    expect(await run('snippet upload hook.sh --jq .changed')).to.equal('false\n')
    write('hook.sh', '{}')
    expect(await run('snippet upload hook.sh --if-not-exists --jq .changed')).to.equal('false\n')
    await run('snippet upload hook.sh', 6)
    await run('snippet upload hook.sh --force')
    expect(await run('vm set 103 hookscript=nas:snippets/hook.sh', 8)).to.contain('not executable')
  })

  for (const seconds of [20, 600]) {
    it(`uploads a snippet to the other nodes ${seconds} s after one went offline`, async () => {
      await cluster.simulator.powerOff('pve3')
      await cluster.simulator.advance(seconds)
      const upload = 'snippet upload hook.sh --storage local'
      expect(await run(`${upload} --dry-run`)).to.contain('pve3 is skipped')
      expect(await run(upload, 9))
        .to.contain('to pve1, pve2')
        .and.to.contain('pve3 is skipped, because it is offline')
      expect(await run(upload, 9)).to.contain('up to date')
      expect(await run(`${upload} --node pve3`, 8)).to.contain('offline node: pve3')
      await run('snippet upload hook.sh --storage nas')
    })
  }

  it('explains how to enable snippets', async () => {
    for (const storage of ['local', 'nas']) await run(`storage set ${storage} --content iso`)

    expect(await run('snippet upload hook.sh', 8)).to.contain('storage set local --add-content snippets')
  })
})
