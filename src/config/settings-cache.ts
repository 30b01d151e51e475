import fs from 'node:fs'
import path from 'node:path'
import {holdsSecret, type FileSettings} from './configuration.js'
import {guardFile} from './file-guard.js'
import type {AppEnvironment} from './locations.js'
import {replaceFile} from './replace-file.js'

/** Identifies a version of a file: any change of the file changes the stamp. */
export function stampOf(stats: fs.BigIntStats, version: string): string {
  return [version, stats.dev, stats.ino, stats.size, stats.mtimeNs, stats.ctimeNs].join(':')
}

type Entries = Record<string, {readonly stamp: string; readonly settings: FileSettings}>

/** Enough for the user file and several project files. */
const MAX_ENTRIES = 8

/**
 * Caches the checked configuration, so that a start loads neither YAML nor the schema. Files with secrets are never
 * cached; errors are ignored.
 */
export class SettingsCache {
  private readonly file: string

  constructor(
    stateFolder: string,
    private readonly user: Pick<AppEnvironment, 'uid' | 'unique'>,
  ) {
    this.file = path.join(stateFolder, 'configuration.json')
  }

  get(file: string, stamp: string): FileSettings | undefined {
    const entry = this.load()[file]
    return entry?.stamp === stamp ? entry.settings : undefined
  }

  put(file: string, stamp: string, settings: FileSettings): void {
    if (holdsSecret(settings)) return

    const {[file]: _old, ...others} = this.load()
    const kept = Object.entries(others).slice(0, MAX_ENTRIES - 1)
    try {
      fs.mkdirSync(path.dirname(this.file), {mode: 0o700, recursive: true})
      replaceFile(
        this.file,
        JSON.stringify(Object.fromEntries([[file, {stamp, settings}], ...kept])),
        this.user.unique(),
      )
    } catch {
      // Without a cache, the next start checks the file again.
    }
  }

  private load(): Entries {
    try {
      // The cache decides which commands run and where credentials are sent, so it is protected like the configuration itself.
      return guardFile(this.file, this.user.uid).length > 0
        ? {}
        : (JSON.parse(fs.readFileSync(this.file, 'utf8')) as Entries)
    } catch {
      return {}
    }
  }
}
