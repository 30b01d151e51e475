import fs from 'node:fs'
import path from 'node:path'
import type {CosmiconfigResult, OptionsSync} from 'cosmiconfig'
// The public cosmiconfig() function executes .config/config.js from the working directory, and no option disables that.
import {ExplorerSync, type SearchFolder} from 'cosmiconfig/dist/ExplorerSync.js'
import {guardProjectFile} from './file-guard.js'
import type {AppEnvironment} from './locations.js'

/** In order of precedence. `homelab.yml` and `homelab.json` are absent because other tools, such as Ansible, use them. */
const PROJECT_FILES = ['.homelab.yaml', 'homelab.yaml', '.homelab.yml', '.homelab.json']

/**
 * Returns the path of the closest project file in the working directory or its parents. The file may be invalid or
 * unreadable. Returns undefined if there is none, or if project files are ignored.
 */
export function projectFile(environment: AppEnvironment): string | undefined {
  if (environment.ignoreProject === true) return undefined

  const explorer = new ProjectExplorer(environment.cwd)
  try {
    return explorer.search(environment.cwd)?.filepath
  } catch (error) {
    if (explorer.candidate === undefined) throw error
    // loadConfiguration reports why the file cannot be used.
    return explorer.candidate
  }
}

/** Adapts cosmiconfig's search to folders that may contain a hostile repository. */
class ProjectExplorer extends ExplorerSync {
  /** The file that cosmiconfig is about to read. */
  candidate: string | undefined

  constructor(cwd: string) {
    super({
      moduleName: 'homelab',
      searchPlaces: PROJECT_FILES,
      searchStrategy: 'global',
      stopDir: path.parse(cwd).root,
      ignoreEmptySearchPlaces: false,
      // readSettingsFile parses the file later, and only if it has changed. cosmiconfig therefore never sees `$import`.
      loaders: {default: () => ({})},
      transform: (result) => result,
    })
  }

  /** Skips inaccessible folders, and cosmiconfig's global folder, where it would search for scripts. */
  protected override getGlobalDirs(start: string): SearchFolder[] {
    return [...super.getGlobalDirs(start)].filter((folder) => !folder.isGlobalConfig && fs.existsSync(folder.path))
  }

  /** Ends the search at a file that cosmiconfig would read forever (a link to /dev/zero) or silently skip. */
  protected override getSearchPlacesForDir(folder: SearchFolder): string[] {
    const files = super.getSearchPlacesForDir(folder)
    this.candidate = files.find((file) => fs.existsSync(file))
    if (this.candidate === undefined) return []
    if (guardProjectFile(this.candidate).length > 0) throw new Error(`${this.candidate} is not safe to read`)

    fs.accessSync(this.candidate, fs.constants.R_OK)
    return [this.candidate]
  }
}

/** cosmiconfig ships this class without type declarations. */
declare module 'cosmiconfig/dist/ExplorerSync.js' {
  export interface SearchFolder {
    readonly path: string
    readonly isGlobalConfig: boolean
  }

  export class ExplorerSync {
    constructor(options: Partial<OptionsSync> & {moduleName: string})
    search(from: string): CosmiconfigResult
    protected getGlobalDirs(start: string): Iterable<SearchFolder>
    protected getSearchPlacesForDir(folder: SearchFolder): string[]
  }
}
