import {expect} from 'chai'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {describeTree, HostileSite, SECRET, type Setup} from './hostile-site.js'

// The restore runs as the container's user, so the victim is another folder of that user.
describeAsRoot('A container on a share that squashes root', () => {
  const site = new HostileSite()

  async function losePhoto(setup: Omit<Setup, 'mounts'>): Promise<void> {
    site.install({...setup, mounts: ['data']})
    await site.succeed('backup run')
    site.shell('rm disk/album/2.jpg')
  }

  /** Runs a script in the site's folder just before each run of a program, as the user who runs that program. */
  function intercept(program: string, script: string): void {
    site.write(`bin/${program}`, `#!/bin/sh\n(cd ${site.home}; ${script}) || exit\nexec /usr/bin/${program} "$@"\n`)
    site.shell('chmod -R 755 bin')
    site.env['PATH'] = `${site.at('bin')}:${site.docker.environment['PATH']}`
  }

  async function expectConfined(): Promise<void> {
    const untouched = describeTree(site.at('victim'))
    const {output} = await site.attempt('restore app --yes')
    expect(site.shell('ls disk'), output).to.contain('attacked')
    expect(describeTree(site.at('victim')), `the victim after: ${output}`).to.deep.equal(untouched)
  }

  before(() => site.start('share'))
  after(() => site.stop())

  beforeEach(() => {
    site.clear()
    delete site.env['PATH']
    for (const photo of ['1.jpg', '2.jpg']) site.write(`disk/album/${photo}`, photo)

    site.write('victim/1.jpg', SECRET)
    site.shell('chmod -R a+rX disk', 'chown -R 1000:1000 victim')
  })

  for (const backend of ['files', 'restic'] as const) {
    it(`a photo comes back from ${backend} over SSH while the container runs`, async () => {
      await losePhoto({backend, isRemote: true})
      await site.succeed('restore app --yes')
      expect(site.shell('stat -c %u:%g disk/album/2.jpg; ls -A disk')).to.equal('1000:1000\nalbum\n')
    })

    it(`the owner's extraction from ${backend} follows no link in the staging folder`, async () => {
      await losePhoto({backend})
      const staged = `data/.homelab-displaced/incoming-app${site.at('data')}`
      intercept('tar', `mkdir -p ${staged} data/attacked; ln -s ${site.at('victim')} ${staged}/album`)
      await expectConfined()
    })
  }

  it("the owner's move follows no link that takes the place of its target", async () => {
    await losePhoto({backend: 'files'})
    intercept('tar', `/usr/bin/mv data/album data/attacked; ln -s ${site.at('victim')} data/album`)
    await expectConfined()
  })

  it("the owner's cleanup follows no link that takes the place of a locked folder", async () => {
    await losePhoto({backend: 'files'})
    const locked = 'data/.homelab-displaced/incoming-app/locked'
    site.shell('chmod 500 victim', `setpriv --reuid 1000 --regid 1000 --clear-groups mkdir -p -m 500 ${locked}`)
    site.shell('chmod 700 disk/.homelab-displaced')
    const exchange = `mkdir data/attacked; rmdir ${locked}; ln -s ${site.at('victim')} ${locked}`
    intercept('chmod', `if [ "$1" = u+rwx ] && [ -d ${locked} ]; then ${exchange}; fi`)
    await expectConfined()
  })

  it('a host without private mounts refuses while the container runs', async () => {
    await losePhoto({backend: 'files'})
    intercept('unshare', 'false')
    const {exitCode, output} = await site.attempt('restore app --yes')
    expect([exitCode, site.shell('ls -A disk')], output).to.deep.equal([8, 'album\n'])
    expect(output).to.contain('docker stop')
  })
})
