import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {OTHER_CLUSTERS} from '../../helpers/cli/transcript-tests.js'
import {playScene, readScenes, setStage} from '../../helpers/cli/transcript.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

/** One renderer adds the context to every suggestion, so failures, findings and text for people are enough. */
const SAMPLE = ['doctor.txt', 'people.txt', 'refused.txt']
const WITHOUT_CONTEXT = /homelab (?:proxmox|doctor|top|auth)\b(?!.*(?:attic|--help)).*/g

/** Makes the cluster's commands use `-c attic`, unless the scene has its own contexts. */
function useOtherContext(cluster: TestCluster, onOutput: (argv: readonly string[], text: string) => void): void {
  const run = cluster.run.bind(cluster)
  const contexts = {main: {endpoints: ['https://127.0.0.1:1']}, attic: {endpoints: [cluster.simulator.url]}}
  const config = `currentContext: main\ncontexts: ${JSON.stringify(contexts)}\n`
  cluster.run = (argv, options) => {
    const file = path.join(options!.configDir!, 'config.yaml')
    if (!/^contexts:/m.test(fs.readFileSync(file, 'utf8'))) fs.appendFileSync(file, config)
    if (!fs.readFileSync(file, 'utf8').includes(config) || argv.includes('--help')) return run(argv, options)

    const running = run(['-c', 'attic', ...argv], {...options, env: {...options?.env, HOMELAB_ENDPOINTS: ''}})
    void running.then(({stderr, stdout}) => onOutput(argv, `${stdout}\n${stderr}`))
    return running
  }
}

describe('a sample of the transcripts with -c', () => {
  it('the replay runs its commands in the other context', async () => {
    const cluster = await startCluster()
    const outputs: string[] = []
    useOtherContext(cluster, (_argv, text) => outputs.push(text))
    await playScene(cluster, {title: '', text: '$ homelab proxmox vm show nope'}).finally(() => cluster.stop())
    expect(outputs.join()).to.include('homelab -c attic proxmox vm list')
  })

  for (const file of SAMPLE) {
    it(`every suggestion for the server names the context in ${file}`, async () => {
      const cluster = await startCluster(OTHER_CLUSTERS[file])
      const wrong = new Set<string>()
      useOtherContext(cluster, (argv, text) => {
        for (const suggestion of text.match(WITHOUT_CONTEXT) ?? []) wrong.add(`${argv.join(' ')}: ${suggestion}`)
      })
      try {
        for (const scene of readScenes(fs.readFileSync(new URL(file, import.meta.url), 'utf8'))) {
          await setStage(cluster)
          // These lines run a command many times, and record only how it ends.
          await playScene(cluster, {...scene, text: scene.text.replaceAll(/^\? .*/gm, '')})
        }
      } finally {
        await cluster.stop()
      }

      expect([...wrong]).to.deep.equal([])
    })
  }
})
