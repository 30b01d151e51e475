import fs from 'node:fs'
import {expect} from 'chai'
import {playScene, setStage} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const page = fs.readFileSync(new URL('../../../docs/reference/web-ui.md', import.meta.url), 'utf8')
/** Menu, task and command of each row. */
const tasks = [...page.matchAll(/^\| (.+?) +\| (.+?) +\| `(homelab .+?)` +\|$/gm)].map(([, menu, task, command]) => ({
  title: `${menu}: ${task}`,
  command: command!.replace('https://images.example', 'IMAGES'),
}))

/** Later rows depend on earlier ones, so the tasks run in page order on one cluster. */
describe('tasks of the web interface', () => {
  it('at least 60 tasks of the web interface are covered', () => expect(tasks).to.have.length.greaterThan(59))

  for (const pveVersion of ['8.4', '9.2'] as const) {
    describe(`on Proxmox VE ${pveVersion}`, () => {
      let cluster: TestCluster

      before(async () => {
        cluster = await startCluster({pveVersion})
        await setStage(cluster)
      })
      after(() => cluster.stop())

      for (const {command, title} of tasks) {
        it(title, async () => {
          const text = await playScene(cluster, {title, text: `$ ${command}`})
          expect(text.split('\n').filter((line) => /^(?:exit \d|\| error|{"error)/.test(line))).to.deep.equal([])
        })
      }
    })
  }
})
