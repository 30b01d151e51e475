import {EventEmitter, once} from 'node:events'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setImmediate} from 'node:timers/promises'
import {expect} from 'chai'
import {okAsync, ResultAsync} from 'neverthrow'
import {Programs} from '../../../../../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../../../../../src/autopilot/core/settings/settings.js'
import {readApplication, readProject} from '../../../../../../src/autopilot/platforms/docker/application.js'
import {applicationPaths, linkWarnings} from '../../../../../../src/autopilot/platforms/docker/compose/files.js'
import {withHooks} from '../../../../../../src/autopilot/platforms/files/hooks.js'
import {kindOf} from '../../../../../../src/autopilot/platforms/service-kinds.js'
import {capturerOf, fileService, RUN} from '../../../../../helpers/autopilot/file-capture.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

/** A service as `docker compose config` of release 2.26 prints it. */
const CONFIG = `name: paperless
services:
  web:
    image: paperless
    depends_on: {migrate: {condition: service_completed_successfully, required: true}}
    volumes:
      - {type: volume, source: data, target: /data, volume: {}}
      - {type: volume, target: /cache, volume: {}}
      - {type: bind, source: FOLDER/link, target: /media, bind: {create_host_path: true}}
      - {type: bind, source: FOLDER/project/inside, target: /inside}
      - {type: bind, source: /proc, target: /host/proc, read_only: true}
      - {type: tmpfs, target: /tmp}
      - {type: image, source: 'fonts:latest', target: /fonts}
  migrate: {image: paperless}
  built: {image: mine, build: {context: FOLDER/project}}
  tool: {profiles: [tools], image: tool, volumes: [{type: volume, source: unused, target: /x}, {type: bind, source: FOLDER/never, target: /y}]}
volumes:
  data: {name: paperless_data}
  unused: {name: paperless_unused}
`

const containerWith = (mounts: readonly object[], labels: object): object => ({
  Id: 'c1',
  Name: '/web',
  Image: 'sha256:1',
  State: {Status: 'running', ExitCode: 0, StartedAt: ''},
  Mounts: mounts.map((mount) => ({Destination: '/data', ...mount})),
  HostConfig: {RestartPolicy: {Name: ''}},
  Config: {Image: 'paperless', Labels: {'com.docker.compose.project': 'paperless', ...labels}},
})

describe('a Compose project', () => {
  let folder: string
  const at = (name: string): string => path.join(folder, name)

  /** Puts programs before the real ones. */
  function stubs(scripts: Readonly<Record<string, string>>): Programs {
    fs.mkdirSync(at('bin'), {recursive: true})
    for (const [name, script] of Object.entries(scripts)) {
      fs.writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    }

    return new Programs({...process.env, PATH: `${at('bin')}:/usr/bin:/bin`})
  }

  const docker = (volume: object = {}, mounts: readonly object[] = [], labels: object = {}): string => `case "$*" in
    ps*) echo c1 ;;
    "container inspect c1") echo '${JSON.stringify([containerWith(mounts, labels)])}' ;;
    "compose version") ;;
    compose*config) cat ${at('config')} ;;
    "volume ls --quiet --filter"*) ;;
    "volume inspect 4f1c") echo '${JSON.stringify([{Name: '4f1c', Mountpoint: at('anonymous')}])}' ;;
    "volume ls --quiet") echo paperless_data; echo 4f1c ;;
    "volume inspect paperless_data 4f1c") echo '${JSON.stringify(['paperless_data', '4f1c'].map((name) => ({Name: name, Mountpoint: at(name === '4f1c' ? 'anonymous' : 'volume'), Options: null})))}' ;;
    "volume inspect paperless_data") echo '${JSON.stringify([{Name: 'paperless_data', Mountpoint: at('volume'), Options: null, ...volume}])}' ;;
    *) echo "unexpected: $*" >&2; exit 1 ;;
  esac`

  beforeEach(() => {
    folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-compose-')))
    for (const name of ['project/inside', 'volume', 'media', 'device', 'anonymous']) {
      fs.mkdirSync(at(name), {recursive: true})
    }

    fs.symlinkSync('media', at('link'))
    fs.writeFileSync(at('config'), CONFIG.replaceAll('FOLDER', folder))
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true, maxRetries: 10}))

  const paths = async (programs: Programs, exclude: readonly string[] = []) =>
    (await readApplication({compose: at('project')}, programs)).asyncAndThen((application) =>
      applicationPaths(application, {exclude}, programs),
    )

  it('knows which images are pulled, and which containers only run once', async () => {
    const {services} = expectOk(await readProject({path: at('project')}, stubs({docker: docker()})))
    expect(services.map(({image, isJob, isOptional, name}) => [name, image, isJob, isOptional])).to.deep.equal([
      ['web', 'paperless', false, false],
      ['migrate', 'paperless', true, false],
      ['built', undefined, false, false],
      ['tool', 'tool', false, true],
    ])
  })

  it('a project consists of its folder, volumes and mounts, with symbolic links resolved', async () => {
    const programs = stubs({docker: docker()})
    expect(expectOk(await paths(programs))).to.deep.equal([at('project'), at('media'), at('volume')])
    expect(expectOk(await paths(programs, [at('link'), '*.tmp']))).to.deep.equal([at('project'), at('volume')])
    fs.rmdirSync(at('media'))
    expect(expectErr(await paths(programs)).message).to.equal(`${at('link')} not found`)
  })

  it('only an absolute pattern excludes a whole mount, which may then be missing', async () => {
    const programs = stubs({docker: docker()})
    const names = [path.basename(folder), 'link', 'volume']
    expect(expectOk(await paths(programs, names))).to.deep.equal([at('project'), at('media'), at('volume')])
    fs.rmdirSync(at('media'))
    expect(expectOk(await paths(programs, [at('li*'), at('vol?me')]))).to.deep.equal([at('project')])
  })

  it('a project includes the anonymous volumes of its containers', async () => {
    const mounts = [{Type: 'volume', Name: '4f1c', Destination: '/var/lib/postgresql'}]
    expect(expectOk(await paths(stubs({docker: docker({}, mounts)})))).to.include(at('anonymous'))
  })

  it("a container's link adds no path, but the env files out of its reach are included", async () => {
    fs.writeFileSync(at('project/compose.yaml'), 'services: {web: {env_file: ../web.env}}')
    for (const name of ['web.env', 'planted']) fs.writeFileSync(at(name), 'A=1')

    fs.symlinkSync('inside/env', at('project/.env'))
    fs.symlinkSync(at('planted'), at('project/inside/env'))
    const programs = stubs({docker: docker({}, [{Type: 'bind', Source: at('project/inside'), RW: true}])})

    expect(expectOk(await paths(programs))).to.deep.equal([at('project'), at('web.env')])
    const application = expectOk(await readApplication({compose: at('project')}, programs))
    expect((await linkWarnings(application, programs)).join()).to.contain(`${at('project/.env')} is not backed up`)
  })

  describe('that its own container can change', () => {
    const labels = (): object => ({
      'com.docker.compose.oneoff': 'False',
      'com.docker.compose.service': 'web',
      'com.docker.compose.project.working_dir': at('project'),
    })
    const complain = 'case "$*" in compose*config) echo invalid hostPort: hunter2 >&2; exit 1 ;; esac'
    beforeEach(() => fs.writeFileSync(at('project/compose.yaml'), ''))

    for (const type of ['bind', 'volume']) {
      it(`is not given to Compose if a ${type} mount has its folder`, async () => {
        const volume = {Options: {type: 'none', o: 'bind', device: at('project')}}
        const mount = {Type: type, Name: 'paperless_data', Source: at(type === 'bind' ? 'project' : 'volume')}
        const programs = stubs({docker: `${complain}\n${docker(volume, [mount], labels())}`})

        const application = expectOk(await readApplication({compose: at('project')}, programs))

        expect(application.project).to.equal(undefined)
        expect(JSON.stringify(application)).not.to.contain('hunter2')
        expect(expectOk(await paths(programs))).to.deep.equal([at('project')])
        expect(expectErr(await readProject({path: at('project')}, programs)).kind).to.equal('refused')
      })
    }

    const withInside = (script = ''): Programs =>
      stubs({docker: `${script}\n${docker({}, [{Type: 'bind', Source: at('project/inside'), RW: true}], labels())}`})

    for (const [title, text] of [
      ['secret', 'services: {}, secrets: {a: {file: INSIDE/a}}'],
      ['config', 'services: {}, configs: {a: {file: INSIDE/a}}'],
      ['build context', 'services: {web: {build: {context: INSIDE/a}}}'],
      ['Dockerfile', 'services: {web: {build: {context: INSIDE/.., dockerfile: inside/a}}}'],
      ['additional build context', 'services: {web: {build: {context: /src, additional_contexts: {a: INSIDE}}}}'],
    ] as const) {
      it(`is refused if a writable mount has its ${title}`, async () => {
        fs.writeFileSync(at('config'), `{${text.replace('INSIDE', at('project/inside'))}}`)

        const {message} = expectErr(await readProject({path: at('project')}, withInside()))

        expect(message).to.contain(`because it can write to ${at('project/inside')}`)
      })
    }

    it('is trusted with a build context around a writable mount, and backs up no other context', async () => {
      const build = {context: at('project'), additional_contexts: {a: at('media'), b: 'docker-image://a'}}
      fs.writeFileSync(at('config'), JSON.stringify({services: {web: {build}}}))

      expectOk(await readProject({path: at('project')}, withInside()))
      expect(expectOk(await paths(withInside()))).to.deep.equal([at('project')])
    })

    it('has its file names expanded only if they need it, and again only after .env has changed', async () => {
      const names = `echo >> ${at('calls')}; echo '{services: {names: {environment: {name0: /web.env}}}}'; exit`
      withInside(`case "$*" in *--file=-*) ${names} ;; esac`)
      const memory = {folder: at('state'), results: new Map()}
      const programs = new Programs({PATH: `${at('bin')}:/usr/bin:/bin`}, {memory})
      fs.writeFileSync(at('calls'), '')
      const callsAfter = async (name: string, text: string): Promise<number> => {
        fs.writeFileSync(at(`project/${name}`), text)
        expectOk(await readProject({path: at('project')}, programs))
        return fs.statSync(at('calls')).size
      }

      expect(await callsAfter('compose.yaml', 'services: {web: {image: $A, env_file: web.env}}')).to.equal(0)
      expect(await callsAfter('compose.yaml', 'services: {web: {env_file: $A/web.env}}')).to.equal(1)
      expect(await callsAfter('other', '')).to.equal(1)
      expect(await callsAfter('.env', 'A=b')).to.equal(2)
    })

    it('does not have its file names expanded with an env file in a writable mount', async () => {
      fs.writeFileSync(at('project/compose.yaml'), 'services: {web: {env_file: $A/web.env}}')
      fs.symlinkSync('inside/env', at('project/.env'))
      const programs = withInside(`[ "$1" != compose ] || touch ${at('called')}`)

      const warnings = await kindOf(project({})).layout!.warnings!(project({}), programs)

      expect(warnings.join()).to.contain('cannot resolve $A/web.env')
      expect(fs.existsSync(at('called'))).to.equal(false)
    })

    it('is trusted without containers, unless a link is left in a mount', async () => {
      const programs = stubs({docker: `[ "$1" != ps ] || exit 0\n${docker()}`})
      fs.writeFileSync(at('config'), `{name: app, services: {web: {volumes: ['${at('project')}:/app']}}}`)
      expectOk(await readProject({path: at('project')}, programs))

      fs.symlinkSync(at('other.env'), at('project/.env'))
      expect(expectErr(await readProject({path: at('project')}, programs)).kind).to.equal('refused')
      expect((await kindOf(project({})).layout!.warnings!(project({}), programs)).join()).to.contain('no bind mounts')
    })
  })

  it('a project includes its secret files, wherever they are', async () => {
    fs.writeFileSync(at('password'), 'secret')
    const secrets = `secrets: {db: {name: a, file: '${at('password')}'}, own: {file: '${at('project/gone')}'}, x: {external: true}}`
    fs.appendFileSync(at('config'), secrets)
    expect(expectOk(await paths(stubs({docker: docker()})))).to.include(at('password'))
  })

  it('a project includes all its Compose files, and folders that only its containers mention', async () => {
    const texts = {
      'git/compose.yml': 'include: [../more/a.yml]\nservices: {web: {env_file: [{path: ../web.env, required: false}]}}',
      'more/a.yml': 'services: {db: {extends: {file: base.yaml}, env_file: ../db.env}, x: {env_file: "${HOME}/x"}}',
      'more/base.yaml': 'services: &all {db: {env_file: gone.env}}',
      'prod.yml': '',
      'web.env': '',
      'db.env': '',
    }
    for (const name of ['git', 'more', 'old']) fs.mkdirSync(at(name))

    for (const [name, text] of Object.entries(texts)) fs.writeFileSync(at(name), text)

    fs.symlinkSync('../git/compose.yml', at('project/compose.yml'))
    const mounts = [{Type: 'bind', Source: at('old'), RW: false}]
    const labels = {
      'com.docker.compose.oneoff': 'False',
      'com.docker.compose.service': 'migrate',
      'com.docker.compose.project.working_dir': at('project'),
      'com.docker.compose.project.config_files': `${at('project/compose.yml')},${at('prod.yml')}`,
    }
    const found = expectOk(await paths(stubs({docker: docker({}, mounts, labels)})))
    expect(found).to.include.members([...Object.keys(texts), 'old'].map((name) => at(name)))
    expect(found).to.have.length(10)
    fs.rmdirSync(at('old'))
    const withoutMount = await paths(stubs({docker: docker({}, mounts, labels)}))
    expect(expectErr(withoutMount).message).to.equal(`${at('old')} not found`)
  })

  it('a project includes volumes that Docker mounts only while they are in use', async () => {
    const bind = docker({Options: {type: 'none', o: 'bind', device: at('device')}})
    expect(expectOk(await paths(stubs({docker: bind})))).to.include(at('device'))
    const nfs = docker({Options: {type: 'nfs', o: 'addr=nas', device: ':/photos'}})
    expect(expectErr(await paths(stubs({docker: nfs}))).message).to.contain('paperless_data is not mounted')
  })

  it('a project is read with docker-compose 1, which does not print its name', async () => {
    fs.writeFileSync(at('project/.env'), 'A=b\nCOMPOSE_PROJECT_NAME=My App\n')
    fs.writeFileSync(
      at('config'),
      `services:
  web: {image: paperless, volumes: ['data:/data:rw', /cache, '${at('media')}:/media:ro', 'there:/x:rw']}
volumes: {data: {}, there: {external: true, name: photos}}`,
    )
    const programs = stubs({docker: '[ "$1" != compose ]', 'docker-compose': `cat ${at('config')}`})
    const {name, services} = expectOk(await readProject({path: at('project')}, programs))
    expect(name).to.equal('myapp')
    expect(services[0]).to.deep.include({binds: [at('media')], volumes: ['myapp_data', 'photos']})
  })

  it('keeps the values that Compose cannot parse out of the error', async () => {
    const complaints = [
      'failed to read .env: line 2: unterminated quoted value "hunter2',
      'failed to read .env: Invalid template: "hunter2${"',
      'failed to read .env: line 1: unexpected character "!" in variable name "hunter2!"',
      'invalid interpolation format for services.web.environment.KEY.\nYou may need to escape any $ with another $.\nhunter2${',
      'Invalid interpolation format for "environment" option in service "web": "hunter2${"',
      'level=warning msg="The \\"hunter2\\" variable is not set. Defaulting to a blank string."',
    ]
    const programs = stubs({docker: `case "$*" in compose*config) cat ${at('complaint')} >&2; exit 1 ;; esac`})
    for (const complaint of complaints) {
      fs.writeFileSync(at('complaint'), complaint)
      const failed = expectErr(await readProject({path: at('project')}, programs))
      expect(failed.message).to.contain(complaint.slice(0, 15))
      expect(JSON.stringify(failed)).not.to.contain('hunter2')
    }
  })

  it('warns in each backup if only the containers describe the project', async () => {
    const labels = {
      'com.docker.compose.oneoff': 'False',
      'com.docker.compose.service': 'web',
      'com.docker.compose.project.working_dir': at('project'),
    }
    const warnings = () => kindOf(project({})).layout!.warnings!(project({}), stubs({docker: docker({}, [], labels)}))
    expect((await warnings()).join('')).to.contain('compose.yaml not found')
    fs.writeFileSync(at('project/compose.yaml'), '')
    expect(await warnings()).to.deep.equal([])
  })

  it('a Compose backup fails without Docker and Compose', async () => {
    const without = new Programs({PATH: at('bin')})
    stubs({sh: 'exec /bin/sh "$@"'})
    expect(expectErr(await paths(without)).message).to.equal('Docker is not installed on this machine')
    stubs({docker: '[ "$1" = ps ]'})
    expect(expectErr(await paths(without)).message).to.equal('Compose is not installed on this machine')
    fs.rmdirSync(at('project/inside'))
    fs.rmdirSync(at('project'))
    expect(expectErr(await paths(without)).message).to.equal(`${at('project')} not found on this machine`)
  })

  const project = (hooks: Partial<ServiceSettings>): ServiceSettings =>
    fileService([], {name: 'paperless', type: 'docker', compose: at('project'), ...hooks})

  it('a project is captured as a file tree, with hooks that run in its folder', async () => {
    const service = project({pre: `pwd > ${at('log')}`, post: 'echo cannot start >&2; false'})
    const capturer = capturerOf(service, {programs: stubs({docker: docker()})})
    const captured = await capturer.capture({run: RUN, earlier: []}, ({tree}) =>
      okAsync({paths: tree?.paths, log: fs.readFileSync(at('log'), 'utf8')}),
    )
    const {cleanupFailure, value} = expectOk(captured)
    expect(value).to.deep.equal({paths: [at('project'), at('media'), at('volume')], log: `${at('project')}\n`})
    expect(cleanupFailure?.message).to.equal('post: sh failed with exit code 1: cannot start')
  })

  it('the post hook restarts a project if the backup is interrupted', async () => {
    const interrupted = new AbortController()
    const read = new EventEmitter()
    const programs = new Programs(process.env, {signal: interrupted.signal})
    const service = project({pre: 'touch stopped', post: 'sleep 0.05; rm stopped; touch started'})
    const done = withHooks(service, kindOf(service).layout!, programs, () => {
      expect(fs.readdirSync(at('project'))).to.include('stopped')
      interrupted.abort()
      return new ResultAsync(programs.run({command: 'true', args: []}).finally(() => read.emit('end')))
    })
    await once(read, 'end')
    await setImmediate()
    // Every command waits for this before it exits.
    await programs.finished()
    expect(fs.readdirSync(at('project'))).to.have.members(['inside', 'started'])
    expect((await done).isErr()).to.equal(true)
  })
})
