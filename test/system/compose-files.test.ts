import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {readApplication, readProject} from '../../src/autopilot/platforms/docker/application.js'
import {applicationPaths} from '../../src/autopilot/platforms/docker/compose/files.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

for (const generation of ['current', 'classic'] as const) {
  describeAsRoot(`The files that a Compose project names, with the ${generation} Docker`, () => {
    const docker = new TestDocker(generation)
    let site: FolderSite

    before(async () => {
      await docker.start()
      docker.publish('box', {version: '1', runs: 'exec /busybox sleep 10000'})
    })
    after(() => docker.stop())
    beforeEach(() => {
      site = new FolderSite()
      Object.assign(site.env, docker.environment)
      site.write('app/.env', `APPDATA=${site.at('appdata')}\nSECRETS=${site.at('secrets')}\n`)
      site.write('appdata/web/web.env', 'A=1\n')
      define({})
      docker.compose(site.at('app'), 'up', '--detach')
    })
    afterEach(() => {
      docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
      site.remove()
    })

    function define(settings: object, topLevel: object = {}): void {
      const common = {image: docker.image('box'), container_name: 'web', network_mode: 'none', stop_signal: 'SIGKILL'}
      const web = {...common, volumes: ['${APPDATA}/web:/config'], ...settings}
      site.write('app/compose.yaml', JSON.stringify({services: {web}, ...topLevel}))
    }

    const programs = (): Programs => new Programs({...docker.environment, HOME: site.home})
    const read = () => readProject({path: site.at('app')}, programs())
    const refusal = async (): Promise<string> => expectErr(await read()).message

    async function backedUp(): Promise<readonly string[]> {
      const application = expectOk(await readApplication({compose: site.at('app')}, programs()))
      expect(application.distrust ?? application.unreadable).to.equal(undefined)
      return expectOk(await applicationPaths(application, {exclude: []}, programs()))
    }

    /** Runs Compose as an update does. */
    async function compose(...words: readonly string[]): Promise<void> {
      const {program} = expectOk(await read())
      expectOk(await programs().run({...program, args: [...program.args, ...words]}))
    }

    it('a file name with a variable or ~ that leads into a writable mount is refused', async () => {
      for (const settings of [
        {env_file: '${APPDATA}/web/web.env'},
        {env_file: ['~/appdata/web/web.env']},
        {env_file: [{path: '${OTHER:-../appdata}/web/absent.env', required: false}]},
        {extends: {file: '$APPDATA/web/base.yaml', service: 'base'}},
      ]) {
        define(settings)
        expect(await refusal()).to.contain(`because it can write to ${site.at('appdata/web')}`)
      }
    })

    it('files with a variable or ~ in their names are trusted and backed up', async () => {
      site.write('secrets/base.yaml', 'services: {base: {env_file: "${NAME:-base}.env"}}')
      for (const name of ['base.env', 'home.env', 'a$b.env']) site.write(`secrets/${name}`, '')

      const base = {file: '${SECRETS}/base.yaml', service: 'base'}
      define({extends: base, env_file: ['~/secrets/home.env', '$SECRETS/a$$b.env']})

      const names = ['base.yaml', 'base.env', 'home.env', 'a$b.env']
      expect(await backedUp()).to.include.members(names.map((name) => site.at(`secrets/${name}`)))
    })

    if (docker.usesContainerd) {
      it('an included project has variables of its own, and the outer ones win', async () => {
        const db = {image: docker.image('box'), env_file: '${SECRETS}/${NAME}.env', label_file: '${OWN}/labels'}
        site.write('db/compose.yaml', JSON.stringify({services: {db}}))
        site.write('db/.env', 'NAME=db\nOWN=${APPDATA}/db\nSECRETS=/elsewhere\n')
        const names = ['secrets/db.env', 'appdata/db/labels']
        for (const name of names) site.write(name, '')

        define({}, {include: ['${APPDATA}/../db/compose.yaml']})

        expect(await backedUp()).to.include.members([...names, 'db/.env'].map((name) => site.at(name)))
      })
    }

    it('a variable that is not set gives a notice, and updates are refused', async () => {
      site.write('app/web.env', '')
      define({env_file: 'web${FROM_SHELL}.env'})
      const app = {name: 'app', type: 'docker', compose: site.at('app'), update: {strategy: 'compose', watch: '0s'}}
      const backup = {root: site.at('main'), restore_testing: {enabled: false}}
      site.write('homelab-autopilot.yaml', JSON.stringify({backup, services: [app]}))

      const {exitCode, stderr, stdout} = await site.homelab('autopilot', 'backup', 'run')

      expect(exitCode).to.equal(0)
      expect(stdout + stderr).to.contain('cannot resolve web${FROM_SHELL}.env')
      expect(await refusal()).to.contain('the container web may be able to change its own Compose project')
    })

    it('Compose cannot read a file in a writable mount, even if no Compose file names it', async () => {
      site.write('appdata/web/compose.yaml', 'services: {web: {ports: [hunter2]}}')
      site.write('app/.env', `COMPOSE_FILE=${site.at('appdata/web/compose.yaml')}`)
      const invocation = {name: 'app', folder: site.at('app'), files: [], envFiles: [], profiles: []}
      const recorded = [{name: 'web', mounts: [{source: site.at('appdata/web'), isReadOnly: false}]}]

      const {kind, message} = expectErr(await readProject({path: site.at('app'), invocation}, programs(), recorded))

      expect(kind, message).to.equal('refused')
      expect(message).to.contain('a file in a writable mount').and.not.contain('hunter2')
    })

    it('up cannot read a mounted folder or file, but the container gets both', async () => {
      site.write('appdata/single.env', 'B=2\n')
      // Compose itself needs Docker's settings.
      fs.mkdirSync(docker.at('config'), {recursive: true})
      const volumes = ['${APPDATA}/web:/config', '${APPDATA}/single.env:/single', `${docker.at('config')}:/docker`]
      define({volumes})
      await compose('up', '--detach')
      await compose('up', '--detach', '--force-recreate')
      expect(docker.run('docker', 'exec', 'web', '/busybox', 'cat', '/config/web.env', '/single')).to.equal(
        'A=1\nB=2\n',
      )

      const {program} = expectOk(await read())
      for (const name of ['web/web.env', 'single.env']) {
        define({volumes, env_file: site.at(`appdata/${name}`)})
        const {message} = expectErr(await programs().run({...program, args: [...program.args, 'up', '--detach']}))
        expect(message).to.match(/no such process|Couldn't find env file/i)
      }

      expect(fs.readFileSync('/proc/self/mounts', 'utf8')).not.to.contain(site.home)
    })

    it('Compose still runs for a root that cannot mount', async () => {
      const {program} = expectOk(await read())
      const wrapper = ['setpriv', '--bounding-set=-sys_admin', '--inh-caps=-sys_admin', ...program.wrapper!]

      const printed = await programs().run({...program, wrapper, args: [...program.args, 'config', '--services']})

      expect(expectOk(printed)).to.equal('web\n')
    })

    it('a build context may have a writable mount in it', async () => {
      site.write('app/Dockerfile', `FROM ${docker.image('box')}\nCOPY data/file /file\n`)
      site.write('app/data/file', 'built')
      define({volumes: ['./data:/data']})
      await compose('up', '--detach')
      define({volumes: ['./data:/data'], build: '.', image: 'built'})

      await compose('build')

      expect(docker.run('docker', 'run', '--rm', '--network=none', 'built', '/busybox cat /file')).to.equal('built')
    })
  })
}
