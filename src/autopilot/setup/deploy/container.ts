import {Readable} from 'node:stream'
import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import type {ContainerConnection} from '../../../cli/shell/container-files.js'
import {runInContainer} from '../../../cli/shell/container-shell.js'
import {failure, type Failure} from '../../../domain/failure.js'
import {guestLabel} from '../../../domain/guest.js'
import {SCRIPT_ENVIRONMENT} from '../../../domain/shell/container-environment.js'
import {shellScript} from '../../../domain/shell/script.js'
import {shellLine} from '../../../domain/text/shell-words.js'
import {DEPLOYED_MIRRORS} from '../../platforms/files/temporary.js'
import {FOLDER, type DeployedFile} from './files.js'
import receiveConfig from './scripts/receive-config.sh'

/** The deployed autopilot finds its files through HOME. */
export const ENVIRONMENT = ['HOME=/root', ...SCRIPT_ENVIRONMENT]

export const PROGRAM = '/usr/local/bin/homelab'
/** Debian packages that the autopilot needs. The Docker image installs the same ones. */
const PACKAGES = 'acl attr ca-certificates iputils-ping openssh-client python3 restic zstd'
/** Debian 13 deletes old files in /var/tmp, which would include the placeholders of unchanged files. */
const KEEP_MIRRORS = `echo 'x ${DEPLOYED_MIRRORS}' >/etc/tmpfiles.d/homelab.conf`

const RECEIVE = shellScript([receiveConfig])

interface ScriptInput {
  readonly words?: readonly string[]
  readonly input?: AsyncIterable<Uint8Array>
}

/** Runs scripts as root in the container of a deployed autopilot. */
export class DeployedContainer {
  constructor(readonly place: ContainerConnection) {}

  /**
   * Runs a shell script in the container and returns its output. Fails with `conflict` if the script fails, or with
   * `interrupted`.
   * @param what the step's name in error messages, e.g. `install packages`
   */
  run(what: string, script: string, {input, words = []}: ScriptInput = {}): ResultAsync<string, Failure> {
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

      const output = Buffer.from(stderr.length > 0 ? stderr : stdout)
      const last = output.toString('utf8').trim().split('\n').slice(-3).join('; ')
      return errAsync(
        failure('conflict', `cannot ${what} in ${guestLabel(container)}: ${last || `exit code ${exitCode}`}`, {
          hint: 'Run the same command again to continue from this step',
        }),
      )
    })
  }

  /** Like `run`, but sends the script's arguments through stdin, because the length of a command line is limited. */
  runWithWords(what: string, script: string, words: readonly string[]): ResultAsync<string, Failure> {
    const input = Readable.from([Buffer.from(shellLine(words))])
    return this.run(what, `eval "set -- $(cat)"\n${script}`, {input})
  }

  installPackages(): ResultAsync<string, Failure> {
    const countInstalled = `dpkg-query -W -f '\${db:Status-Status}\\n' ${PACKAGES} 2>/dev/null | grep -cx installed`
    return this.run(
      'install packages',
      `${KEEP_MIRRORS}; [ "$(${countInstalled})" = ${PACKAGES.split(' ').length} ] || { apt-get update -q && apt-get install -q --yes --no-install-recommends ${PACKAGES}; }`,
    )
  }

  /** True if the container can open a TCP connection to an HTTPS URL within five seconds. */
  reaches(url: string): ResultAsync<boolean, Failure> {
    const {hostname, port} = new URL(url)
    const words = [hostname.replaceAll(/[[\]]/g, ''), port || '443']
    return this.run(`connect to ${url}`, `timeout 5 bash -c 'exec 3<>"/dev/tcp/$1/$2"' bash "$@"`, {words})
      .map(() => true)
      .orElse((failed) => (failed.kind === 'conflict' ? okAsync(false) : errAsync(failed)))
  }

  /** Returns the SHA-256 of the homelab binary in the container; an empty string if the binary is missing. */
  programSum(): ResultAsync<string, Failure> {
    return this.run('check the homelab binary', `[ ! -x ${PROGRAM} ] || sha256sum <${PROGRAM} | cut -c 1-64`)
  }

  pushProgram(content: AsyncIterable<Uint8Array>, sha256: string): ResultAsync<string, Failure> {
    return this.run(
      'copy the homelab binary',
      `cat >${PROGRAM}.new; [ "$(sha256sum <${PROGRAM}.new | cut -c 1-64)" = "$1" ] || { rm -f ${PROGRAM}.new; echo "the connection was lost" >&2; exit 1; }; chmod 755 ${PROGRAM}.new && mv ${PROGRAM}.new ${PROGRAM}`,
      {words: [sha256], input: content},
    )
  }

  /** Uploads the given files to the autopilot's container, where they replace a folder. */
  pushFiles(files: readonly DeployedFile[], folder = FOLDER): ResultAsync<string, Failure> {
    const stream = async function* (): AsyncGenerator<Uint8Array> {
      for (const {content, isProgram, path} of files) {
        yield Buffer.from(`${isProgram === true ? 700 : 600} ${content.length} ${path}\n`)
        yield content
      }

      yield Buffer.from('end\n')
    }

    return this.run('copy the configuration', RECEIVE, {words: [folder], input: stream()})
  }
}
