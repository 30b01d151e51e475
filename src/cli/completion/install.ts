import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {COMPLETION_SCRIPTS, SHELLS, type Shell} from './scripts.js'

export interface Installed {
  readonly shell: Shell
  /** File with the completion script. */
  readonly file: string
  /** Profile of the shell that loads the script; absent if the shell finds it by itself. */
  readonly profile?: string
  readonly changed: boolean
}

/** The user's login shell, from `$SHELL`. */
export function loginShell({env}: AppEnvironment): Shell | undefined {
  const name = path.basename(env['SHELL'] ?? '')
  return SHELLS.find((shell) => shell === name)
}

/**
 * Installs the completion script, and adds a line that loads it to the shell's profile, unless both exist. Fails with
 * `usage` for PowerShell, or if a file cannot be written.
 */
export function installCompletion(
  shell: Shell,
  environment: AppEnvironment,
  dryRun: boolean,
): Result<Installed, Failure> {
  const {dataDir, env, home} = environment
  if (shell === 'powershell') {
    return fail('usage', 'the PowerShell profile has to be edited by hand', {
      hint: prose`add this line to $PROFILE: ${homelab`completion powershell | Out-String | Invoke-Expression`}`,
    })
  }

  const file = {
    bash: path.join(dataDir, 'completion.bash'),
    fish: path.join(env['XDG_CONFIG_HOME'] || path.join(home, '.config'), 'fish/completions/homelab.fish'),
    zsh: path.join(dataDir, 'zsh/_homelab'),
  }[shell]
  const source = `[ -f ${shellWord(file)} ] && . ${shellWord(file)}`
  // The profile may call compinit again later, which only keeps the completions found in these folders.
  const load = shell === 'zsh' ? `fpath=(${shellWord(path.dirname(file))} $fpath)\n${source}` : source
  const profile = {
    bash: path.join(home, '.bashrc'),
    fish: undefined,
    zsh: path.join(env['ZDOTDIR'] || home, '.zshrc'),
  }[shell]
  try {
    const isNew = read(file) !== COMPLETION_SCRIPTS[shell]
    const loads = profile === undefined || read(profile).includes(file)
    if (!dryRun && isNew) {
      fs.mkdirSync(path.dirname(file), {recursive: true, mode: 0o755})
      fs.writeFileSync(file, COMPLETION_SCRIPTS[shell])
    }

    if (!dryRun && !loads) fs.appendFileSync(profile, `\n# Completion for homelab\n${load}\n`)
    return ok({shell, file, ...(profile !== undefined && {profile}), changed: isNew || !loads})
  } catch (error) {
    return fail('usage', `cannot install the completion: ${(error as Error).message}`)
  }
}

function read(file: string): string {
  return fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : ''
}
