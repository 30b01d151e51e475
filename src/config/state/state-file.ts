import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type * as z from 'zod/mini'
import {fail, type Failure} from '../../domain/failure.js'
import type {StateFile} from '../../domain/state-file.js'
import {jsonOf} from '../../domain/unknown-value.js'
import {stateFolder, type AppEnvironment} from '../locations.js'
import {replaceFile} from '../replace-file.js'

/** Stands for some names in a file name, which may not have all of their characters. */
export function stateKey(names: readonly string[], length = 12): string {
  return createHash('sha256').update(names.join('\n')).digest('hex').slice(0, length)
}

/** A JSON file below the state folder. It fails like `readChecked` and `writing`. */
export function jsonStateFile<T>(environment: AppEnvironment, name: string, schema: z.ZodMiniType<T>): StateFile<T> {
  const file = path.join(stateFolder(environment), `${name}.json`)
  return {
    path: file,
    read: () => readChecked(file, schema),
    write: (record) =>
      writing(file, () => {
        fs.mkdirSync(path.dirname(file), {mode: 0o700, recursive: true})
        replaceFile(file, `${JSON.stringify(record, undefined, 2)}\n`, environment.unique())
      }),
    remove: () => writing(file, () => fs.rmSync(file, {force: true})),
  }
}

/** Reads the files of `jsonStateFile` in one folder. */
export function readStateFiles<T>(environment: AppEnvironment, folder: string, schema: z.ZodMiniType<T>) {
  const cwd = path.join(stateFolder(environment), folder)
  return fs.globSync('*.json', {cwd}).map((name) => readChecked(path.join(cwd, name), schema))
}

/** Reads a JSON file; undefined if it is missing. Fails with `unexpected` if it is unreadable, or with `config-invalid`. */
export function readChecked<T>(file: string, schema: z.ZodMiniType<T>): Result<T | undefined, Failure> {
  let text: string
  try {
    text = fs.readFileSync(file, 'utf8')
  } catch (error) {
    const {code = 'unknown error'} = error as NodeJS.ErrnoException
    return code === 'ENOENT' ? ok(undefined) : fail('unexpected', `cannot read ${file} (${code})`)
  }

  const checked = schema.safeParse(jsonOf(text))
  if (checked.success) return ok(checked.data)

  const [issue] = checked.error.issues
  const place = (issue?.path ?? []).join('.')
  return fail('config-invalid', `invalid content in ${file}${place === '' ? '' : ` at ${place}`}`, {
    hint: 'The file was edited, or written by another version',
    details: {file},
  })
}

/** Runs a function that changes a file. Fails with `unexpected` if it throws. */
export function writing(file: string, write: () => void): Result<void, Failure> {
  try {
    return ok(write())
  } catch (error) {
    const {code = 'unknown error'} = error as NodeJS.ErrnoException
    return fail('unexpected', `cannot write ${file} (${code})`, {hint: 'Check the folder and its permissions'})
  }
}
