import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Shell} from './shell.js'

/** Shell script that prints one word for each path. The dots keep the shell from dropping line breaks that end a name. */
const CLASSIFY = String.raw`for file; do
  if [ "$(readlink -e -- "$file"; echo .)" != "$(printf '%s\n.' "$file")" ]; then echo other
  elif [ ! -f "$file" ] && [ ! -d "$file" ]; then echo other
  elif [ -s "$file" ]; then echo filled
  else echo empty
  fi
done`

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
