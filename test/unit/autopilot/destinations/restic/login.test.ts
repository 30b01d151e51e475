import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {sourceVariables} from '../../../../../src/autopilot/destinations/restic/copy.js'
import {repositoryLogin, variablesFromShell} from '../../../../../src/autopilot/destinations/restic/login.js'
import {Secret} from '../../../../../src/domain/text/secret.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {expectOk} from '../../../../helpers/result.js'

const SHELL = {
  AWS_SECRET_ACCESS_KEY: 'a',
  AZURE_ACCOUNT_KEY: 'b',
  B2_ACCOUNT_KEY: 'c',
  RCLONE_B2_KEY: 'd',
  RCLONE_CONFIG_ENV_TYPE: 'sftp',
  RESTIC_FROM_PASSWORD: 'e',
  RESTIC_PASSWORD_COMMAND: 'f',
  RESTIC_REST_PASSWORD: 'g',
}

const REMOTES = `[keys]
type = s3
[aws]
type = s3
env_auth = true
[b2]
type = b2
[safe]
type = crypt
remote = both:lab
[both]
type = combine
upstreams = "my dir=aws:a b" other=env: loop=safe:
`

describe('the variables of storages', () => {
  let folder: ConfigFolder
  beforeEach(() => (folder = new ConfigFolder()))
  afterEach(() => folder.remove())

  it('each destination gets only the variables of its own kind of storage', async () => {
    const expected = {
      '/mnt/backups': [],
      'sftp:friend:/lab': [],
      'rest:https://friend/': ['RESTIC_REST_PASSWORD'],
      's3:https://s3.example.org/lab': ['AWS_SECRET_ACCESS_KEY'],
      'b2:lab': ['B2_ACCOUNT_KEY'],
      'rclone:keys:lab': ['RCLONE_CONFIG'],
      'rclone:keys,env_auth:lab': ['RCLONE_CONFIG', 'AWS_SECRET_ACCESS_KEY'],
      'rclone::azureblob,env_auth=true:lab': ['RCLONE_CONFIG', 'AZURE_ACCOUNT_KEY'],
      'rclone:b2:lab': ['RCLONE_CONFIG', 'RCLONE_B2_KEY'],
      'rclone:safe:': ['RCLONE_CONFIG', 'AWS_SECRET_ACCESS_KEY', 'RCLONE_CONFIG_ENV_TYPE'],
      'rclone:encrypted:': ['RCLONE_CONFIG', 'RCLONE_B2_KEY', 'RCLONE_CONFIG_ENV_TYPE'],
    }
    const shell = {...SHELL, RESTIC_CACERT: '/ca.pem', RCLONE_CONFIG: folder.write('rclone.conf', REMOTES)}
    for (const [repository, names] of Object.entries(expected)) {
      const variables = await variablesFromShell(repository, shell, new Programs({}))
      expect(variables, repository).to.have.keys('RESTIC_CACERT', ...names)
    }
  })

  it('an rclone remote does not get the login of a remote whose name begins with its own', async () => {
    const own = {RCLONE_CONFIG: folder.write('rclone.conf', ''), RCLONE_CONFIG_B2_TYPE: 'b2', RCLONE_CONFIG_B2_KEY: 'a'}
    const shell = {...own, RCLONE_CONFIG_B2_WORK_TYPE: 'b2', RCLONE_CONFIG_B2_WORK_KEY: 'b'}
    expect(await variablesFromShell('rclone:b2:lab', shell, new Programs({}))).to.deep.equal(own)
  })

  it('an environment file that several destinations share gives each only its own login', async () => {
    const backup = {
      ...DEFAULTS.backup,
      backend: 'restic' as const,
      repository: 'b2:lab',
      repositoryPassword: () => okAsync(new Secret('horse')),
      variables: () => ok({...SHELL, SSL_CERT_FILE: '/ca.pem'}),
    }
    const login = await repositoryLogin(new StubAutopilot({settings: DEFAULTS}), {name: 'cloud', prune: true, backup})
    expect(expectOk(login)).to.have.keys('B2_ACCOUNT_KEY', 'RESTIC_PASSWORD', 'RESTIC_REPOSITORY', 'SSL_CERT_FILE')
  })

  it('restic copy never sends the login of one repository to the server of the other', () => {
    const own = {RESTIC_REPOSITORY: 'rest:https://nas/', RESTIC_PASSWORD: 'a', RESTIC_REST_PASSWORD: 'secret'}
    const friend = {RESTIC_REPOSITORY: 'rest:https://friend/', RESTIC_PASSWORD: 'b'}
    expect([sourceVariables(own, friend), sourceVariables(friend, own)]).to.deep.equal([undefined, undefined])
    const cloud = {RESTIC_REPOSITORY: 'b2:lab', RESTIC_PASSWORD: 'c', B2_ACCOUNT_KEY: 'key'}
    expect(sourceVariables(own, cloud)).to.have.keys(
      'RESTIC_FROM_PASSWORD',
      'RESTIC_FROM_REPOSITORY',
      'RESTIC_REST_PASSWORD',
    )
  })
})
