/** Reads and writes the files of a trusted Compose project byte for byte. */

import {createHash} from 'node:crypto'
import {err, ok, ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../../../domain/failure.js'
import {shellScript} from '../../../../../domain/shell/script.js'
import {NO_FOLLOW} from '../../../../core/programs/no-follow.js'
import {query} from '../../../../core/programs/paths.js'
import type {Programs} from '../../../../core/programs/program.js'
import type {Docker} from '../../backup/definitions.js'
import {filesToRead} from '../../compose/invocations.js'
import type {ComposeProject} from '../../compose/project.js'
import replaceScript from './replace-file.sh'
import type {SourceFile, SourceFiles} from './source.js'

/** Shell script that prints two records for each file: its real path, and its contents in Base64 if it exists. */
const READ = `for file; do
  real=$(readlink -m -- "$file") && printf '%s\\0' "$real" || exit
  [ ! -f "$real" ] || base64 <"$real" || exit; printf '\\0'
done`
const REPLACE = shellScript([NO_FOLLOW, replaceScript])

/** Returns the Compose files and env files under their real paths. A missing one is empty. Fails like `Programs.run`. */
export function readSources({host, invocation}: ComposeProject, programs: Programs): ResultAsync<SourceFiles, Failure> {
  const {envFiles, files} = filesToRead(invocation)
  const paths = [...envFiles, ...files]
  return query(READ, ['sh', ...paths], host, programs).map((records) => {
    const read = paths.map((path, index) => ({
      path: records[2 * index] ?? path,
      text: Buffer.from(records[2 * index + 1] ?? '', 'base64').toString('latin1'),
    }))
    return {envFiles: read.slice(0, envFiles.length), files: read.slice(envFiles.length)}
  })
}

export function checksumsOf({envFiles, files}: SourceFiles): Record<string, string> {
  return Object.fromEntries([...envFiles, ...files].map(({path, text}) => [path, checksumOf(text)]))
}

/** Gives a file new contents. Fails with `refused` unless it still has the checksum, and like `Programs.run`. */
export function replaceFile(
  {path, text}: SourceFile,
  checksum: string,
  {host, programs}: Docker,
): ResultAsync<void, Failure> {
  const program = {command: 'sh', args: ['-c', REPLACE, 'sh', path, checksum, checksumOf(text)], host}
  const input = Buffer.from(text, 'latin1').toString('base64')
  return new ResultAsync(programs.finish(programs.uninterruptible().run(program, {input})))
    .mapErr((failed) => ({...failed, message: `cannot change ${path}: ${failed.message}`}))
    .andThen((output) => (output === '' ? ok() : err(changedMeanwhile(path))))
}

export function changedMeanwhile(path: string): Failure {
  return failure('refused', `${path} has changed since the new tags were chosen, so it was left alone`, {
    hint: 'Check the file, and start the update again',
  })
}

function checksumOf(text: string): string {
  return createHash('sha256').update(text, 'latin1').digest('hex')
}
