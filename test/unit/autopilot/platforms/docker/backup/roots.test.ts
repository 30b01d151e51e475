import {expect} from 'chai'
import {checkIdentity} from '../../../../../../src/autopilot/platforms/docker/backup/conflicts.js'
import {
  parseRecord,
  sortedJson,
  type ApplicationRecord,
} from '../../../../../../src/autopilot/platforms/docker/backup/record.js'
import {
  candidatePaths,
  chooseRoots,
  writtenByOthers,
  type HostState,
  type Neighbor,
  type RestoreLocation,
} from '../../../../../../src/autopilot/platforms/docker/backup/roots.js'
import {storage} from '../../../../../../src/autopilot/platforms/unraid/storage.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

const FOLDER = '/srv/app'

/** @param paths paths on the host, with `:ro` if they are read-only */
function recordWith(...paths: readonly string[]): ApplicationRecord {
  const mounts = paths.map((path) => ({
    source: path.replace(':ro', ''),
    destination: '/data',
    isReadOnly: path.endsWith(':ro'),
  }))
  return {
    version: 1,
    compose: {name: 'app', folder: FOLDER, files: [], envFiles: [], profiles: []},
    containers: [],
    services: [{name: 'web', config: {}, isJob: false, mounts, tmpfs: [], files: []}],
    volumes: [],
    networks: [],
    links: [],
  }
}

/** Chooses the roots of a backup that contains the project folder and the first mount. */
function choose(mounts: readonly string[], target: Partial<RestoreLocation> = {}, state: Partial<HostState> = {}) {
  const record = recordWith(...mounts)
  const stored = [FOLDER, mounts[0]!.replace(':ro', '')]
  const targets = candidatePaths(record, {storedPaths: stored}).map((path): [string, RestoreLocation] => [
    path,
    {path, content: 'files', hasPermit: false, ...(path === stored[1] && target)},
  ])
  const host = {targets: new Map(targets), neighbors: [], trusted: [], exclude: [], ...state}
  return chooseRoots('app', record, stored, host).match(
    ({roots, ...rest}) => ({replaced: [...roots.values()].slice(1), ...rest}),
    ({message}) => message,
  )
}

function neighbor(path: string, {isReadOnly = false, isRunning = true} = {}): {neighbors: Neighbor[]} {
  return {neighbors: [{name: 'other', isRunning, paths: [{path, isReadOnly}]}]}
}

describe('the paths that a rollback keeps', () => {
  const VOLUME = '/var/lib/docker/volumes/films/_data'
  const roots = [FOLDER, '/data/media', VOLUME, '/mnt/cache/films']
  const cases: [string, Partial<HostState>, string?][] = [
    ['the same folder', neighbor('/data/media'), '/data/media'],
    ['the same folder while it is stopped', neighbor('/data/media', {isRunning: false}), '/data/media'],
    ['a subfolder', neighbor('/data/media/new'), '/data/media/new'],
    ['a parent folder', neighbor('/data'), '/data/media'],
    ['a folder in the project', neighbor('/srv/app/library'), '/srv/app/library'],
    ['the same volume', neighbor(VOLUME), VOLUME],
    ['the same Unraid share', {...neighbor('/mnt/user/films/new'), storage}, '/mnt/cache/films/new'],
    ['the folder read-only', neighbor('/data/media', {isReadOnly: true})],
    ['an excluded folder', {...neighbor('/srv/app/cache'), exclude: ['/srv/app/cache']}],
    ['a folder that a wildcard excludes', {...neighbor('/srv/app/cache'), exclude: ['/srv/*/cache']}],
    ['all projects', neighbor('/srv')],
    ['all volumes', neighbor('/var/lib/docker/volumes')],
    ['all Unraid shares', {...neighbor('/mnt/user'), storage}],
  ]
  for (const [mounted, state, path] of cases) {
    it(`a rollback keeps ${path ?? 'nothing'} if another container mounts ${mounted}`, () => {
      const shared = writtenByOthers(roots, FOLDER, {neighbors: [], exclude: [], ...state})
      expect(shared).to.deep.equal(path === undefined ? [] : [{path, writers: ['other']}])
    })
  }
})

describe('the paths that a restore of a Docker service replaces', () => {
  it('a read-only folder with files is kept, except for a writable mount inside it', () => {
    expect(choose(['/media:ro'])).to.deep.include({replaced: [], kept: ['/media']})
    expect(choose(['/media:ro', '/media/app'])).to.deep.include({replaced: ['/media/app'], kept: ['/media']})
  })

  it('a missing read-only folder is restored, and again after an interruption', () => {
    expect(choose(['/media:ro'], {content: 'nothing'})).to.deep.include({replaced: ['/media'], permits: ['/media']})
    expect(choose(['/media:ro'], {hasPermit: true})).to.deep.include({replaced: ['/media']})
  })

  it('a read-only file is restored unless it belongs to the host or to another application', () => {
    const file = {content: 'file'} as const
    expect(choose(['/srv/Caddyfile:ro'], file)).to.deep.include({replaced: ['/srv/Caddyfile']})
    expect(choose(['/etc/passwd:ro'], file, {trusted: ['/etc/passwd']})).to.deep.include({replaced: []})
    expect(choose(['/srv/.env:ro'], file, neighbor('/srv/.env', {isReadOnly: true}))).to.deep.include({replaced: []})
  })

  for (const path of [
    '/etc',
    '/etc/cron.d/job',
    '/usr/local/bin',
    '/root',
    '/home/ann/.ssh',
    '/var/lib/docker/image',
  ]) {
    it(`a backup alone cannot direct a restore to ${path}`, () => {
      expect(choose([path])).to.contain(`would write to ${path}, a system path`)
      expect(choose(['/mnt/link'], {path})).to.contain('a system path')
    })
  }

  it('a system path is restored if the application uses it now, or the user has allowed it', () => {
    expect(choose(['/etc/pihole'], {}, {trusted: ['/etc/pihole']})).to.deep.include({replaced: ['/etc/pihole']})
    expect(choose(['/etc/pihole'], {hasPermit: true})).to.deep.include({replaced: ['/etc/pihole']})
    expect(choose(['/etc.homelab-restore'])).to.contain('would replace')
  })

  it('a path that another running container writes to is refused unless it is excluded', () => {
    for (const path of ['/data', '/data/app', '/data/app/inbox']) {
      expect(choose(['/data/app'], {}, neighbor(path))).to.contain('other running containers write to it (other)')
    }

    expect(choose(['/data'], {}, {...neighbor('/data'), exclude: ['/data']})).to.deep.include({kept: ['/data']})
  })

  it('a mount is kept if an absolute pattern matches it, but not if a name does', () => {
    const mount = '/mnt/cache/films [4k]'
    for (const pattern of ['/mnt/cache/films*', '/mnt/c?che', mount]) {
      expect(choose([mount], {}, {...neighbor(mount), exclude: [pattern]}), pattern).to.deep.include({kept: [mount]})
    }

    for (const pattern of ['cache', '*', '/mnt/cache/*.tmp']) {
      expect(choose([mount], {}, {exclude: [pattern]}), pattern).to.deep.include({replaced: [mount]})
    }
  })

  it('readers and stopped containers cause a warning, and a manager of all projects causes none', () => {
    const warnings = ['the restore replaces /data, which is also used by other']
    expect(choose(['/data'], {}, neighbor('/data', {isReadOnly: true}))).to.deep.include({warnings})
    expect(choose(['/data'], {}, neighbor('/data', {isRunning: false}))).to.deep.include({warnings})
    expect(choose(['/data'], {}, neighbor('/srv'))).to.deep.include({warnings: []})
  })

  it('a volume on a network share is refused, or kept if it is read-only', () => {
    const share = {detachedVolume: 'nas', content: 'nothing'} as const
    expect(choose(['/docker/nas'], share)).to.contain('cannot restore the volume nas')
    expect(choose(['/docker/nas:ro'], share)).to.deep.include({kept: ['/docker/nas']})
  })
})

describe('application.json', () => {
  const record = recordWith('/data')
  const problemOf = (changes: object): string => expectErr(parseRecord(sortedJson({...record, ...changes}))).message

  it('the bytes of a record do not depend on the order of its keys', () => {
    expect(sortedJson({a: 1, b: {c: 2, d: 3}})).to.equal(sortedJson({b: {d: 3, c: 2}, a: 1}))
    expect(expectOk(parseRecord(sortedJson(record)))).to.deep.equal(record)
  })

  it('a record with a path traversal or a name that looks like an option is refused', () => {
    const volume = {name: 'data', path: '/data', driver: 'local', options: {}, labels: {}}
    expect(problemOf({volumes: [{...volume, path: '/data/../etc'}]})).to.contain('invalid volumes.0.path')
    expect(problemOf({volumes: [{...volume, name: '--help'}]})).to.contain('invalid volumes.0.name')
  })

  it('a record of another project than the configured one is refused', () => {
    const service = {name: 'app', type: 'docker', backup: true, paths: [], exclude: []}
    expect(checkIdentity({...service, compose: `${FOLDER}/compose.yaml`}, record).isOk()).to.equal(true)
    expect(expectErr(checkIdentity({...service, compose: '/opt/app'}, record)).hint).to.contain(FOLDER)
  })
})
