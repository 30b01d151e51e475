import type {Element} from '@xmldom/xmldom'
import {ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {volumeLayersOf} from './definition.js'
import {attribute, find, parseDomain} from './xml.js'

/**
 * The start of every libvirt script. It sets the C locale, because virsh translates states and errors, and a private
 * umask, because the files contain a guest's secrets.
 */
const PRELUDE = `export LC_ALL=C; umask 077
virsh() { command virsh --connect qemu:///system --quiet "$@"; }
`
/** Limits the output of a script, because an untrusted guest agent can print any amount. */
const MAX_OUTPUT_BYTES = 2 ** 24

/** Shell script that prints the path of the volume $2 in the pool $1, if the pool is active and the volume is a file. */
const VOLUME_FILE = `if virsh vol-info --pool "$1" --vol "$2" 2>/dev/null | grep -qx 'Type: *file'; then
  virsh vol-path --pool "$1" --vol "$2"
fi`

export const SHUT_OFF = 'shut off'

/**
 * A host that runs libvirt: either this machine, or a remote one reached over SSH. Commands on it can fail with
 * `task-failed` or `unreachable`.
 */
export class LibvirtHost {
  constructor(
    readonly host: RemoteHost | undefined,
    readonly programs: Programs,
  ) {}

  /** Returns a copy of this host object whose commands still run after Ctrl-C. Use it for cleanup. */
  uninterruptible(): LibvirtHost {
    return new LibvirtHost(this.host, this.programs.uninterruptible())
  }

  /**
   * Runs a shell script on the host, with `virsh` set up to connect to libvirt. The script must be a constant: pass all
   * variable data in `args` or `input`.
   */
  shell(script: string, args: readonly string[] = [], input = ''): ResultAsync<string, Failure> {
    const program = {command: 'sh', name: 'libvirt', args: ['-c', PRELUDE + script, 'sh', ...args], host: this.host}
    return new ResultAsync(this.programs.run(program, {input, mostBytes: MAX_OUTPUT_BYTES}))
  }

  /** Returns the first of these paths that exists. */
  firstExisting(paths: readonly string[]): ResultAsync<string | undefined, Failure> {
    const script = 'for path; do [ ! -e "$path" ] || { printf %s "$path"; break; }; done'
    return this.shell(script, paths).map((path) => path || undefined)
  }

  domainNames(): ResultAsync<string[], Failure> {
    return this.shell('virsh list --all --name').map((text) => trimmedLines(text))
  }

  /** Creates or replaces a domain. The definition may contain passwords, so it is passed on stdin. */
  define(definition: Element): ResultAsync<unknown, Failure> {
    return this.shell('cat | virsh define /dev/stdin', [], definition.toString())
  }

  /** Parses the definition of a domain of this host. Disks of type `volume` that are files become disks of type `file`. */
  readDefinition(text: string): ResultAsync<Element, Failure> {
    const fileOf = (pool = '', volume = '') => this.shell(VOLUME_FILE, [pool, volume])
    return safeTry(async function* () {
      const definition = yield* parseDomain(text)
      for (const layer of volumeLayersOf(definition)) {
        const source = find(layer, 'source')!
        const file = (yield* fileOf(attribute(source, 'pool'), attribute(source, 'volume'))).trim()
        if (!file.startsWith('/')) continue

        layer.setAttribute('type', 'file')
        for (const name of ['mode', 'pool', 'volume']) source.removeAttribute(name)

        source.setAttribute('file', file)
      }

      return ok(definition)
    })
  }

  domain(name: string): Domain {
    return new Domain(this, name)
  }
}

/** A virtual machine, which libvirt calls a domain. It may not exist. */
export class Domain {
  constructor(
    readonly host: LibvirtHost,
    readonly name: string,
  ) {}

  virsh(command: string, ...args: readonly string[]): ResultAsync<string, Failure> {
    return this.host.shell('virsh "$@"', [command, '--domain', this.name, ...args])
  }

  exists(): ResultAsync<boolean, Failure> {
    return this.host.domainNames().map((names) => names.includes(this.name))
  }

  /** Returns the VM's state, such as `running`, `paused` or `shut off`. */
  state(): ResultAsync<string, Failure> {
    return this.virsh('domstate').map((text) => text.trim())
  }

  /** Returns the VM's live XML definition, with the devices and images that it currently uses. */
  current(): ResultAsync<Element, Failure> {
    return this.virsh('dumpxml').andThen((text) => this.host.readDefinition(text))
  }

  /** Returns the XML definition that the VM will use at its next start, including passwords. */
  persistent(): ResultAsync<Element, Failure> {
    return this.virsh('dumpxml', '--inactive', '--security-info').andThen((text) => this.host.readDefinition(text))
  }

  /** Returns the XML definition for the VM's next start, or undefined if the VM was deleted. */
  persistentIfExists(): ResultAsync<Element | undefined, Failure> {
    return this.exists().andThen((exists) => (exists ? this.persistent() : ok(undefined)))
  }

  /** Powers the VM off immediately, without shutting down its operating system. */
  destroy(): ResultAsync<unknown, Failure> {
    return this.state().andThen((state) => (state === SHUT_OFF ? ok('') : this.virsh('destroy')))
  }
}

/** Returns the libvirt domain (virtual machine) of a service. */
export function domainOf({domain = '', host}: ServiceSettings, programs: Programs): Domain {
  return new LibvirtHost(host, programs).domain(domain)
}

/** Extracts the run ID from the name of a restore test's VM. Returns undefined for any other VM. */
export function runOfTestGuest(name: string): string | undefined {
  return /^test-.*-(\d{8}-\d{6}-[0-9a-z]{4})$/.exec(name)?.[1]
}
