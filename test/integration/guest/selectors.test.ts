import {expect} from 'chai'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('selecting guests by name, by selector or with --all', () => {
  let cluster: TestCluster

  before(async () => {
    cluster = await startCluster()
  })

  after(() => cluster.stop())

  const refused = async (...argv: string[]) => {
    cluster.requests.length = 0
    const {exitCode, json} = await cluster.run(['proxmox', ...argv, '--json'])
    const label = argv.join(' ')
    expect(exitCode, label).to.equal(2)
    expect(cluster.requests, label).to.deep.equal([])
    const {code, hint, message} = json().error
    expect(code, label).to.equal('usage')
    expect(hint, label).to.contain('only one of names, -l/--selector and --all')
    return message as string
  }

  for (const words of [
    ['vm', 'stop', 'db'],
    ['lxc', 'start', 'dns'],
    ['vm', 'delete', 'db'],
    ['vm', 'config', 'set', 'db', 'onboot=1'],
    ['vm', 'wait', 'db', '--for', 'running'],
    ['vm', 'stats', 'db'],
    ['snapshot', 'create', 'db', 'nightly'],
    ['snapshot', 'list', 'db'],
    ['snapshot', 'prune', 'db', '--keep-last', '1'],
    ['backup', 'run', 'db', '--storage', 'nas'],
    ['backup', 'prune', 'db', '--keep-last', '1'],
  ]) {
    it(`refuses ${words.join(' ')} with -l or --all`, async () => {
      expect(await refused(...words, '-l', 'tag=dev', '-l', 'pool=lab')).to.equal(
        `cannot combine names (${words.find((word) => word === 'db' || word === 'dns')}) with -l tag=dev -l pool=lab`,
      )
      expect(await refused(...words, '--all')).to.contain(') with --all')
    })
  }

  it('refuses names together with a selector in commands without --all', async () => {
    for (const words of [
      ['backup', 'list', 'db'],
      ['backup', 'audit', 'db'],
      ['vm', 'tag', 'list', 'db'],
    ]) {
      expect(await refused(...words, '-l', 'tag=dev'))
        .to.contain('(db)')
        .and.to.contain('-l tag=dev')
    }
  })

  it('refuses names together with a pool, and a selector together with --all', async () => {
    expect(await refused('backup', 'run', 'db', 'git', '--pool', 'lab')).to.contain('(db, git)')
    expect(await refused('vm', 'stop', '--all', '-l', 'tag=dev')).to.equal('cannot combine -l tag=dev with --all')
  })
})
