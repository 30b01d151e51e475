/** Interprets the errors of Docker and Compose. They exit with 1 for every failure, so only the text tells. */

import {errorOutput, type Failure} from '../../../domain/failure.js'

/** True if the user may not use the socket of the Docker daemon. */
export function isDockerDenied(stderr: string): boolean {
  return /permission denied while trying to connect to the docker/i.test(stderr)
}

/** True if the Docker daemon is stopped. Newer versions use the second wording. */
export function isDockerDown(stderr: string): boolean {
  return /Cannot connect to the Docker daemon|failed to connect to the docker API/.test(stderr)
}

/** True if a pull has failed because the registry has no such image. */
export function isNotInRegistry(failed: Failure): boolean {
  return /: not found$|manifest unknown|pull access denied|registry: denied|403 Forbidden/.test(errorOutput(failed))
}

/** True if `docker cp` has failed because the container has no such path. */
export function isNotInContainer(failed: Failure): boolean {
  return /Could not find the file|No such container:path|not a directory|no such file or directory$/.test(
    errorOutput(failed),
  )
}

/** True if a network cannot be created because another one uses its subnet. */
export function isSubnetInUse(failed: Failure): boolean {
  return /overlap/i.test(errorOutput(failed))
}

/** True if Compose has failed on a file in one of these folders, which are hidden from it. */
export function needsFileIn(failed: Failure, hiddenFolders: readonly string[]): boolean {
  const output = `${errorOutput(failed)} `
  // Compose v1 only says that the path does not exist.
  const isNamed = (folder: string): boolean => output.includes(` ${folder} `) || output.includes(` ${folder}/`)
  return hiddenFolders.some((folder) => /no such process/i.test(output) || isNamed(folder))
}

/** Removes the line or value that Compose quotes if it cannot parse it, which is often part of a password. */
export function withoutComposeValues(text: string): string {
  return text
    .replaceAll(/The \\?"\w+\\?" variable is not set|The \w+ variable is not set/g, 'A variable is not set')
    .replace(/(unexpected character|unterminated quoted value|invalid template|with another \$).*/is, '$1')
    .replace(/(invalid interpolation format for .*?): ".*/is, '$1')
}
