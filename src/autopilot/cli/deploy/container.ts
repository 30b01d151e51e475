import {errAsync, okAsync, type ResultAsync} from 'neverthrow'

import type {ContainerPlace} from '../../../cli/shell/container-files.js'
import {runInContainer} from '../../../cli/shell/container-shell.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {FOLDER, type DeployedFile} from './files.js'

/** `pct exec` passes on little of the environment. */
export const ENVIRONMENT = [
  'HOME=/root',
  'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  'LANG=C.UTF-8',
  'DEBIAN_FRONTEND=noninteractive',
]

export const PROGRAM = '/usr/local/bin/homelab'
/** What the autopilot uses: as in the image. */
const PACKAGES = 'acl attr ca-certificates iputils-ping openssh-client restic sqlite3 zstd'

/**
 * Reads lines `MODE SIZE PATH`, each followed by a file. The new folder takes the place of the old one when everything has arrived.
 * What only the container has stays: its token and the key for backups.
 */
const RECEIVE = `new="$1.new"; rm -rf "$new"; mkdir -p -m 700 "$new/secrets"; umask 077; over=
while read -r mode size path; do
  [ "$mode" != end ] || { over=yes; break; }
  mkdir -p "$(dirname "$new/$path")"
  head -c "$size" >"$new/$path"
  [ "$(wc -c <"$new/$path")" -eq "$size" ] && chmod "$mode" "$new/$path" || exit 1
done
[ "$over" = yes ] || { echo "the connection was lost" >&2; exit 1; }
for file in "$1"/secrets/*; do
  [ ! -f "$file" ] || [ -e "$new/secrets/\${file##*/}" ] || cp -p "$file" "$new/secrets/"
done
rm -rf "$1.old"; [ ! -e "$1" ] || mv "$1" "$1.old"; mv "$new" "$1"; rm -rf "$1.old"`

/** Runs scripts as root in the container of a deployed autopilot. */
export class DeployedContainer {
  constructor(readonly place: ContainerPlace) {}

  /**
   * Runs a shell script, which must succeed, and returns what it prints.
   * @param what for messages, e.g. `install the packages`
   */
  run(
    what: string,
    script: string,
    {input, words = []}: {readonly words?: readonly string[]; readonly input?: AsyncIterable<Uint8Array>} = {},
  ): ResultAsync<string, Failure> {
    const {batch, container, ssh, signal, target} = this.place
    const command = ['/usr/bin/env', ...ENVIRONMENT, '/bin/sh', '-c', script, 'sh', ...words]
    return runInContainer(ssh, container, target, {
      command,
      tty: false,
      batch,
      signal,
      stdin: input ?? 'none',
      stdout: 'keep',
      stderr: 'keep',
    }).andThen(({exitCode, stderr, stdout}) => {
      if (exitCode === 0) return okAsync(Buffer.from(stdout).toString('utf8').trim())
      if (signal.aborted) return errAsync(failure('interrupted', `interrupted: ${what}`))
      const said = Buffer.from(stderr.length > 0 ? stderr : stdout)
      const last = said.toString('utf8').trim().split('\n').slice(-3).join('; ')
      return errAsync(
        failure('conflict', `cannot ${what} in ${guestLabel(container)}: ${last || `exit code ${exitCode}`}`, {
          hint: 'Run the same command again: it continues',
        }),
      )
    })
  }

  installPackages(): ResultAsync<string, Failure> {
    const isThere = `dpkg-query -W -f '\${db:Status-Status}\\n' ${PACKAGES} 2>/dev/null | grep -cx installed`
    return this.run(
      'install packages',
      `[ "$(${isThere})" = ${PACKAGES.split(' ').length} ] || { apt-get update -q && apt-get install -q --yes --no-install-recommends ${PACKAGES}; }`,
    )
  }

  /** SHA-256 of the program in the container; empty if there is none. */
  programSum(): ResultAsync<string, Failure> {
    return this.run('look for the program', `[ ! -x ${PROGRAM} ] || sha256sum <${PROGRAM} | cut -c 1-64`)
  }

  pushProgram(content: AsyncIterable<Uint8Array>, sha256: string): ResultAsync<string, Failure> {
    return this.run(
      'copy the program',
      `cat >${PROGRAM}.new; [ "$(sha256sum <${PROGRAM}.new | cut -c 1-64)" = "$1" ] || { rm -f ${PROGRAM}.new; echo "the connection was lost" >&2; exit 1; }; chmod 755 ${PROGRAM}.new && mv ${PROGRAM}.new ${PROGRAM}`,
      {words: [sha256], input: content},
    )
  }

  /** Replaces the configuration. */
  pushFiles(files: readonly DeployedFile[]): ResultAsync<string, Failure> {
    const stream = async function* (): AsyncGenerator<Uint8Array> {
      for (const {content, isProgram, path} of files) {
        yield Buffer.from(`${isProgram === true ? 700 : 600} ${content.length} ${path}\n`)
        yield content
      }

      yield Buffer.from('end\n')
    }

    return this.run('copy the configuration', RECEIVE, {words: [FOLDER], input: stream()})
  }
}
