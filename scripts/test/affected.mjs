/** Finds the files and tests that a change affects. All paths are relative to the repository root, with slashes. */
import fs from 'node:fs'
import path from 'node:path'

import {importsOf} from '../lint/rules.mjs'
import {filesOf, ROOT} from './suites.mjs'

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
