import {expect} from 'chai'
import {findNewerTags} from '../../../../../src/autopilot/updates/tags/lookup.js'
import {isAllowedAddress} from '../../../../../src/autopilot/updates/tags/registry-session.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'
import {FakeClock} from '../../../../helpers/time/fake-clock.js'
import {StandInRegistry, type Reply} from './stand-in.js'

const HOUR_MS = 3_600_000
const NEWER = {patch: '1.32.7', minor: '1.33.0'}

describe('tag lookups in a registry', () => {
  let registry: StandInRegistry
  let other: StandInRegistry
  let clock: FakeClock
  let autopilot: StubAutopilot
  const judge = (tag: string, options: Parameters<typeof findNewerTags>[2]) =>
    findNewerTags(autopilot, `${registry.host}/a/b:${tag}`, options)
  const find = (tag = '1.32.0', isFresh = false) => judge(tag, {isFresh}).map(({offered}) => offered)
  const numbered = (count: number) => Array.from({length: count}, (_, index) => `1.32.${index}`)

  beforeEach(async () => {
    registry = await new StandInRegistry().start()
    other = await new StandInRegistry().start()
    registry.tags = ['1.32.0', '1.32.7', '1.33.0', 'latest']
    clock = new FakeClock()
    autopilot = new StubAutopilot({database: await memoryDatabase(), timing: clock})
  })
  afterEach(() => Promise.all([registry.stop(), other.stop()]))

  it('reads all pages with one anonymous token, and sends no credentials', async () => {
    registry.pageSize = 2
    expect(expectOk(await find())).to.deep.equal(NEWER)
    expect(registry.requests).to.deep.equal([
      'HEAD /v2/a/b/manifests/latest',
      '/token?service=hub&scope=repository:a/b:pull',
      'HEAD /v2/a/b/manifests/latest Bearer first',
      '/v2/a/b/tags/list?n=1000 Bearer first',
      '/v2/a/b/tags/list?last=1.32.7 Bearer first',
    ])
  })

  it('continues after a full page without a Link header', async () => {
    Object.assign(registry, {tags: numbered(2000), sendsLinks: false})
    expect(expectOk(await find())).to.deep.equal({patch: '1.32.1999'})
  })

  it('renews a token that expires between two pages', async () => {
    registry.pageSize = 2
    registry.override = (url) => {
      if (url.searchParams.has('last')) registry.token = 'second'
      return url.pathname === '/token' ? {body: {access_token: registry.token}} : undefined
    }

    expect(expectOk(await find())).to.deep.equal(NEWER)
  })

  it('follows a redirect to another registry, which gets only its own token', async () => {
    Object.assign(other, {tags: registry.tags, token: 'other', pageSize: 2})
    registry.override = (url) =>
      url.pathname !== '/token' && registry.requests.length > 1
        ? {status: 307, headers: {Location: `http://${other.host}${url.pathname}`}}
        : undefined
    expect(expectOk(await find())).to.deep.equal(NEWER)
    expect(other.requests.join('\n')).to.contain('Bearer other').and.not.contain('first')
  })

  it('asks once a day for each repository, unless the user asks', async () => {
    expectOk(await find())
    registry.tags = ['1.32.8']
    clock.advance(23 * HOUR_MS)
    expect(expectOk(await find('1.32.7'))).to.deep.equal({minor: '1.33.0'})
    clock.advance(HOUR_MS)
    expect(expectOk(await find())).to.deep.equal({patch: '1.32.8'})
    registry.tags = ['1.32.9']
    expect(expectOk(await find('1.32.0', true))).to.deep.equal({patch: '1.32.9'})
  })

  it('the tags of commits do not count towards the limit', async () => {
    const commits = Array.from({length: 100_001}, (_, index) => `commit-a${index}`)
    Object.assign(registry, {tags: [...commits, '1.32.7'], pageSize: 50_000})
    expect(expectOk(await find())).to.deep.equal({patch: '1.32.7'})
  })

  it('offers nothing above latest, and follows it within the day', async () => {
    registry.tags = ['4.8.8.0', '4.9.0.30']
    registry.images = {latest: '2026-01-01', '4.8.8.0': '2026-01-01', '4.9.0.30': '2026-02-01'}
    expect(expectOk(await find('4.8.8.0'))).to.deep.equal({})

    registry.tags = [...registry.tags, '4.8.9.0']
    registry.images = {...registry.images, latest: '2026-03-01', '4.8.9.0': '2026-03-01'}
    expect(expectOk(await find('4.8.8.0'))).to.deep.equal({patch: '4.8.9.0'})
    expect(registry.requests.filter((line) => /^\/.*manifests/.test(line))).to.deep.equal([])
  })

  it('reads the manifests of offers only, and only once for each image', async () => {
    registry.tags = ['4.6.2', '5.0.0', '5.1.2', '14.3.9']
    registry.images = {'4.6.2': '2023-12-01', '5.0.0': '2024-09-01', '5.1.2': '2025-07-05', '14.3.9': '2021-11-29'}
    const options = {isFresh: true, updater: {builtAt: async () => Date.parse('2023-12-01')}}
    const expected = {offered: {major: '5.1.2'}, seen: [{tag: '14.3.9', level: 'major', reason: 'old build'}]}
    expect([expectOk(await judge('4.6.2', options)), expectOk(await judge('4.6.2', options))]).to.deep.equal([
      expected,
      expected,
    ])
    expect(registry.requests.join('\n').match(/(?<=^\/v2\/a\/b\/manifests\/)[\d.]+/gm)).to.deep.equal([
      '14.3.9',
      '5.1.2',
    ])

    registry.images = {...registry.images, '14.3.9': '2027-01-01'}
    expect(expectOk(await judge('4.6.2', options)).offered).to.deep.equal({major: '14.3.9'})
  })

  it('a short tag is not behind its own image', async () => {
    Object.assign(registry, {tags: ['11.4', '11.4.8'], images: {'11.4': '2026-01-01', '11.4.8': '2026-01-01'}})
    expect(expectOk(await judge('11.4', {}))).to.deep.equal({offered: {}, seen: []})
  })

  it('one 429 is asked again after its wait, unless that is long', async () => {
    const busyOnce = (seconds: number): void => {
      const replies = [{status: 429, headers: {'Retry-After': String(seconds)}}]
      registry.override = (url) => (url.pathname.endsWith('/list') ? replies.pop() : undefined)
    }

    const start = clock.now()
    busyOnce(7)
    expect([expectOk(await find()), clock.now() - start]).to.deep.equal([NEWER, 7000])
    busyOnce(3600)
    expect(expectErr(await find('1.32.0', true)).message).to.contain('rate limit')
  })

  it('a second 429 on a later page fails the whole list, and is not repeated that day', async () => {
    registry.pageSize = 2
    registry.override = (url) => (url.searchParams.has('last') ? {status: 429} : undefined)
    expect(expectErr(await find()).message).to.contain('rate limit')
    expect(expectErr(await find()).message).to.contain('rate limit')
    expect(registry.requests).to.have.length(6)
  })

  it('asks nothing for a tag without a version', async () => {
    expect([expectOk(await find('latest')), registry.requests]).to.deep.equal([{}, []])
  })

  it('a bad answer is a failure that quotes nothing of it', async () => {
    const page = (link: string): Reply => ({body: {tags: ['1.32.7']}, headers: {Link: `<${link}>; rel=next`}})
    const cases: readonly (readonly [Reply, string])[] = [
      [{status: 401, headers: {'WWW-Authenticate': 'Basic realm="quoted"'}}, 'private'],
      [{status: 403, body: 'quoted'}, 'private'],
      [{status: 404}, 'does not list'],
      [{status: 503, body: 'quoted'}, 'HTTP 503'],
      [{body: '<html>quoted'}, 'no tag list'],
      [{body: {errors: ['quoted']}}, 'no tag list'],
      [{body: ' '.repeat(17 * 2 ** 20)}, 'larger than 16 MiB'],
      [{body: {tags: numbered(100_001)}}, 'more than 100000 tags'],
      [page('?quoted'), 'loop'],
      [page(`http://${other.host}/quoted`), 'not on the registry'],
      [{status: 302, headers: {Location: '/quoted'}}, 'redirect'],
      [{status: 401, headers: {'WWW-Authenticate': `Bearer realm="http://me:quoted@${other.host}/token"`}}, 'insecure'],
    ]
    for (const [reply, expected] of cases) {
      registry.override = () => reply
      expect(expectErr(await find('1.32.0', true)).message)
        .to.contain(expected)
        .and.not.contain('quoted')
    }

    expect(other.requests).to.deep.equal([])
  })

  it('a stopped registry is unreachable', async () => {
    await registry.stop()
    expect(expectErr(await find())).to.include({kind: 'unreachable'})
  })

  it('allows HTTP and loopback addresses only for a registry on loopback', () => {
    const urls = [
      'https://hub.example/',
      'http://hub.example/',
      'https://localhost/',
      'http://127.0.0.1/',
      'ftp://localhost/',
    ]
    const allowed = (isOnLoopback: boolean) => urls.filter((url) => isAllowedAddress(new URL(url), isOnLoopback))
    expect(allowed(false)).to.deep.equal(['https://hub.example/'])
    expect(allowed(true)).to.deep.equal(['https://hub.example/', 'https://localhost/', 'http://127.0.0.1/'])
  })
})
