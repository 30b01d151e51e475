import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

describeAsRoot('restores into a folder that a container can write to', () => {
  let lab: FileLab
  let photo: string

  beforeEach(async () => {
    lab = await FileLab.create()
    photo = lab.at('source/album/photo')
    lab.write('album/photo', 'pixels')
    fs.mkdirSync(lab.at('victim'))
    expectOk(await lab.backUp())
    fs.rmSync(photo)
  })
  afterEach(() => lab.remove())

  const routes = {
    'putting files back': {base: '.', restore: () => lab.putBack()},
    'a restore to a folder': {base: 'copy', restore: () => lab.restorePath(photo, lab.at('copy'))},
  }
  for (const [name, {base, restore}] of Object.entries(routes)) {
    it(`${name} follows no link that appears in the staging folder @smoke`, async () => {
      const staged = lab.at(base, '.homelab-displaced/incoming-photos', lab.source)
      lab.runContainer(lab.home)
      lab.wrap(
        'tar',
        `mkdir -p ${staged}; ln -s ${lab.at('victim')} ${staged}/album; touch ${lab.at('planted')}; exec $real "$@"`,
      )

      await restore()
      expect(fs.existsSync(lab.at('planted'))).to.equal(true)
      expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
    })
  }

  describe('with another disk beside the folder', () => {
    const disk = (): string => lab.at('disks/usb')

    beforeEach(() => {
      // As under systemd, mounts are shared.
      const script = 'mkdir "$0"; mount -t tmpfs --make-shared none "$0"; mkdir "$1"; mount -t tmpfs none "$1"'
      execFileSync('sh', ['-ec', script, lab.at('disks'), disk()])
      lab.runContainer(lab.home)
    })
    afterEach(() => execFileSync('umount', ['--recursive', lab.at('disks')]))

    it('a restore works in a user namespace, which locks that mount, and follows no link in it', async () => {
      fs.symlinkSync(lab.at('victim'), `${disk()}/link`)
      lab.wrap('unshare', 'exec $real --user --map-root-user "$@"')
      // The moves reach the common parent of their folders at descriptor 7.
      lab.wrap('mv', `touch /proc/self/fd/7/disks/usb/file /proc/self/fd/7/disks/usb/link/file; exec $real "$@"`)

      expectOk(await lab.putBack())
      expect(fs.readFileSync(photo, 'utf8')).to.equal('pixels')
      expect(fs.readdirSync(disk())).to.have.members(['file', 'link'])
      expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
    })

    it('a restore releases that disk when the host unmounts it', async () => {
      const holders = `grep -lsF " ${disk()} " /proc/[0-9]*/mountinfo >${lab.at('holders')}`
      lab.wrap('tar', `[ -e ${lab.at('holders')} ] || { umount ${disk()}; ${holders}; }; exec $real "$@"`)

      expectOk(await lab.putBack())
      expect(fs.readFileSync(lab.at('holders'), 'utf8')).to.equal('')
    })
  })

  it('a host without private mounts refuses only while a container can write to the staging folder', async () => {
    lab.wrap('unshare', 'echo "unshare: not permitted" >&2; exit 1')
    lab.runContainer(lab.home)
    const {hint, kind} = expectErr(await lab.putBack())
    expect(kind).to.equal('refused')
    expect(String(hint)).to.contain('docker stop gallery').and.contain('(unshare: not permitted)')
    expect(fs.existsSync(lab.at('.homelab-displaced'))).to.equal(false)

    lab.runContainer(lab.at('source/other'))
    expectOk(await lab.putBack())
    expect(fs.readFileSync(photo, 'utf8')).to.equal('pixels')
  })

  it('root without private mounts moves no file while a container can write to its folder', async () => {
    lab.write('album/new', 'more pixels')
    const [backup] = expectOk(await lab.list())
    lab.wrap('unshare', 'exit 1')
    lab.runContainer(lab.at('source/album'))
    expect(expectErr(await lab.putBack()).message).to.contain(`${lab.at('source/album')} while gallery can write there`)

    // Nothing is staged now, and only the new file would be moved.
    lab.runContainer()
    expectOk(await lab.putBack())
    lab.runContainer(lab.at('source/album'))
    const refused = expectErr(await lab.restore(backup!.id))
    expect(refused).to.include({kind: 'refused'}).and.not.to.have.property('isPartial')
    expect(fs.readdirSync(lab.at('source/album'))).to.have.members(['new', 'photo'])
  })

  it('a move that becomes a copy follows no link in either folder @smoke', async () => {
    // Like mv after a refused rename, this names files below the folders that it was given.
    const copy = `for path; do
      case $path in */) folder=$path ;; /*) folder=\${path%/*}/ ;; *) continue ;; esac
      ln -s ${lab.at('victim')} "\${folder}link" && echo planted >>${lab.at('log')}
      touch "\${folder}link/copy"
    done`
    lab.wrap('mv', copy)

    await lab.putBack()
    expect(fs.readFileSync(lab.at('log'), 'utf8')).to.equal('planted\nplanted\n')
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
  })

  it('all moves of a restore share one mount', async () => {
    const albums = ['a', 'b', 'c/d', 'c/e']
    for (const album of albums) lab.write(`${album}/photo`, 'old')

    expectOk(await lab.backUp())
    for (const album of albums) lab.write(`${album}/photo`, 'edited')

    lab.wrap('unshare', `echo mount >>${lab.at('log')}; exec $real "$@"`)
    expectOk(await lab.restore(expectOk(await lab.list())[0]!.id))
    expect(fs.readFileSync(lab.at('log'), 'utf8'), 'one for extracting, and one for moving').to.equal('mount\nmount\n')
  })

  it('a link above the folder of a service is followed only where its container can write anyway', async () => {
    lab.write('app/data/file', 'text')
    lab.service = {...lab.service, name: 'app', paths: [lab.at('source/app/data')]}
    expectOk(await lab.backUp())
    fs.rmSync(lab.at('source/app'), {recursive: true})
    fs.symlinkSync(lab.at('victim'), lab.at('source/app'))

    lab.runContainer(lab.source)
    expect(expectErr(await lab.putBack()).message).to.contain('a link that the container gallery can change')
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])

    lab.runContainer(lab.source, lab.at('victim'))
    expect(expectOk(await lab.putBack()).files).to.equal(1)
  })

  it('a hard link between two staging folders comes back', async () => {
    const [original, link] = [lab.at('source/a/downloads/film'), lab.at('source/b/media/film')]
    lab.write('a/downloads/film', 'frames')
    fs.mkdirSync(path.dirname(link), {recursive: true})
    fs.linkSync(original, link)
    lab.service = {...lab.service, name: 'films', paths: [path.dirname(original), path.dirname(link)]}
    expectOk(await lab.backUp())
    for (const file of [original, link]) fs.rmSync(file)

    expectOk(await lab.putBack())
    expect(fs.statSync(link).ino).to.equal(fs.statSync(original).ino)
  })
})
