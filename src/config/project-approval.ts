import fs from 'node:fs'
import path from 'node:path'
import {ok, type ResultAsync} from 'neverthrow'
import type {Failure} from '../domain/failure.js'
import type {FileSettings, UnapprovedFile} from './configuration.js'
import {guardFile} from './file-guard.js'
import {withFileLock} from './file-lock.js'
import {configFolder, type AppEnvironment} from './locations.js'
import {replaceFile} from './replace-file.js'

/**
 * Project files come from the author of a repository. They may select a context and set defaults and machine classes;
 * servers, secrets, commands and downloads need the user's approval of exactly this content.
 */
export function unapprovedParts(
  file: string,
  {contexts, images = {}, machineClasses}: FileSettings,
): UnapprovedFile | undefined {
  const parts = {
    contexts: Object.keys(contexts),
    images: Object.keys(images),
    machineClasses: Object.keys(machineClasses).filter((name) => machineClasses[name]?.image !== undefined),
  }
  return Object.values(parts).some((names) => names.length > 0) ? {file, ...parts} : undefined
}

/** Removes the settings that need approval. */
export function withoutUnapproved({contexts: _, images: _images, machineClasses, ...rest}: FileSettings): FileSettings {
  return {
    ...rest,
    contexts: {},
    machineClasses: Object.fromEntries(Object.entries(machineClasses).filter(([, {image}]) => image === undefined)),
  }
}

/** Whether the user has approved this file with this content. */
export function isApproved(file: string, {digest}: FileSettings, environment: AppEnvironment): boolean {
  return digest !== undefined && approvals(environment)[file] === digest
}

/** Returns the digest that the user has approved for this file; undefined if there is no approval. */
export function approvedDigest(file: string, environment: AppEnvironment): string | undefined {
  return approvals(environment)[file]
}

/**
 * Approves the current content of a project file. Without a digest, the approval is withdrawn. Fails like
 * `withFileLock`.
 */
export function approve(
  file: string,
  digest: string | undefined,
  environment: AppEnvironment,
): ResultAsync<void, Failure> {
  const store = storeOf(environment)
  fs.mkdirSync(path.dirname(store), {mode: 0o700, recursive: true})
  return withFileLock(`${store}.lock`, async () => {
    const {[file]: _, ...others} = approvals(environment)
    const all = digest === undefined ? others : {...others, [file]: digest}
    replaceFile(store, `${JSON.stringify(all, undefined, 2)}\n`, environment.unique())
    return ok(undefined)
  })
}

function storeOf(environment: AppEnvironment): string {
  return path.join(configFolder(environment), 'approved-projects.json')
}

/** SHA-256 of each approved file. If other users can change this store, nothing counts as approved. */
function approvals(environment: AppEnvironment): Readonly<Record<string, string>> {
  const store = storeOf(environment)
  try {
    return guardFile(store, environment.uid).length > 0
      ? {}
      : (JSON.parse(fs.readFileSync(store, 'utf8')) as Record<string, string>)
  } catch {
    return {}
  }
}
