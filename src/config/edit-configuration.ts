import fs from 'node:fs'
import path from 'node:path'
import {err, errAsync, ok, type Result, type ResultAsync} from 'neverthrow'
import {type Document, parseDocument} from 'yaml'
import {failure, type Failure} from '../domain/failure.js'
import {guardFile} from './file-guard.js'
import {withFileLock} from './file-lock.js'
import {parseText} from './format/parse-text.js'
import type {AppEnvironment} from './locations.js'
import {configurationFailure} from './problem.js'
import {readText} from './read-text.js'
import {mayBeInUse, replaceFile} from './replace-file.js'

/** Changes a YAML document in place. If it returns a failure, the file is not written. */
type Edit = (document: Document) => Result<void, Failure>

/**
 * Changes a configuration file, and keeps its comments and the order of its keys. Only one process can write at a time.
 * The file is replaced atomically, and only if the result is valid. A missing file is created with mode 0600, and its
 * folder with mode 0700. Fails with `config-invalid` if the file is invalid, unsafe or not writable, with `locked` if
 * another process keeps it locked, or with the failure of the edit.
 */
export function editConfiguration(file: string, environment: AppEnvironment, edit: Edit): ResultAsync<void, Failure> {
  // The file may be a symbolic link, e.g. of a dotfile manager. The target is changed, so that the link remains.
  const target = fs.existsSync(file) ? fs.realpathSync(file) : file
  try {
    fs.mkdirSync(path.dirname(target), {mode: 0o700, recursive: true})
  } catch (error) {
    return errAsync(unwritable(target, error))
  }

  return withFileLock(`${target}.lock`, () => Promise.resolve(rewrite(target, environment, edit)))
}

function rewrite(target: string, environment: AppEnvironment, edit: Edit): Result<void, Failure> {
  try {
    const stats = fs.statSync(target, {throwIfNoEntry: false})
    const guarded = stats === undefined ? [] : guardFile(target, environment.uid)
    if (guarded.length > 0) return err(configurationFailure(guarded))

    const read = stats === undefined ? ok('') : readText(target)
    if (read.isErr()) return err({...read.error, kind: 'config-invalid'})

    const before = read.value
    const document = parseDocument(before)
    const folders = {file: target, home: environment.home}
    if (document.errors.length > 0) {
      return parseText(before, folders)
        .map(() => undefined)
        .mapErr(configurationFailure)
    }

    const edited = edit(document)
    if (edited.isErr()) return err(edited.error)

    const after = target.endsWith('.json')
      ? `${JSON.stringify(document, undefined, 2)}\n`
      : document.toString({flowCollectionPadding: false, lineWidth: 0})
    const checked = parseText(after, folders)
    if (checked.isErr()) return err(configurationFailure(checked.error))
    if (after !== before) replaceFile(target, after, environment.unique())
    return ok()
  } catch (error) {
    return err(unwritable(target, error))
  }
}

function unwritable(file: string, error: unknown): Failure {
  if (mayBeInUse(error)) {
    return failure('locked', `cannot replace ${file}: another program has it open, or it is read-only`, {
      hint: 'Close that program, and try again',
    })
  }

  const reason = (error as NodeJS.ErrnoException).code ?? (error instanceof Error ? error.message : String(error))
  return failure('config-invalid', `cannot write ${file} (${reason})`, {
    hint: `check the permissions of the file and of ${path.dirname(file)}`,
  })
}
