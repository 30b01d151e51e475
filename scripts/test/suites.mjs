/** Assigns each test file to one suite. CONTRIBUTING.md explains the suites. */

import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))

const SUITE_OF_FOLDER = new Map([
  ['unit', 'quick'],
  ['contract', 'quick'],
  ['journeys', 'quick'],
  ['project', 'project'],
  ['integration', 'integration'],
  ['system', 'system'],
  ['soak', 'soak'],
  ['load', 'load'],
  ['live', 'live'],
  ['wine', 'wine'],
])

/** The quick tests that also run on macOS and Windows. They cover the six main commands, and start no other programs. */
export const PORTABLE = [
  /^test\/(contract|unit\/repositories|unit\/schema)\//,
  /^test\/unit\/cli\/(backup|create|snapshot)\//,
  /^test\/unit\/(domain|services)\/(backup|cluster|create|lookup|placement|snapshot|task)[./]/,
  /^test\/journeys\/everyday\./,
]

/** These files start first. The others follow in alphabetical order. */
const FIRST = [
  // They discover the services of this machine, so they must end before the tests of libvirt add a VM.
  'system/busy-databases',
  'system/first-hour',
  'system/docker-labels',
  // It copies dist, so it must do that before the tests of the npm package replace dist.
  'system/standalone',
  // A long file that starts late leaves a core idle at the end.
  'integration/transcripts/transcripts',
  'integration/docs/pages-cluster',
  'system/fire',
  'system/copies-restore',
  'system/copies',
  'system/restic-destination',
  'system/restic-read-back',
  'system/refusals',
  'system/remote-hosts',
  'system/wizards',
].map((name) => `test/${name}.test.ts`)

/** A suffix such as `.slow.test.ts` overrides the folder. Throws for a file that no suite would run. */
function suiteOf(file) {
  const suffix = /\.(integration|slow)\.test\.ts$/.exec(file)?.[1]
  const suite = suffix ?? SUITE_OF_FOLDER.get(file.split('/')[1])
  if (suite === undefined) throw new Error(`No suite runs ${file}. Move it to a folder that CONTRIBUTING.md lists.`)
  return suite
}

/** Returns the test files of a suite, relative to the repository root, in the order in which they should start. */
export function filesOf(suite) {
  const files = fs
    .readdirSync(path.join(ROOT, 'test'), {recursive: true})
    .filter((name) => /\.(?:test|soak)\.ts$/.test(name))
    .map((name) => `test/${name.replaceAll(path.sep, '/')}`)
    .filter((file) => suiteOf(file) === suite)
    .sort()
  return [...new Set([...FIRST.filter((file) => files.includes(file)), ...files])]
}
