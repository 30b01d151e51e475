/** Finds the files and tests that a change affects. All paths are relative to the repository root, with slashes. */

import fs from 'node:fs'
import path from 'node:path'
import {importsOf} from '../lint/rules.mjs'
import {filesOf, ROOT} from './suites.mjs'

const TRANSCRIPTS = path.join(ROOT, 'test/integration/transcripts')

/** The transcripts of a topic, apart from the one that has its name. */
const OTHER_TRANSCRIPTS = new Map([
  ['audit', ['backup']],
  ['cluster', ['list', 'cluster-settings']],
  ['file', ['upload']],
  ['firewall', ['network']],
  ['guest', ['power']],
  ['guest-config', ['config']],
  ['lookup', ['list']],
  ['migration', ['node']],
  ['operation', ['outcomes']],
  ['output', ['list']],
  ['overview', ['list']],
  ['placement', ['create']],
  ['shell', ['guest', 'inside']],
  ['template', ['upload']],
])

/** These belong to the system tests, and take minutes. */
const LONG_TRANSCRIPTS = ['denied.txt', 'refused.txt']

const relative = (file) => path.relative(ROOT, file).replaceAll(path.sep, '/')

/** Maps each file to the TypeScript files that import it, even if it has been deleted. */
function readImporters() {
  const importers = new Map()
  for (const folder of ['src', 'test']) {
    const names = fs.readdirSync(path.join(ROOT, folder), {recursive: true}).filter((name) => /\.tsx?$/.test(name))
    for (const file of names.map((name) => path.join(ROOT, folder, name))) {
      for (const target of importsOf(file).map(relative)) {
        if (!importers.has(target)) importers.set(target, [])

        importers.get(target).push(relative(file))
      }
    }
  }

  return importers
}

/** True if a unit test has the path of the source file, or of its folder. */
function isNamedAfter(test, source) {
  const subject = test.replace(/^test\/unit\//, 'src/').replace(/\.[^/]+$/, '')
  return subject === source.replace(/\.tsx?$/, '') || subject === path.posix.dirname(source)
}

/** Commands have no unit tests. One test compares the flags and columns of all of them with a recording. */
function isCommandTest(test, source) {
  return source.startsWith('src/commands/') && test === 'test/integration/cli/every-command.test.ts'
}

/**
 * Returns the `dependents`, which are the changed files and all that import them, also indirectly, and the `tests`.
 * Those are the changed tests that need only Node, and the quick tests that import a changed file or have its name.
 */
export function affectedBy(changed) {
  const importers = readImporters()
  const dependents = new Set(changed)
  for (const file of dependents) for (const importer of importers.get(file) ?? []) dependents.add(importer)

  const belongsTo = (test, file) => test === file || isNamedAfter(test, file) || importers.get(file)?.includes(test)
  const quick = filesOf('quick').filter((test) => changed.some((file) => belongsTo(test, file)))
  const others = [...filesOf('project'), ...filesOf('integration')].filter((test) =>
    changed.some((file) => test === file || isNamedAfter(test, file) || isCommandTest(test, file)),
  )
  return {dependents: [...dependents], tests: [...quick, ...others]}
}

/** Returns the names of the transcripts that record the topics of the changed files, such as `snapshot`. */
export function affectedTranscripts(changed) {
  const transcripts = fs
    .readdirSync(TRANSCRIPTS)
    .filter((file) => file.endsWith('.txt') && !LONG_TRANSCRIPTS.includes(file))
    .map((file) => ({name: path.parse(file).name, text: fs.readFileSync(path.join(TRANSCRIPTS, file), 'utf8')}))

  const wanted = changed.flatMap((file) => {
    if (file.startsWith('test/integration/transcripts/')) return [path.parse(file).name]
    if (file.startsWith('src/commands/')) return [...listTopics(file), ...findMainTranscripts(file, transcripts)]

    return listTopics(file).flatMap((topic) => [topic, ...(OTHER_TRANSCRIPTS.get(topic) ?? [])])
  })
  return transcripts.map(({name}) => name).filter((name) => wanted.includes(name))
}

/** The names of the transcripts that run a command most often. */
function findMainTranscripts(commandFile, transcripts) {
  const words = commandFile.replaceAll(/^src\/commands\/|\.ts$/g, '').replaceAll('/', ' ')
  const line = new RegExp(`^[$?] .*homelab ${words}(?: |$)`, 'gm')
  const counted = transcripts.map(({name, text}) => ({name, runs: text.match(line)?.length ?? 0}))

  const mostRuns = Math.max(1, ...counted.map(({runs}) => runs))
  return counted.filter(({runs}) => runs === mostRuns).map(({name}) => name)
}

/** The topics of a source file are its folders. A repository also has that of its resource, as in `guest/snapshots.ts`. */
function listTopics(file) {
  const [root, layer, ...folders] = path.posix.dirname(file).split('/')
  if (root !== 'src') return []
  if (layer === 'autopilot') return ['autopilot']
  if (layer === 'config') return ['context']
  if (layer === 'repositories') return [...folders, path.parse(file).name.replace(/s$/, '')]

  return folders
}
