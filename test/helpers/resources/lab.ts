import {expect} from 'chai'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {useHomelab} from '../fixture.js'
import {ResourceFolder, writesDuring} from './resources.js'

/** Gives each test a cluster and an empty folder of resource files, which is named `cluster`. */
export function useLab(cluster: SimulatorOptions = {}) {
  let folder: ResourceFolder
  const homelab = useHomelab({cluster, defaults: () => folder.runOptions()})
  beforeEach(() => void (folder = new ResourceFolder(homelab.cluster)))
  afterEach(() => folder.remove())

  const guests = () => [...homelab.cluster.simulator.world.store.of('guests').values()]
  const guest = (name: string) => guests().find(({config}) => (config['name'] ?? config['hostname']) === name)
  return {
    homelab,
    guest,
    folder: () => folder,
    describeAs: (...documents: object[]) =>
      folder.write('a.yaml', documents.map((document) => JSON.stringify(document)).join('\n---\n')),
    apply: (flags = '', exitCode = 0) => homelab.run(`apply -f cluster --yes ${flags}`, {exitCode}),

    /** Runs a command that must fail without a write request, and returns its output. */
    async refusal(exitCode: number, line = 'apply -f cluster --yes'): Promise<string> {
      let output = ''
      const run = async () => ({output} = await homelab.run(line, {exitCode}))
      expect(await writesDuring(homelab.cluster, run)).to.deep.equal([])
      return output
    },
  }
}
