import path from 'node:path'
import {okAsync, ResultAsync} from 'neverthrow'
import {expandHome, type AppEnvironment} from '../../../config/locations.js'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from './program.js'
import type {RemoteHost} from './remote-host.js'

/**
 * Runs a shell script on a host, and splits its output at NUL characters. NUL is the separator because file names can
 * contain line breaks. The first item of `args` becomes `$0`. Returns the failures of `Programs.run`.
 */
export function query(
  script: string,
  args: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const printed = new ResultAsync(programs.run({command: 'sh', args: ['-c', script, ...args], host}))
  return printed.map((text) => text.split('\0').slice(0, -1))
}

/**
 * Returns paths at which programs reach what some paths lead to, in the same order. No link works in a view, not even
 * one of the owner, so there these are the real paths. Returns the failures of `Programs.run`.
 */
export function linkFreePaths(
  paths: readonly string[],
  {host, programs}: {readonly host: RemoteHost | undefined; readonly programs: Programs},
): ResultAsync<readonly string[], Failure> {
  if (paths.length === 0 || programs.viewOn(host) === undefined) return okAsync(paths)

  const script = `for path; do readlink -mz -- "$path" 2>/dev/null || printf '%s\\0' "$path"; done`
  return query(script, ['sh', ...paths], host, programs)
}

/** Selects the output records of a shell script that start with `tag` and a space. Returns them without that prefix. */
export function tagged(records: readonly string[], tag: string): string[] {
  return records.filter((record) => record.startsWith(`${tag} `)).map((record) => record.slice(tag.length + 1))
}

/** Removes paths that are inside other ones. */
export function outermost(paths: readonly string[]): string[] {
  const all = [...new Set(paths)]
  return all.filter((path) => !all.some((other) => other !== path && isWithin(path, other)))
}

export function isWithin(path: string, folder: string): boolean {
  return path.startsWith(folder) && (path.length === folder.length || folder === '/' || path[folder.length] === '/')
}

/** True if two paths are the same, or one is inside the other. */
export function overlaps(a: string, b: string): boolean {
  return isWithin(a, b) || isWithin(b, a)
}

/** Converts a path entered by the user to an absolute path. */
export function localPath(typed: string, {cwd, home}: Pick<AppEnvironment, 'cwd' | 'home'>): string {
  return path.resolve(cwd, expandHome(typed, home))
}
