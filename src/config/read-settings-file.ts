import {createHash} from 'node:crypto'
import type {Result} from 'neverthrow'
import {decodeText} from '../domain/text/decode.js'
import type {FileSettings} from './configuration.js'
import {parseText} from './format/parse-text.js'
import type {Folders} from './format/settings-of.js'
import type {ConfigProblem} from './problem.js'
import {readTextBytes} from './read-text.js'

/**
 * Reads and validates a YAML or JSON config file. Fails with the problems in its content, and throws if it cannot be
 * read. This is a separate module so that yaml and zod are loaded only when a file has changed.
 */
export function readSettingsFile(folders: Folders): Result<FileSettings, ConfigProblem[]> {
  const bytes = readTextBytes(folders.file)
  return decodeText(bytes, folders.file)
    .mapErr(({hint = '', message}): ConfigProblem[] => [{file: folders.file, message, remedy: hint}])
    .andThen((text) => parseText(text, folders))
    .map((settings) => ({...settings, digest: createHash('sha256').update(bytes).digest('hex')}))
}
