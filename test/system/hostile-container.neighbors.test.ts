import fs from 'node:fs'
import {expect} from 'chai'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {describeTree, HostileSite, SECRET} from './hostile-site.js'

const MOUNT = 'data/shared/media/films'
const IN_PLACE = 'restore app --in-place --yes'

describeAsRoot("A container of another project that mounts a parent of a service's mount", () => {
  const site = new HostileSite()

  const startNeighbor = () => site.startIntruder('neighbor', 'data/shared')
  /** A running container would still have the former folder, which is a problem of its own. */
  const stopService = () => site.docker.compose(site.at('app'), 'stop')
  const linkTo = (target: string, path = MOUNT) => `rm -r ${path}; ln -s ${target} ${path}`

  /** Returns the host's path of a folder in a container's own file system, which it can read in its mount table. */
  function hostPathOf(name: string): string {
    const found = site.docker.run('find', site.docker.at('data-root'), '-path', `*/scratch/${name}`, '-print', '-quit')
    expect(found).not.to.equal('')
    return found.trim()
  }

  async function expectRestoreToSpare(folder: string): Promise<void> {
    const untouched = describeTree(folder)
    const {output} = await site.attempt(IN_PLACE)
    expect(describeTree(folder), `${folder} after: ${output}`).to.deep.equal(untouched)
  }

  before(() => site.start('tmpfs'))
  after(() => site.stop())

  beforeEach(() => {
    site.clear()
    site.write(`${MOUNT}/holiday.mkv`, 'of-the-player')
    site.write('data/settings/player.ini', 'settings-of-the-player')
    site.write(`victim/films/name-${SECRET}`, `contents-${SECRET}`)
    site.install({backend: 'files', mounts: ['data/settings', MOUNT]})
  })

  it('does not disturb a backup and a restore if it plants no link', async () => {
    const neighbor = startNeighbor()
    await site.succeed('backup run')
    neighbor.run(`rm ${MOUNT}/holiday.mkv`)
    site.docker.run('docker', 'stop', 'neighbor')

    await site.succeed(IN_PLACE)

    expect(fs.readFileSync(site.at(`${MOUNT}/holiday.mkv`), 'utf8')).to.equal('of-the-player')
  })

  const links = [
    {place: 'the mount', path: MOUNT, target: 'victim/films'},
    {place: 'a parent of the mount', path: 'data/shared/media', target: 'victim'},
  ]
  for (const {path, place, target} of links) {
    it(`gets no file of the host into a backup with a link in place of ${place}`, async () => {
      startNeighbor().run(linkTo(site.at(target), path))
      stopService()

      const {exitCode, output} = await site.attempt('backup run')

      expect(site.findInBackups(SECRET), `what is stored after: ${output}`).to.deep.equal([])
      expect(site.findInBackups('settings-of-the-player'), output).not.to.deep.equal([])
      expect(exitCode, output).not.to.equal(0)
    })
  }

  describe('a restore in place', () => {
    it('changes nothing outside if the target of a link becomes another link after the backup', async () => {
      const neighbor = startNeighbor()
      neighbor.run(`cp -a ${MOUNT} /scratch/planted`)
      neighbor.run(linkTo(hostPathOf('planted')))
      await site.attempt('backup run')
      neighbor.run(`rm ${MOUNT}; ${linkTo(site.at('victim/films'), '/scratch/planted')}`)

      await expectRestoreToSpare(site.at('victim'))
    })

    it('changes nothing outside with an existing backup that has followed a link', async () => {
      // Without the container, the link looks like the owner's. So the backup follows it, as older versions did.
      const neighbor = startNeighbor()
      neighbor.run(linkTo(site.at('victim/films')))
      neighbor.remove()
      stopService()
      await site.succeed('backup run')
      expect(site.findInBackups(SECRET)).not.to.deep.equal([])
      startNeighbor().run(`rm ${MOUNT}`)
      site.shell('mv victim/films/* victim/films/renamed')

      await expectRestoreToSpare(site.at('victim'))
    })

    it("accepts no marker that is forged in the container's own file system", async () => {
      const neighbor = startNeighbor()
      await site.succeed('backup run')
      neighbor.run('mkdir /scratch/planted; touch /scratch/planted/own /scratch/planted.homelab-restore')
      const planted = hostPathOf('planted')
      neighbor.run(linkTo(planted))

      await expectRestoreToSpare(planted)
    })

    it('accepts no marker that is forged in the mount of a second container', async () => {
      // As in /tmp, the accomplice can create files here, but cannot touch the folder of root.
      site.shell('chmod 1777 victim', 'chmod 700 victim/films')
      const neighbor = startNeighbor()
      await site.succeed('backup run')
      site.startIntruder('accomplice', 'victim').run('touch victim/films.homelab-restore')
      site.docker.run('docker', 'stop', 'accomplice')
      neighbor.run(linkTo(site.at('victim/films')))

      await expectRestoreToSpare(site.at('victim/films'))
    })
  })
})
