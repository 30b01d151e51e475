import fs from 'node:fs'
import {setTimeout as sleep} from 'node:timers/promises'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {RollbackPoint} from '../../src/autopilot/core/settings/update.js'
import {currentRecord} from '../../src/autopilot/platforms/docker/backup/describe.js'
import {obtainImage} from '../../src/autopilot/platforms/docker/backup/images.js'
import {composeUpdater} from '../../src/autopilot/platforms/docker/updates/compose.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const RUN = '20260131-033000-aaaa'
const INDEX_TYPE = 'application/vnd.oci.image.index.v1+json'
const MANIFEST_TYPES =
  'application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json'

describeAsRoot('Docker images', () => {
  let daemon: TestDocker
  let lab: FileLab
  const docker = (...args: readonly string[]): string => daemon.run('docker', ...args).trim()
  const field = (container: string, template: string): string =>
    docker('container', 'inspect', `--format={{${template}}}`, container)
  const webVersion = (): string => field('web', 'index .Config.Labels "org.opencontainers.image.version"')
  const publish = (name: string, version: string) => daemon.publish(name, {version, runs: 'exec /busybox sleep 1000'})
  const updater = () => composeUpdater(lab.service, lab.programs, {now: () => Date.now(), sleep: () => sleep(100)})

  function useDocker(generation: 'classic' | 'current'): void {
    before(async () => {
      daemon = new TestDocker(generation)
      await daemon.start()
    })
    after(() => daemon.stop())
    beforeEach(async () => {
      lab = await FileLab.create()
      lab.programs = new Programs({...daemon.environment, HOME: lab.home})
      lab.service = {...lab.service, type: 'docker', compose: daemon.at('app'), paths: []}
      fs.mkdirSync(daemon.at('app'))
      publish('web', '1')
    })
    afterEach(() => {
      emptyHost()
      lab.remove()
    })
  }

  function emptyHost(): void {
    daemon.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force; docker image prune --all --force')
    fs.rmSync(daemon.at('app'), {recursive: true, force: true})
  }

  /** Starts the service web from the registry, and the service tool if it has settings. */
  function startProject(tool?: object): void {
    const common = {network_mode: 'none', stop_signal: 'SIGKILL'}
    const services = {
      web: {...common, container_name: 'web', image: daemon.image('web')},
      tool: tool && {...common, container_name: 'tool', ...tool},
    }
    fs.writeFileSync(daemon.at('app/docker-compose.yml'), JSON.stringify({services}))
    daemon.compose(daemon.at('app'), 'up', '--detach', '--build')
  }

  function writeDockerfile(revision: number): void {
    fs.copyFileSync(daemon.at('root.tar'), daemon.at('app/root.tar'))
    const lines = ['FROM scratch', 'ADD root.tar /', `ENV REVISION=${revision}`, 'CMD ["/busybox", "sleep", "1000"]']
    fs.writeFileSync(daemon.at('app/Dockerfile'), lines.join('\n'))
  }

  function itNamesUnavailableImages(): void {
    const leftOut = async () => expectOk(await lab.backUp()).leftOut?.map(({name}) => name)

    it('a backup names an image that came from no registry', async () => {
      const imported = startWithImportedImage()
      expect(await leftOut()).to.deep.equal([`image ${imported}`])
    })

    it('a backup names a built image only if it lacks the files to build it', async () => {
      writeDockerfile(1)
      startProject({build: '.', image: 'tool'})
      expect(await leftOut()).to.equal(undefined)

      fs.cpSync(daemon.at('app'), daemon.at('sources'), {recursive: true})
      startProject({build: daemon.at('sources'), image: 'tool'})
      expect(await leftOut()).to.deep.equal(['image tool'])
    })
  }

  function startWithImportedImage(): string {
    const image = daemon.image('imported')
    docker('import', daemon.at('root.tar'), image)
    startProject({image, command: '/busybox sleep 1000'})
    return image
  }

  async function update(): Promise<RollbackPoint> {
    const updates = updater()
    expectOk(await updates.available())
    const rollbackPoint = expectOk(await updates.createRollbackPoint(RUN))
    expectOk(await updates.apply(RUN, false))
    return rollbackPoint!
  }

  async function updateAndRollBack(meanwhile = () => {}): Promise<void> {
    publish('web', '2')
    const rollbackPoint = await update()
    expect(webVersion()).to.equal('2')

    meanwhile()
    expectOk(await updater().rollBack(rollbackPoint))
    expect(webVersion()).to.equal('1')
  }

  async function restoreAfterTagHasMoved(): Promise<void> {
    docker('pull', daemon.image('web'))
    const made = expectOk(await lab.backUp())
    expect(made).not.to.have.property('leftOut')

    emptyHost()
    expectOk(await lab.restore(made.backup))
    expect(webVersion()).to.equal('1')
  }

  /** Points web:latest at an index of two published tags: one for this processor, and one for another. */
  async function publishIndex(ownTag: string, otherTag: string): Promise<void> {
    const url = `http://${daemon.image('v2/web/manifests')}`
    async function describeManifest(tag: string, architecture: string): Promise<object> {
      const {headers} = await fetch(`${url}/${tag}`, {method: 'HEAD', headers: {accept: MANIFEST_TYPES}})
      return {
        mediaType: headers.get('content-type'),
        digest: headers.get('docker-content-digest'),
        size: Number(headers.get('content-length')),
        platform: {os: 'linux', architecture},
      }
    }

    const own = await describeManifest(ownTag, docker('version', '--format={{.Server.Arch}}'))
    const other = await describeManifest(otherTag, 's390x')
    const body = JSON.stringify({schemaVersion: 2, mediaType: INDEX_TYPE, manifests: [own, other]})
    const {status} = await fetch(`${url}/latest`, {method: 'PUT', headers: {'content-type': INDEX_TYPE}, body})
    expect(status).to.equal(201)
  }

  describe('in the containerd store', () => {
    useDocker('current')

    it('an empty host gets the backed-up image after an update, a rollback and a pull @smoke', async () => {
      startProject()
      await updateAndRollBack()
      await restoreAfterTagHasMoved()
    })

    it('an older backup without digests gets its exact image, or none', async () => {
      startProject()
      const {image} = expectOk(await currentRecord(lab.service, lab.programs)).containers[0]!
      publish('web', '2')
      emptyHost()

      const obtained = await obtainImage({...image, digests: []}, undefined, lab.programs)
      expect(obtained.unwrapOr(undefined)).to.equal(daemon.usesContainerd ? image.id : undefined)
    })

    it('a rebuild for another architecture is not offered again after an update', async () => {
      for (const version of ['1', '2', '3']) publish(`web:${version}`, version)

      await publishIndex('1', '2')
      startProject()
      await publishIndex('1', '3')

      const rollbackPoint = await update()
      expect(expectOk(await updater().available())).to.deep.equal([])
      expectOk(await updater().rollBack(rollbackPoint))
    })

    it('a project that is built again and again has a usable image in its backup, and can be updated', async () => {
      // Each build gets a new image ID. After `up --build`, Compose 5 keeps the container, but Compose 2 replaces it.
      const buildAgain = () => void daemon.compose(daemon.at('app'), 'build')
      writeDockerfile(1)
      startProject({build: '.'})
      buildAgain()
      expect(docker('image', 'inspect', '--format={{.Id}}', 'app-tool')).not.to.equal(field('tool', '.Image'))

      const {containers} = expectOk(await currentRecord(lab.service, lab.programs))
      for (const {image} of containers) expectOk(await obtainImage(image, undefined, lab.programs))

      await updateAndRollBack(buildAgain)
    })

    it('an update does not start a new build that has deleted the running image', async () => {
      writeDockerfile(1)
      startProject({build: '.'})
      writeDockerfile(2)
      daemon.compose(daemon.at('app'), 'build')
      publish('web', '2')

      await update()
      expect(webVersion()).to.equal('2')
      expect(field('tool', '.Config.Env')).to.contain(daemon.usesContainerd ? 'REVISION=1' : 'REVISION=2')
    })

    it('an image that is pinned by digest does not prevent the rollback of another', async () => {
      publish('pinned', '1')
      docker('pull', daemon.image('pinned'))
      startProject({image: docker('image', 'inspect', '--format={{index .RepoDigests 0}}', daemon.image('pinned'))})
      await updateAndRollBack()
    })

    itNamesUnavailableImages()

    it('an update skips a hand-made image, but fails if the registry has lost one that it served before', async () => {
      const imported = startWithImportedImage()
      publish('web', '2')
      const found = expectOk(await updater().available())
      expect(found.map(({name, state}) => [name, state])).to.deep.equal([
        [daemon.image('web'), undefined],
        [imported, 'not checked'],
      ])

      daemon.withdraw('web')
      expect(expectErr(await updater().available()).message).to.contain(`cannot pull ${daemon.image('web')}`)
    })
  })

  describe('in the classic store', () => {
    useDocker('classic')

    it('the classic store passes an update, a rollback and a restore on an empty host @smoke', async () => {
      startProject()
      await updateAndRollBack()
      await restoreAfterTagHasMoved()
    })

    itNamesUnavailableImages()
  })
})
