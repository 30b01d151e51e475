import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import classifyPaths from './scripts/classify-paths.sh'
import type {Shell} from './shell.js'

const CLASSIFY = shellScript([classifyPaths])

/**
 * Finds the regular files and directories with no symbolic link in their path, on the shell's host. Only such restored
 * paths are safe to open or mount, because a link could lead to live data. Fails like `Shell.run`.
 */
export function plainPaths(
  paths: readonly string[],
  host: Shell,
): ResultAsync<ReadonlyMap<string, 'empty' | 'filled'>, Failure> {
  return host.run(CLASSIFY, {args: paths}).map((text) => {
    const words = text.split('\n')
    const plain = new Map<string, 'empty' | 'filled'>()
    for (const [index, path] of paths.entries()) {
      const word = words[index]
      if (word === 'empty' || word === 'filled') plain.set(path, word)
    }

    return plain
  })
}
