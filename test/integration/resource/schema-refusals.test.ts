import {expect} from 'chai'
import type {ResourceProblem} from '../../../src/services/resource/report.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {SCHEMA_RELEASE} from '../../helpers/proxmox/releases.js'
import {ResourceFolder, writesDuring} from '../../helpers/resources/resources.js'

describe('resource files that the schema rejects', () => {
  let cluster: TestCluster
  let folder: ResourceFolder
  before(async () => void (cluster = await startCluster({pveVersion: SCHEMA_RELEASE})))
  after(() => cluster.stop())
  beforeEach(() => void (folder = new ResourceFolder(cluster)))
  afterEach(() => folder.remove())

  it('changes nothing if the server would reject one value', async () => {
    folder.write('a.yaml', 'kind: group\nname: a\n---\nkind: user\nname: b@pve\nemail: nonsense\n')
    const writes = await writesDuring(cluster, async () => {
      const {exitCode, stderr} = await folder.apply()
      expect(exitCode).to.equal(2)
      expect(stderr).to.contain('cluster/a.yaml:6:1: user b@pve: email:')
    })
    expect(writes).to.eql([])
    expect((await folder.diff()).exitCode).to.equal(2)
  })

  it('refuses invalid options of a guest together with its other problems', async () => {
    folder.write('a.yaml', '{kind: vm, name: db, cores: 0, pool: nowhere, options: {nonsense: 1}}')
    const problems: ResourceProblem[] = (await folder.diff('--json')).json().error.details.problems
    expect(problems.map(({key}) => key)).to.have.members(['cores', 'options.nonsense', 'pool'])
    expect(await writesDuring(cluster, () => folder.apply())).to.eql([])
  })

  it('refuses an invalid option before the clone', async () => {
    folder.write('a.yaml', '{kind: vm, name: web, template: ubuntu-22.04, node: pve1, options: {hotplug: x}}')
    const writes = await writesDuring(cluster, async () => {
      const {exitCode, stderr} = await folder.apply()
      expect(exitCode, stderr).to.equal(2)
      expect(stderr).to.contain('hotplug')
    })
    expect(writes).to.eql([])
  })
})
