import fs from 'node:fs'
import {ok, type Result} from 'neverthrow'
import type * as z from 'zod/mini'
import {fail, type Failure} from '../../domain/failure.js'
import {jsonOf} from '../../domain/unknown-value.js'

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
