import {expect} from 'chai'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import {useHomelab} from '../../helpers/fixture.js'

const MIGRATE = 'vm migrate git --to pve1 --with-local-disks'
const DRAIN = 'node drain pve2 --with-local-disks --blocked leave'
const REFUSED = {exitCode: EXIT_CODES.usage}

describe('migrations between nodes with their own backup jobs', () => {
  const options = {all: '1', node: 'pve2', storage: 'nas', 'prune-backups': 'keep-daily=7'}
  const backupJobs = [{id: 'nightly', schedule: '02:00', pastRuns: 5, options}]
  const homelab = useHomelab({cluster: {fixture: {...demoBackups, backupJobs}}})
  const addJobs = async (rules: string) => {
    for (const node of ['pve1', 'pve3']) {
      await homelab.run(`job create --all --node ${node} --id ${node} --schedule 03:00 --storage nas ${rules} --yes`)
    }
  }

  for (const command of [MIGRATE, DRAIN]) {
    it(`${command} asks if the new node's job would delete backups`, async () => {
      await addJobs('--keep-last 2')
      homelab.cluster.requests.length = 0
      expect((await homelab.run(command, REFUSED)).stderr).to.match(/deletes \d+ backups on nas[^]*--yes/)
      expect(homelab.cluster.requests.filter(({method}) => method !== 'GET')).to.deep.equal([])
      await homelab.run(`${command} --yes`)
    })

    it(`${command} asks if a guest leaves its only job`, async () => {
      expect((await homelab.run(command, REFUSED)).stderr).to.contain('no backup job backs up git')
    })

    it(`${command} asks nothing if the new node's job keeps as much`, async () => {
      await addJobs('--keep-daily 7')
      expect((await homelab.run(command)).stderr).not.to.contain('after this change')
    })
  }
})
