import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import {readValues} from '../../config/format/parse-checked.js'
import type {ConfigProblem} from '../../config/problem.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import {parseUserDataOf} from '../../domain/resource/guest/user-data.js'
import {isDocument, type Desired, type SecretReference} from '../../domain/resource/resource.js'
import {readTextFile} from '../process/read-file.js'

/** A file that may describe resources. Its path is absolute. */
interface FileText {
  readonly path: string
  readonly text: string
}

/** Returns a test for the files that others name as `userData`. They describe no resources. */
export function userDataTest(files: readonly FileText[]): (file: FileText) => boolean {
  const named = new Set(files.flatMap(userDataPaths))
  // Files that name themselves or each other must not vanish from the set, because --prune would delete their guests.
  return (file) => named.has(realPath(file.path)) && userDataPaths(file).length === 0
}

/** Also reads invalid documents, so that their user data is not parsed as resources, and quoted in the errors. */
function userDataPaths({path: file, text}: FileText): string[] {
  if (!text.includes('userData')) return []

  return readValues(text, file, {exactNumbers: true, several: true})
    .unwrapOr([])
    .map(({value}) => isDocument(value) && value['userData'])
    .filter((name) => typeof name === 'string')
    .map((name) => realPath(path.resolve(path.dirname(file), name)))
}

function realPath(file: string): string {
  try {
    return fs.realpathSync(file)
  } catch {
    return file
  }
}

/**
 * Adds the content of `userData` to a guest.
 * @param file the absolute path of its resource file
 * @param folder the applied folder that contains this file; undefined for stdin
 */
export async function attachUserData(
  desired: Desired,
  file: string,
  folder: string | undefined,
): Promise<Result<Desired, ConfigProblem>> {
  const {userData: name, userDataCommand} = desired.document
  if (desired.isAbsent) return ok(desired)
  if (userDataCommand !== undefined) {
    return ok(await withCommand(desired, userDataCommand as SecretReference['reference']))
  }

  if (typeof name !== 'string') return ok(desired)

  const read = await findUserData(name, file, folder).asyncAndThen((real) =>
    readTextFile(real).mapErr((cause): Failure => ({...cause, hint: 'Use a readable text file'})),
  )
  const parsed: Result<UserData, Failure> = read.isOk()
    ? await parseUserDataOf(desired, read.value, name)
    : err(read.error)
  return parsed
    .map((userData) => ({...desired, userData}))
    .mapErr(({hint = '', message}) => ({
      file,
      ...desired.locate?.(['userData']),
      message: `userData: ${message}`,
      remedy: hint,
    }))
}

/** No command runs for a plan, so its checks get user data that does nothing. */
async function withCommand(desired: Desired, reference: SecretReference['reference']): Promise<Desired> {
  const field = 'userDataCommand'
  const standIn = await parseUserDataOf(desired, desired.kind === 'lxc' ? '#!/bin/sh\n' : '#cloud-config\n', field)
  const userDataCommand = {key: field, field, from: 'command', reference, isMultiLine: true} as const
  return standIn.match(
    (userData) => ({...desired, userData, userDataCommand}),
    () => desired,
  )
}

/** The author of a resource file must not be able to send other files of this machine to a guest. */
function findUserData(name: string, file: string, folder: string | undefined): Result<string, Failure> {
  if (folder === undefined) {
    return fail('usage', 'cannot be used in standard input', {hint: 'Save the resources in a folder, and apply that'})
  }

  const real = realPath(path.resolve(path.dirname(file), name))
  if (!fs.existsSync(real) || !fs.statSync(real).isFile()) {
    return fail('usage', `there is no file ${name}`, {hint: 'Write its path, relative to this file'})
  }

  const inside = path.relative(realPath(folder), real)
  const parts = inside.split(path.sep)
  if (parts[0] === '..' || path.isAbsolute(inside)) {
    return fail('usage', `${name} is outside the applied folder ${folder}`, {
      hint: 'Move the file into that folder, or apply a folder that contains both files',
    })
  }

  // A checkout keeps its credentials in files such as .git/config, .env and homelab.yaml.
  if (parts.some((part) => part.startsWith('.')) || /^homelab(?:-autopilot)?\.ya?ml$/.test(path.basename(real))) {
    return fail('usage', `${name} is a hidden file or a config file`, {hint: 'Give the user data another name'})
  }

  return ok(real)
}
