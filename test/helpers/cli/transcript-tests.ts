import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'
import type {SimulatorOptions} from '../../../src/simulator/start-simulator.js'
import {startCluster, type TestCluster} from '../proxmox/cluster.js'
import {expectSameText} from '../same-text.js'
import {playScene, readScenes, setStage, type Scene} from './transcript.js'

const FOLDER = fileURLToPath(new URL('../../integration/transcripts/', import.meta.url))

/** Fixtures for scenes that need a different cluster. */
export const OTHER_CLUSTERS: Readonly<Record<string, SimulatorOptions>> = {
  // HA groups were replaced by rules in 9.0.
  'node.txt': {pveVersion: '8.4'},
  'single-node.txt': {fixture: 'empty'},
}

/** Topics that repeat each command, failing a different request or response each time. */
const REFUSALS = ['denied', 'refused']

/** A command that goes ahead must not say "would", as a dry run does. */
function expectNoPreviewWithYes(text: string): void {
  for (const step of text.split(/^(?=[$?] )/m)) {
    const [command = ''] = step.split('\n')
    const goesAhead = / (--yes|-y)\b/.test(command) && !/ (--dry-run|-n)\b/.test(command)
    if (goesAhead) expect(step, command).not.to.match(/^[| ]*would /m)
  }
}

/** Defines a test for each scene of some topics. Refusals take as long as a quarter of all others. */
export function playTranscripts(topics: 'refusals' | 'others'): void {
  const names = fs
    .readdirSync(FOLDER)
    .filter((name) => name.endsWith('.txt'))
    .filter((name) => REFUSALS.includes(path.parse(name).name) === (topics === 'refusals'))
  for (const name of names) {
    describe(path.parse(name).name, () => {
      let cluster: TestCluster

      before(async () => {
        cluster = await startCluster(OTHER_CLUSTERS[name])
      })

      beforeEach(() => setStage(cluster))

      after(() => cluster.stop())

      const file = path.join(FOLDER, name)
      const scenes = readScenes(fs.readFileSync(file, 'utf8'))
      const recorded = new Map<Scene, string>()
      for (const scene of scenes) {
        it(scene.title, async () => {
          const text = await playScene(cluster, scene)
          expectNoPreviewWithYes(text)
          if (process.env['RECORD']) recorded.set(scene, text)
          else expectSameText(text, scene.text, /^[$?] .*/gm)
        })
      }

      after(() => {
        if (recorded.size === 0) return

        // A scene that failed, or that --grep left out, keeps its text.
        const sections = scenes.map((scene) => `# ${scene.title}\n${recorded.get(scene) ?? scene.text}`)
        fs.writeFileSync(file, `${sections.join('\n\n')}\n`)
      })
    })
  }
}
