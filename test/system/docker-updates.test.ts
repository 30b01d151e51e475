import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

const IDLE = 'exec /busybox sleep 10000'
const WRITE_DATABASE = `/busybox mkdir -p /config && /busybox printf 'SQLite format 3\\0' > /config/state`
const HEALTH = {test: ['CMD', '/busybox', 'test', '-e', '/ready'], interval: '200ms', retries: 2}

for (const generation of ['current', 'classic'] as const) {
  describeAsRoot(`Updates of a Compose project, with the ${generation} Docker`, () => {
    const docker = new TestDocker(generation)
    let site: FolderSite

    before(() => docker.start())
    after(() => docker.stop())
    beforeEach(() => {
      site = new FolderSite()
      Object.assign(site.env, docker.environment)
      configure()
    })
    afterEach(() => {
      docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force --volumes; docker image prune --all --force')
      site.remove()
    })

    function configure(settings: object = {}, update: object = {watch: '0s'}): void {
      const own = {type: 'docker', compose: site.at('app'), backup_paths: undefined, backup: false}
      site.configure({}, {...own, update: {strategy: 'compose', ...update}, ...settings})
    }

    function publish(name: string, version: string, script = ':', volume?: string): void {
      docker.publish(name, {version, runs: `${script}; ${IDLE}`, ...(volume !== undefined && {volume})})
    }

    /** Writes and starts a project. Each container has the name of its service, and so has its image by default. */
    function start(services: Readonly<Record<string, object>>, project = 'app'): void {
      const entries = Object.entries(services).map(([name, settings]) => {
        const common = {image: docker.image(name), container_name: name, network_mode: 'none', stop_signal: 'SIGKILL'}
        return [name, {...common, ...settings}]
      })
      site.write(`${project}/compose.yaml`, JSON.stringify({services: Object.fromEntries(entries)}, undefined, 2))
      docker.compose(site.at(project), 'up', '--detach')
    }

    function edit(from: string, to: string): void {
      site.write('app/compose.yaml', fs.readFileSync(site.at('app/compose.yaml'), 'utf8').replace(from, to))
    }

    async function run(line: string, expected = 0): Promise<string> {
      const {exitCode, stderr, stdout} = await site.homelab('autopilot', ...line.split(' '))
      expect(exitCode, stdout + stderr).to.equal(expected)
      return stdout + stderr
    }

    async function warnings(): Promise<string> {
      const [status] = (await site.homelab('autopilot', 'status', '--json')).json()
      return String(status.openWarnings ?? '')
    }

    const field = (name: string, format: string) =>
      docker.run('docker', 'inspect', `--format={{${format}}}`, name).trim()
    const versionOf = (name: string) => field(name, 'index .Config.Labels "org.opencontainers.image.version"')
    const inside = (name: string, script: string) => docker.run('docker', 'exec', name, '/busybox', 'sh', '-c', script)

    describe('data', () => {
      it('a database outside the mounts stops the update until it is waived, and a rollback only names it', async () => {
        publish('web', '1')
        start({web: {}})
        inside('web', `${WRITE_DATABASE}; for n in $(/busybox seq 40); do echo > /config/$n; done`)
        expect(await run('update --dry-run')).to.contain('SQLite in /config/state')
        publish('web', '2')
        expect(await run('update --check --json')).to.match(/"refused".*SQLite in \/config\/state/s)
        expect(await run('update --dry-run', 8)).to.contain('needs a mount at /config')
        expect(await run('update', 8)).to.contain(
          'mkdir web-data && docker cp web:/config - | tar -x --numeric-owner -C web-data',
        )
        expect(versionOf('web')).to.equal('1')

        configure({not_backed_up: ['/config/']})
        await run('update')
        configure()
        inside('web', WRITE_DATABASE)
        expect(await run('rollback photos --dry-run')).to.contain('SQLite in /config/state')
        await run('rollback photos --yes')
        expect(versionOf('web')).to.equal('1')
      })

      it('photos outside the mounts stop the update until they are waived', async () => {
        publish('web', '1')
        start({web: {}})
        inside('web', '/busybox mkdir -p /app/uploads/2027; echo photo > /app/uploads/2027/a.jpg')
        publish('web', '2')
        expect(await run('update', 8)).to.contain('needs a mount at /app/uploads')
        expect(versionOf('web')).to.equal('1')

        configure({not_backed_up: ['/app/uploads']})
        expect(await run('update')).not.to.contain('saved')
      })

      it('the printed steps mount every folder with photos, and lose no other file', async () => {
        publish('web', '1')
        start({web: {volumes: []}})
        const files = ['/app/uploads/a.jpg', '/srv/uploads/b.jpg', '/albums/c.jpg']
        for (const file of [...files, '/config/secret.key']) {
          inside('web', `/busybox mkdir -p ${path.dirname(file)}; echo ${file} > ${file}`)
        }

        publish('web', '2')
        const {hint} = (await site.homelab('autopilot', 'update', 'photos', '--json')).json().results[0].error
        const steps = /(docker export .*?)\. In the folder .*?(mkdir .*?)\. Then add the mounts (.*), and recreate/
        const [, keep, copy, mounts = ''] = steps.exec(hint) ?? expect.fail(hint)
        docker.run('sh', '-c', `docker stop web && cd ${site.at('app')} && ${keep} && ${copy}`)
        start({web: {volumes: mounts.split(' and ')}})
        await run('update')

        expect([versionOf('web'), inside('web', `/busybox cat ${files.join(' ')}`)]).to.deep.equal([
          '2',
          `${files.join('\n')}\n`,
        ])
        const [archive = ''] = fs.globSync(site.at('app/web-*.tar'))
        expect(fs.statSync(archive).mode & 0o077).to.equal(0)
        expect(docker.run('tar', '-xOf', archive, 'config/secret.key')).to.equal('/config/secret.key\n')
      })

      it('other added files are saved in one private archive for 30 days, also by a rollback', async () => {
        for (const name of ['web', 'db']) publish(name, '1')

        start({web: {volumes: ['./config:/config']}, db: {environment: {A: 'old'}}})
        const long = `/notes/${'n'.repeat(120)}`
        inside('web', `/busybox mkdir -p /notes /var/log; for n in $(/busybox seq 30); do echo $n > /notes/$n; done`)
        inside('web', `echo long > ${long}; /busybox ln /notes/1 /notes/hard; /busybox ln -s /etc/passwd /link`)
        inside('web', 'echo > /var/log/a; echo > /config/a')
        inside('db', 'echo key > /key')
        edit('"old"', '"new"')
        publish('web', '2')
        const {stdout} = await site.homelab('autopilot', 'update', '--json')
        const {files, path: archive} = JSON.parse(stdout).results[0].savedFiles
        const names = docker.run('tar', '-tf', archive).trim().split('\n')
        expect([files, names.length, fs.statSync(archive).mode & 0o777]).to.deep.equal([34, 34, 0o600])
        expect(names).to.include.members(['web/link', 'web/notes/30', 'db/key'])

        fs.mkdirSync(site.at('out'))
        docker.run('tar', '-xf', archive, '-C', site.at('out'))
        const read = (name: string) => fs.readFileSync(site.at(`out/${name}`), 'utf8')
        expect([`web${long}`, 'web/notes/hard', 'db/key'].map(read)).to.deep.equal(['long\n', '1\n', 'key\n'])

        inside('web', 'echo new > /new.pdf')
        const [, second = ''] =
          /saved 1 file that the new containers lack \(web:\/new\.pdf\) .* in (\S+)/.exec(
            await run('rollback photos --yes'),
          ) ?? []
        expect(docker.run('tar', '-xOf', second, 'web/new.pdf')).to.equal('new\n')

        for (const days of [29, 31]) {
          site.days = days
          await run('update')
          expect(fs.existsSync(archive), `after ${days} days`).to.equal(days === 29)
        }
      })

      it("copies of the image's files and installed programs are no data, but a changed file is saved", async () => {
        site.write('ship/app/Photos/lake.jpg', 'sample')
        site.write('ship/data/flows.json', '[]')
        site.write('ship/data/package.json', '{}')
        const plain = fs.readFileSync(docker.at('root.tar'))
        docker.run('tar', '-rf', docker.at('root.tar'), '-C', site.at('ship'), 'app', 'data')
        publish('web', '1')
        fs.writeFileSync(docker.at('root.tar'), plain)
        start({web: {}})
        inside('web', '/busybox cp -r /app /public; /busybox chown 9 /data/package.json; echo mine > /data/flows.json')
        inside('web', '/busybox mkdir -p /opt/a; /busybox cp /busybox /opt/a/b; /busybox truncate -s 257M /opt/a/b')
        inside('web', `/busybox printf 'SQLite format 3\\0' > /opt/a/template.db`)
        inside('web', '/busybox mkdir -p /var/lib/dpkg/info; echo /opt/a/template.db > /var/lib/dpkg/info/a.list')
        publish('web', '2')
        const {stdout} = await site.homelab('autopilot', 'update', '--json')
        const {savedFiles} = JSON.parse(stdout).results[0]
        expect(savedFiles?.examples, stdout).to.deep.equal(['web:/data/flows.json'])
        expect(docker.run('tar', '-xOf', savedFiles.path)).to.equal('mine\n')
        expect(docker.run('docker', 'ps', '--all', '--format={{.Names}}')).to.equal('web\n')
      })

      if (generation === 'current') {
        it('a secret from the shell refuses the dry run and the update, and the container keeps running', async () => {
          publish('web', '1')
          const web = {image: docker.image('web'), container_name: 'web', network_mode: 'none', secrets: ['key']}
          site.write('app/compose.yaml', JSON.stringify({services: {web}, secrets: {key: {environment: 'KEY'}}}))
          docker.run('env', 'KEY=a', 'docker', 'compose', '--project-directory', site.at('app'), 'up', '--detach')
          publish('web', '2')
          expect(await run('update --dry-run')).to.contain('depends on KEY')
          await run('update --check')
          for (const line of ['update --dry-run', 'update']) expect(await run(line, 6)).to.contain('depends on KEY')

          expect([versionOf('web'), field('web', '.State.Status')]).to.deep.equal(['1', 'running'])
        })
      }

      it('an update whose files cannot be saved replaces nothing', async () => {
        publish('web', '1')
        start({web: {}})
        inside('web', 'echo a > /a; /busybox mkdir /big; /busybox truncate -s 257M /big/a')
        publish('web', '2')
        expect(await run('update', 8)).to.contain(
          'more than 256 MiB of files outside its mounts, and needs a mount at /big',
        )

        inside('web', '/busybox rm /big/a')
        const folder = `${docker.run('docker', 'info', '--format={{.DockerRootDir}}').trim()}/homelab-replaced-files`
        fs.rmSync(folder, {recursive: true, force: true})
        fs.writeFileSync(folder, '')
        const output = await run('update', 7).finally(() => fs.rmSync(folder))
        expect([output.includes('cannot be saved'), versionOf('web')]).to.deep.equal([true, '1'])
      })

      it('a link, a FIFO, a cache and a mounted database do not stop an update, which is not confirmed', async () => {
        publish('web', '1')
        site.write('host.db', 'SQLite format 3\0')
        start({web: {volumes: ['./config:/config']}})
        inside('web', `${WRITE_DATABASE}; /busybox mkdir /.cache; /busybox cp /config/state /.cache/a.db`)
        inside('web', `/busybox ln -s ${site.at('host.db')} /link.db; /busybox mkfifo /pipe.db; echo > '/two\nlines'`)
        publish('web', '2')
        expect(await run('update')).to.contain('updated, not confirmed')
      })

      it('a container with data that gets no update is left alone, unless it shares the updated network', async () => {
        for (const name of ['web', 'db']) publish(name, '1')

        start({web: {}, db: {depends_on: ['web'], environment: {A: 'old'}}})
        inside('db', WRITE_DATABASE)
        edit('"old"', '"new"')
        publish('web', '2')
        await run('update')
        expect([versionOf('web'), inside('db', '/busybox ls /config')]).to.deep.equal(['2', 'state\n'])

        start({web: {}, db: {network_mode: 'service:web'}})
        inside('db', WRITE_DATABASE)
        publish('web', '3')
        expect(await run('update', 8)).to.contain('the container db keeps SQLite')
      })

      it('an image that moves its volume is refused once the old one holds data', async () => {
        publish('db', '17', ':', '/db/data')
        start({db: {volumes: ['./data:/db/data']}})
        publish('db', '18', ':', '/db')
        expect(await run('update --check --json')).not.to.contain('refused')
        site.write('app/data/records', 'r1')
        expect(await run('update', 8)).to.contain('an empty volume at /db, and without the data in /db/data')
      })
    })

    describe('the deadline', () => {
      it('a migration may be unhealthy, and the container that depends on it starts afterwards', async () => {
        publish('db', '1', 'echo > /ready')
        for (const name of ['web', 'ui']) publish(name, '1')

        const needsDb = {depends_on: {db: {condition: 'service_healthy'}}}
        start({db: {healthcheck: {...HEALTH, retries: 50}}, web: needsDb, ui: needsDb})
        edit('"retries": 50', '"retries": 2')
        publish('db', '2', '/busybox sleep 15; echo > /ready')
        publish('web', '2')
        await run('update')
        expect(['db', 'web', 'ui'].map((name) => field(name, '.State.Status') + versionOf(name))).to.deep.equal([
          'running2',
          'running2',
          'running1',
        ])
      })

      it('a container that stays unhealthy is rolled back at start_timeout, and the backup is named', async () => {
        configure({backup: true}, {start_timeout: '20s'})
        publish('web', '1', 'echo > /ready')
        start({web: {healthcheck: HEALTH}})
        publish('web', '2')
        expect(await run('update', 11)).to.match(/web is unhealthy.*restore photos --in-place --backup/s)
      })

      it('an update waits for a job, and fails with it', async () => {
        publish('web', '1')
        publish('job', '1', 'exit 0')
        start({web: {}, job: {}})
        docker.run('docker', 'wait', 'job')
        publish('job', '2', '/busybox sleep 20; exit 3')
        expect(await run('update', 11)).to.contain('job exited with code 3')
        publish('job', '3', '/busybox sleep 15; exit 0')
        await run('update')
        expect(field('job', '.State.Status')).to.equal('exited')
      })

      if (generation === 'current') {
        it('neither a job that restarts on purpose nor an ignored container fails the watch', async () => {
          configure({ignore: ['broken']}, {watch: '10s'})
          publish('web', '1')
          publish('loop', '1', '/busybox sleep 2; exit 0')
          publish('broken', '1', 'exit 1')
          start({web: {}, loop: {restart: 'always'}, broken: {}})
          docker.run('docker', 'wait', 'loop')
          publish('web', '2')
          await run('update')
        })

        it('an awaited job that never ends is rolled back', async () => {
          configure({}, {start_timeout: '30s'})
          publish('web', '1')
          publish('job', '1', 'exit 0')
          start({web: {depends_on: {job: {condition: 'service_completed_successfully'}}}, job: {}})
          publish('job', '2')
          expect(await run('update', 11)).to.contain('the job job has not finished')
        })

        it('with the default settings, a crash soon after the checks have passed is rolled back', async () => {
          configure({}, {})
          publish('web', '1')
          start({web: {restart: 'always'}})
          publish('web', '2', '/busybox sleep 40; exit 1')
          expect(await run('update', 11)).to.contain('web')
          expect(versionOf('web')).to.equal('1')
        })
      }
    })

    describe('tags', () => {
      it('a rollback starts the old image under its old tag, and says which line to edit', async () => {
        publish('web:1.32', '1.32')
        publish('web:1.33', '1.33')
        start({web: {image: docker.image('web:1.32')}})
        edit('1.32', '1.33')
        await run('update')
        const advice = `change the image to ${docker.image('web:1.32')} in line 4 of ${site.at('app/compose.yaml')}`
        expect(await run('rollback photos --yes')).to.contain(advice)
        expect([field('web', '.Config.Image'), docker.version('web:1.33')]).to.deep.equal([
          docker.image('web:1.32'),
          '1.33',
        ])

        expect(await warnings()).to.contain(advice)

        await run('update')
        expect([field('web', '.Config.Image'), await warnings()]).to.deep.equal([docker.image('web:1.33'), ''])
      })

      for (const undo of ['rollback photos --yes', 'restore photos --in-place --yes']) {
        it(`${undo.split(' ')[0]} leaves a tag that another project uses, and its kept name outlasts the rollback point`, async () => {
          configure({backup: true})
          publish('web', '1')
          start({web: {}})
          publish('web', '2')
          await run('update')
          start({other: {image: docker.image('web')}}, 'other')

          const [, kept = ''] = /change the image to (\S+)/.exec(await run(undo)) ?? []
          docker.compose(site.at('other'), 'up', '--detach')
          expect([versionOf('web'), versionOf('other'), field('web', '.Config.Image')]).to.deep.equal(['1', '2', kept])

          docker.compose(site.at('app'), 'down')
          expect(await warnings()).to.contain(kept)
          edit(docker.image('web'), kept)
          expect(await warnings()).not.to.contain(kept)
          docker.compose(site.at('app'), 'up', '--detach')
          site.days = 2
          expect(await run('update')).to.contain('kept by a rollback')
          expect(versionOf(kept)).to.equal('1')
        })
      }
    })
  })
}
