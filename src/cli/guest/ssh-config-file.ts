import fs from 'node:fs'
import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {replaceFile} from '../../config/replace-file.js'
import {writing} from '../../config/state/state-file.js'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab} from '../../domain/text/advice.js'

/** The first line identifies our files, so changing it makes the existing ones foreign. */
const MARKER = `# Written by ${String(homelab`proxmox ssh-config`)}, which replaces this whole file.`

/** The file of `ssh-config --to`. */
export class SshConfigFile {
  private constructor(
    readonly path: string,
    private readonly environment: AppEnvironment,
  ) {}

  /** Fails with `conflict` if something else has that name, such as the user's own SSH configuration. */
  static at(typed: string, environment: AppEnvironment): Result<SshConfigFile, Failure> {
    const file = new SshConfigFile(path.resolve(environment.cwd, typed), environment)
    if (ownerOf(file.path) !== 'other') return ok(file)
    return fail('conflict', `--to: ${file.path} exists, and was not written by ssh-config --to`, {
      hint: 'Choose a new file and add an Include line for it to ~/.ssh/config, or delete this file first',
    })
  }

  /**
   * Writes UTF-8 with mode 0600, because ssh refuses a file that the group may change. Fails with `partial` instead of
   * replacing a file with an incomplete list, and with `unexpected` if the file cannot be written.
   */
  write(text: string, isComplete: boolean): Result<void, Failure> {
    const exists = fs.existsSync(this.path)
    if (exists && !isComplete) {
      return fail('partial', `${this.path} was not replaced, because some hosts may be missing`, {
        hint: 'Try again when every node and guest can be read, or delete the file first',
      })
    }

    return writing(this.path, () => {
      fs.mkdirSync(path.dirname(this.path), {recursive: true, mode: 0o700})
      replaceFile(exists ? fs.realpathSync(this.path) : this.path, `${MARKER}\n\n${text}`, this.environment.unique())
    })
  }
}

function ownerOf(file: string): 'homelab' | 'nobody' | 'other' {
  try {
    if (fs.lstatSync(file, {throwIfNoEntry: false}) === undefined) return 'nobody'
    return fs.statSync(file).isFile() && fs.readFileSync(file, 'utf8').startsWith(MARKER) ? 'homelab' : 'other'
  } catch {
    // A broken link, or a file that cannot be read.
    return 'other'
  }
}
