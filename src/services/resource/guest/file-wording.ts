import {defined} from '../../../domain/defined.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {Failure} from '../../../domain/failure.js'
import {mapText} from '../../../domain/text/advice.js'
import type {Assessment} from '../kind.js'

/** The keys that a flag can stand for, unless a key has the flag's name. VMs have other keys than containers. */
const KEYS_BY_FLAG = dictionary<readonly string[]>({
  cicustom: ['cloudInit.custom'],
  disk: ['disks', 'mounts'],
  dns: ['cloudInit.dns'],
  feature: ['features'],
  gateway: ['cloudInit.gateway'],
  gateway6: ['cloudInit.gateway6'],
  ip: ['cloudInit.ip'],
  ip6: ['cloudInit.ip6'],
  mount: ['mounts'],
  net: ['nets'],
  'no-download': ['download: false'],
  search: ['cloudInit.searchDomain', 'searchDomain'],
  'ssh-key': ['cloudInit.sshKeys', 'sshKeys'],
  upgrade: ['cloudInit.upgrade'],
  user: ['cloudInit.user'],
})

/** Alternatives that a file cannot express. */
const FLAG_ONLY = /(?:,? or (?:add )?|\. To [^.]*)--(?:allow-duplicate|if-not-exists|no-ssh-key|overcommit|replace)\b/g
const FLAG = /(?<![^\s(])--([a-z][a-z\d-]*)(?: FILE\b)?/g

/** Rewords the checks that `apply` shares with commands such as `vm create`, to name the keys of a file instead of flags. */
export class FileWording {
  /** @param keys the top-level keys that the file can have */
  constructor(private readonly keys: readonly string[]) {}

  failure(cause: Failure): Failure {
    // A failed task quotes the flags of programs on the node.
    const message = cause.kind === 'task-failed' ? cause.message : this.reword(cause.message)
    const hint = cause.hint && mapText(cause.hint, (text) => this.reword(text))
    return {...cause, message, ...defined({hint})}
  }

  assessment({notes = [], refusals = [], warnings = [], ...rest}: Assessment): Assessment {
    return {
      ...rest,
      notes: notes.map((note) => this.reword(note)),
      refusals: refusals.map((refusal) => ({...refusal, failure: this.failure(refusal.failure)})),
      warnings: warnings.map((warning) => mapText(warning, (text) => this.reword(text))),
    }
  }

  private reword(text: string): string {
    return text.replaceAll(FLAG_ONLY, '').replaceAll(FLAG, (flag, name: string) => {
      const key = this.keyFor(name)
      return key === undefined ? flag : `"${key}"`
    })
  }

  private keyFor(flag: string): string | undefined {
    if (flag === 'password-stdin') return 'passwordFile'

    const sameName = this.keys.find((key) => key.toLowerCase() === flag.replaceAll('-', ''))
    return sameName ?? KEYS_BY_FLAG[flag]?.find((path) => this.keys.includes(path.replace(/\W.*/, '')))
  }
}
