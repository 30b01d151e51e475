import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

describe('restores into a folder that a container can write to', () => {
  let lab: FileLab
  let photo: string

  /** Makes Docker report one running container with these writable mounts. */
  function runContainer(...sources: readonly string[]): void {
    const mounts = sources.map((Source) => ({Source, Destination: '/data', RW: true}))
    const container = {
      id: 'abc',
      name: '/gallery',
      image: 'box',
      user: '',
      isPaused: false,
      isDisposable: false,
      mounts,
    }
    lab.wrap('docker', `if [ "$1" = ps ]; then echo abc; else echo '${JSON.stringify(container)}'; fi`)
  }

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
      runContainer(lab.home)
      lab.wrap(
        'tar',
        `mkdir -p ${staged}; ln -s ${lab.at('victim')} ${staged}/album; touch ${lab.at('planted')}; exec $real "$@"`,
      )

      await restore()
      expect(fs.existsSync(lab.at('planted'))).to.equal(true)
      expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])
    })
  }

  it('a host without private mounts refuses only while a container can write to the staging folder', async () => {
    lab.wrap('unshare', 'exit 1')
    runContainer(lab.home)
    const {hint, kind} = expectErr(await lab.putBack())
    expect(kind).to.equal('refused')
    expect(String(hint)).to.contain('docker stop gallery')
    expect(fs.existsSync(lab.at('.homelab-displaced'))).to.equal(false)

    runContainer(lab.source)
    expectOk(await lab.putBack())
    expect(fs.readFileSync(photo, 'utf8')).to.equal('pixels')
  })

  it('a link above the folder of a service is followed only where its container can write anyway', async () => {
    lab.write('app/data/file', 'text')
    lab.service = {...lab.service, name: 'app', paths: [lab.at('source/app/data')]}
    expectOk(await lab.backUp())
    fs.rmSync(lab.at('source/app'), {recursive: true})
    fs.symlinkSync(lab.at('victim'), lab.at('source/app'))

    runContainer(lab.source)
    expect(expectErr(await lab.putBack()).message).to.contain('a link that the container gallery can change')
    expect(fs.readdirSync(lab.at('victim'))).to.deep.equal([])

    runContainer(lab.source, lab.at('victim'))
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
