import os from 'node:os'
import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {knownHostName, knownHostsFiles} from '../../../domain/guest-config/host-keys.js'
import type {SshEndpoint} from '../../../domain/shell/ssh-command.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from './program.js'

/** Matches a line of known_hosts: its marker, the host names or their hash, and the key with its comment. */
const KNOWN_KEY = /^(?:(@cert-authority|@revoked)\s+)?[^#@\s]\S*\s+((?:ssh|ecdsa)-.+)/
/** ssh-keygen exits with 1 if the file lacks the host, and with 255 if the file does not exist. */
const LOOKUP_EXIT_CODES = [0, 1, 255]

/**
 * Returns the keys that the user's known_hosts files have for a server, as lines for the known_hosts of another
 * machine. It never contacts the server. Fails with `not-supported` if ssh-keygen is not installed.
 * @param settings the output of `ssh -G` for the server
 */
export function trustedHostKeys(
  endpoint: SshEndpoint,
  settings: string,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const alias = /^hostkeyalias (\S+)/m.exec(settings)?.[1]
  const address = knownHostName(endpoint)
  // Like ssh, fall back to the entry without a port.
  const names = alias === undefined ? new Set([address, endpoint.host]) : [alias]
  return safeTry(async function* () {
    const keys: string[] = []
    for (const name of names) {
      for (const file of knownHostsFiles(settings)) {
        // ssh-keygen also finds hashed names and patterns.
        const lookup = {command: 'ssh-keygen', args: ['-F', name, '-f', expandSshPath(file)]}
        const found = yield* await programs.run(lookup, {accepted: LOOKUP_EXIT_CODES})
        for (const line of trimmedLines(found)) {
          const [, marker, key] = KNOWN_KEY.exec(line) ?? []
          if (key !== undefined) keys.push(compact([marker, address, key]).join(' '))
        }
      }

      if (keys.some((line) => !line.startsWith('@revoked'))) return ok(keys)
    }

    return ok([])
  })
}

/** Expands `~` the way ssh does: to the account's home folder, not to $HOME. */
export function expandSshPath(file: string): string {
  return file.startsWith('~/') ? path.join(os.userInfo().homedir, file.slice(2)) : file
}
