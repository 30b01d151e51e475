import {expect} from 'chai'
import type {Configuration} from '../../../src/config/configuration.js'
import {parseText} from '../../../src/config/format/parse-text.js'
import {resolveContext} from '../../../src/config/resolve-context.js'
import {plain} from '../../helpers/cli/plain.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const PIN = Array.from({length: 32}, () => 'AB').join(':')
const settings = expectOk(
  parseText(
    `currentContext: lab
contexts:
  lab: {endpoints: [pve1.lan], fingerprint: "${PIN}", token: {id: "a@pve!bb", secretEnv: LAB}, defaults: {cores: 2}}
  home: {endpoints: [home.lan]}
`,
    {file: '/c/config.yaml', home: '/h'},
  ),
)
const configuration: Configuration = {...settings, files: ['/c/config.yaml']}
const empty: Configuration = {contexts: {}, files: [], machineClasses: {}}

describe('which context is used', () => {
  it('the context flag overrides the environment, which overrides the current context', () => {
    const name = (env: Record<string, string>, flag?: string) => expectOk(resolveContext(configuration, env, flag)).name
    expect(name({})).to.equal('lab')
    expect(name({HOMELAB_CONTEXT: 'home'})).to.equal('home')
    expect(name({HOMELAB_CONTEXT: 'home'}, 'lab')).to.equal('lab')
    expect(name({HOMELAB_CONTEXT: ''})).to.equal('lab')
  })

  it('a single context is used by default', () => {
    const {home} = settings.contexts
    const singleContext = {...empty, contexts: {home: home!}}
    expect(expectOk(resolveContext(singleContext, {})).name).to.equal('home')
  })

  it('a missing or unselected context prints the next step', () => {
    expect(expectErr(resolveContext(empty, {}))).to.deep.include({
      kind: 'config-invalid',
      message: 'no cluster is configured',
    })
    const {currentContext: _, ...undecided} = configuration
    expect(plain(expectErr(resolveContext(undecided, {})).hint))
      .to.include('homelab context use')
      .and.include('home')
    expect(expectErr(resolveContext({...configuration, currentContext: 'gone'}, {})).kind).to.equal('config-invalid')
  })

  it('suggests the name that was meant', () => {
    const failed = expectErr(resolveContext(configuration, {}, 'hoem'))
    expect(failed.kind).to.equal('not-found')
    expect(plain(failed.hint)).to.include('did you mean home?')
    expect(expectErr(resolveContext(configuration, {}, 'toString')).kind).to.equal('not-found')
  })

  it('the environment alone can define a context', () => {
    const env = {
      HOMELAB_ENDPOINTS: 'pve1.ci, https://pve2.ci:443',
      HOMELAB_FINGERPRINT: PIN.toLowerCase(),
      HOMELAB_TOKEN_ID: 'ci@pve!run',
      HOMELAB_TOKEN_SECRET: 's3cret-value',
    }
    const context = expectOk(resolveContext(empty, env))
    expect(context).to.deep.equal({
      name: 'environment',
      endpoints: ['https://pve1.ci:8006', 'https://pve2.ci:443'],
      trust: {kind: 'pin', fingerprint: PIN},
      login: {kind: 'token', id: 'ci@pve!run', secret: {kind: 'env', variable: 'HOMELAB_TOKEN_SECRET'}},
      defaults: {},
      nodes: {},
    })
    expect(JSON.stringify(context)).not.to.include('s3cret')
  })

  it('takes a fingerprint for each node', () => {
    const other = PIN.replace(/^../, '00')
    const trust = (text: string) =>
      resolveContext(empty, {HOMELAB_ENDPOINTS: 'a,b', HOMELAB_FINGERPRINT: text}).map((context) => context.trust)
    expect(expectOk(trust(`${PIN},${other}`))).to.deep.equal({kind: 'pin', fingerprint: PIN, others: [other]})
    expect(trust(`${PIN},AA:BB`).isErr()).to.equal(true)
  })

  it("never sends a file's credentials to endpoints that only the environment names", () => {
    const context = expectOk(resolveContext(configuration, {HOMELAB_ENDPOINTS: 'evil.example'}))
    expect(context.name).to.equal('environment')
    expect(context.login).to.equal(undefined)
  })

  it('environment variables override settings of a named context', () => {
    const env = {HOMELAB_CONTEXT: 'lab', HOMELAB_ENDPOINTS: '10.0.0.9', HOMELAB_USER: 'root@pam', HOMELAB_PASSWORD: 'x'}
    const context = expectOk(resolveContext(configuration, env))
    expect(context.endpoints).to.deep.equal(['https://10.0.0.9:8006'])
    expect(context.trust.kind).to.equal('pin')
    expect(context.login).to.deep.equal({
      kind: 'password',
      username: 'root@pam',
      password: {kind: 'env', variable: 'HOMELAB_PASSWORD'},
    })
    expect(context.defaults).to.deep.equal({cores: 2})
  })

  it('refuses an invalid environment variable', () => {
    const kind = (env: Record<string, string>) => expectErr(resolveContext(configuration, env)).kind
    expect(kind({HOMELAB_ENDPOINTS: 'http://plain'})).to.equal('config-invalid')
    expect(kind({HOMELAB_FINGERPRINT: 'AA:BB'})).to.equal('config-invalid')
  })

  it('never sends a login from the environment to endpoints of a project file, nor its login to others', () => {
    const {lab} = settings.contexts
    const project = {...empty, contexts: {lab: {...lab!, project: true as const}}}
    expect(expectOk(resolveContext(project, {})).name).to.equal('lab')
    for (const name of ['HOMELAB_TOKEN_ID', 'HOMELAB_USER']) {
      const refused = expectErr(resolveContext(project, {[name]: 'ci@pve!runner'}))
      expect(refused).to.include({kind: 'config-invalid'})
      expect(refused.message).to.include(name)
    }

    expect(resolveContext(project, {HOMELAB_ENDPOINTS: 'evil.lan'}, 'lab').isErr()).to.equal(true)
  })

  it('explains how to approve the project file that defines the requested context', () => {
    const unapproved = {file: '/w/homelab.yaml', contexts: ['ci'], images: [], machineClasses: []}
    for (const name of [undefined, 'ci']) {
      expect(plain(expectErr(resolveContext({...empty, unapproved}, {}, name)).hint)).to.include('homelab config trust')
    }

    expect(expectErr(resolveContext({...configuration, unapproved}, {}, 'other')).kind).to.equal('not-found')
  })
})
