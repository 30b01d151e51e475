import path from 'node:path'

/** Determines the config and state folders. */
export interface AppEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  readonly home: string
  /** oclif's folders for this program. */
  readonly configDir: string
  readonly dataDir: string
  /** The user's numeric id; absent on systems without one. */
  readonly uid?: number | undefined
  /** Program version; part of the cache key. */
  readonly version: string
  /** Ignore project files; use only the user's own configuration. */
  readonly ignoreProject?: boolean
  /** Returns a text that no other process uses at this time, for names of temporary files. */
  unique(): string
}

/** The folder of the user's configuration: `HOMELAB_CONFIG_DIR`, else the system's usual place. */
export function configFolder({configDir, cwd, env}: AppEnvironment): string {
  const override = env.HOMELAB_CONFIG_DIR
  return override ? path.resolve(cwd, override) : configDir
}

export function userFile(environment: AppEnvironment): string {
  return path.join(configFolder(environment), 'config.yaml')
}

/** The folder of secrets that a login stores, one file each. */
export function secretsFolder(environment: AppEnvironment): string {
  return path.join(configFolder(environment), 'secrets')
}

/** `HOMELAB_STATE_DIR`, else `state` in `HOMELAB_CONFIG_DIR`, else oclif's data folder. */
export function stateFolder(environment: AppEnvironment): string {
  const {cwd, dataDir, env} = environment
  if (env.HOMELAB_STATE_DIR) return path.resolve(cwd, env.HOMELAB_STATE_DIR)
  return env.HOMELAB_CONFIG_DIR ? path.join(configFolder(environment), 'state') : dataDir
}

/** Converts the name of a context to the start of the names of its state files. */
export function fileNameOf(context: string): string {
  return context.replace(/[^\w.-]/g, '_')
}

/** Replaces a leading `~` with the home folder. PowerShell does not do that, and nothing does in a file or at a prompt. */
export function expandHome(file: string, home: string): string {
  const isInHome = file === '~' || file.startsWith('~/') || file.startsWith(`~${path.sep}`)
  return isInHome ? path.join(home, file.slice(1)) : file
}
