import {expect} from 'chai'
import {outermost} from '../../../../../../src/autopilot/core/programs/paths.js'
import {
  containerProblems,
  isSystemPath,
  keptImageMark,
  newImageMark,
  type ComposeService,
  type Container,
} from '../../../../../../src/autopilot/platforms/docker/compose/types.js'

describe('containers of a Compose project', () => {
  const service = (name: string, more: Partial<ComposeService> = {}): ComposeService => ({
    name,
    isJob: false,
    isOptional: false,
    binds: [],
    volumes: [],
    ...more,
  })
  const container = (name: string, more: Partial<Container> = {}): Container => ({
    id: name,
    name,
    service: name,
    image: 'sha256:1',
    imageName: name,
    status: 'running',
    exitCode: 0,
    restarts: false,
    startedAt: '',
    mounts: [],
    labels: {},
    ...more,
  })
  const ended = {status: 'exited', exitCode: 0}

  it('does not count a service that is scaled to zero as down', () => {
    const off = service('worker', {isOptional: true, isScaledToZero: true})
    expect(containerProblems([off], [])).to.deep.equal([])
    expect(containerProblems([off, service('web')], [])).to.have.length(1)
  })

  it('a project is healthy if its containers run, except for finished jobs', () => {
    const services = [service('web'), service('job', {isJob: true}), service('tool', {isOptional: true})]
    expect(containerProblems(services, [container('web', {health: 'healthy'}), container('job', ended)])).to.be.empty
    expect(containerProblems(services, [container('job', ended)])).to.deep.equal([
      {text: 'web has no container', state: 'failed'},
    ])
    expect(containerProblems(services, [])[0]!.text).to.contain('project is down')
  })

  it('a finished one-shot container does not make a project down, unless nothing else runs', () => {
    const setup = container('setup', {...ended, isFinishedJob: true})
    expect(containerProblems([service('web'), service('setup')], [container('web'), setup])).to.be.empty
    expect(containerProblems([service('setup')], [setup])).to.deep.equal([
      {text: 'the project is down: all of its containers have exited', state: 'failed'},
    ])
  })

  it('containers that Docker is still starting have a transient problem', () => {
    const states = [
      {status: 'running', health: 'starting'},
      {status: 'restarting', exitCode: 1},
      {...ended, restarts: true},
      ended,
      {status: 'exited', exitCode: 1},
      {status: 'running', health: 'unhealthy'},
      {status: 'paused'},
      {status: 'created'},
    ].map((state) => containerProblems([service('web')], [container('web', state)]).map((problem) => problem.state))
    expect(states.flat()).to.deep.equal([
      ...['starting', 'restarting', 'restarting'],
      ...['failed', 'failed', 'failed', 'failed', 'failed'],
    ])
  })

  it('the tags for kept images are valid and unique', () => {
    const run = '20260131-033000-aaaa'
    expect(keptImageMark('photos', 'machine-learning', run)).to.equal(`homelab-kept/photos/machine-learning:${run}`)
    const marks = ['App', 'app', 'a..b', 'a.b', 'a-', '_a', 'a___b'].map((name) => keptImageMark('x', name, run))
    expect(new Set(marks).size).to.equal(marks.length)
    marks.push(newImageMark('nginx'), newImageMark('Nas.lan:5000/apps/web:1.2'))
    expect(marks.at(-1)).to.equal('homelab-new/nas.lan__5000/apps/web:1.2')
    const component = '[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*'
    for (const mark of marks) expect(mark).to.match(new RegExp(`^${component}(?:/${component})*(?::[\\w.-]+)?$`))
  })

  it('system folders shared with the host do not count as project data', () => {
    const paths = [
      '/',
      '/var/run/docker.sock',
      '/etc/localtime',
      '/proc',
      '/sys/class',
      '/run',
      '/lib/modules',
      '/var/lib/docker/containers',
    ]
    expect(paths.filter((path) => !isSystemPath(path))).to.deep.equal([])
    expect(
      ['/srv', '/runs', '/run/media/ann/usb', '/etc/nginx', '/var/lib/docker/volumes/a/_data'].some(isSystemPath),
    ).to.equal(false)
    expect(outermost(['/srv/a/b', '/srv/a', '/srv/ab', '/srv/a'])).to.deep.equal(['/srv/a', '/srv/ab'])
  })
})
