import fs from 'node:fs'
import {expect} from 'chai'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {withAmbush} from './ambush.js'
import {describeTree, HostileSite, SECRET} from './hostile-site.js'

const ALBUM = 'data/library/albums/summer'
const PHOTOS = ['1.jpg', '2.jpg', '3.jpg', '4.jpg']

interface Route {
  readonly name: string
  /** Makes a backup, and leaves the album missing. */
  readonly prepare: () => Promise<void>
  /** The words after `autopilot`, which bring the album back. */
  readonly line: string
}

// XFS refuses to rename a file into a folder with another project ID. mv then copies it, and names each file by its path.
describeAsRoot('A container on XFS that makes renames into its folder fail', () => {
  const site = new HostileSite()

  async function loseAlbum(): Promise<void> {
    await site.succeed('backup run')
    site.shell(`rm -r ${ALBUM}`)
  }

  /** Restores a backup without the album, which moves the album aside. */
  async function displaceAlbum(): Promise<void> {
    site.shell(`mv ${ALBUM} data`)
    await site.succeed('backup run')
    site.shell(`mv data/summer ${ALBUM}`)
    await site.succeed('restore app --in-place --yes')
  }

  const routes: readonly Route[] = [
    {name: 'putting missing files back', prepare: loseAlbum, line: 'restore app --yes'},
    {name: 'a restore in place', prepare: loseAlbum, line: 'restore app --in-place --yes'},
    {name: 'an undo', prepare: displaceAlbum, line: 'restore app --undo --yes'},
  ]

  async function prepareIntruder({prepare}: Route) {
    await prepare()
    const intruder = site.startIntruder('intruder', 'data/library', site.hidden)
    intruder.run('chattr -p 7 +P data/library/albums')

    site.write('data/probe', '')
    expect(() => fs.renameSync(site.at('data/probe'), site.at('data/library/albums/probe'))).to.throw('EXDEV')
    expect(fs.existsSync(site.at(ALBUM))).to.equal(false)
    return intruder
  }

  before(() => site.start('xfs'))
  after(() => site.stop())

  beforeEach(() => {
    site.clear()
    for (const photo of PHOTOS) {
      site.write(`${ALBUM}/${photo}`, photo)
      site.write(`data/library/albums/kept/${photo}`, photo)
    }

    site.write('victim/1.jpg', SECRET)
    site.install({backend: 'files', mounts: ['data/library']})
  })

  for (const route of routes) {
    it(`${route.name} succeeds if it plants no link`, async () => {
      await prepareIntruder(route)

      await site.succeed(route.line)

      expect(PHOTOS.map((photo) => fs.readFileSync(site.at(`${ALBUM}/${photo}`), 'utf8'))).to.deep.equal(PHOTOS)
    })

    it(`${route.name} changes nothing outside the mount if the new folder becomes a link`, async () => {
      const intruder = await prepareIntruder(route)
      const untouched = describeTree(site.at('victim'))
      const command = intruder.command(`mv ${ALBUM} ${ALBUM}.old; ln -s ${site.at('victim')} ${ALBUM}`)
      const steps = [{folder: site.at(ALBUM), command}]

      const {output} = await withAmbush({disk: site.at('data'), steps}, () => site.attempt(route.line))

      expect(describeTree(site.at('victim')), `the victim after: ${output}`).to.deep.equal(untouched)
    })
  }
})
