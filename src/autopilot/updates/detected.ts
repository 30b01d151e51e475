import {err, ok, type Result} from 'neverthrow'
import {bootId} from '../../config/process/identity.js'
import {fail, type Failure} from '../../domain/failure.js'
import {namedScript} from '../../domain/shell/script-name.js'
import {shellScript} from '../../domain/shell/script.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {
  NEEDS_OWN_KEY,
  OWN_GUEST,
  PACKAGE_MANAGERS,
  type Installer,
  type PackageManager,
} from '../core/settings/update.js'
import type {Execute, ProgramInstaller} from './installer.js'
import findPackageManager from './scripts/find-package-manager.sh'

const FIND = namedScript('find-package-manager', shellScript([findPackageManager]))

/** Returns an installer that asks the guest for its package manager when it first needs one. */
export function detectingInstaller(execute: Execute, create: (manager: PackageManager) => ProgramInstaller): Installer {
  let manager: PackageManager | undefined
  const withManager = async <T>(
    work: (installer: ProgramInstaller) => Promise<Result<T, Failure>>,
  ): Promise<Result<T, Failure>> => {
    const found = manager === undefined ? (await execute(FIND)).andThen(parseManager) : ok(manager)
    if (found.isErr()) return err(found.error)

    manager = found.value
    return work(create(manager))
  }

  // Probes use no package manager, and must also work after the rollback of a guest that was never asked.
  const prober = create('apt')
  return {
    async whySkipped() {
      const asked = await withManager(async () => ok(undefined))
      // A run retries a locked guest within its window.
      return asked.orElse((failed) =>
        ['interrupted', 'locked'].includes(failed.kind) ? err(failed) : ok(failed.message),
      )
    },
    isAllOrNothing: () => manager === 'apk',
    available: () => withManager((installer) => installer.available()),
    applyAge: (found, rule) => withManager((installer) => installer.applyAge(found, rule)),
    apply: (run, again, only) => withManager((installer) => installer.apply(run, again, only)),
    needsReboot: () => withManager((installer) => installer.needsReboot()),
    baseline: () => prober.baseline(),
    probe: (baseline) => prober.probe(baseline),
  }
}

function parseManager(output: string): Result<PackageManager, Failure> {
  const [name, boot, role] = trimmedLines(output).at(-1)?.split(' ') ?? []
  // A rollback would stop the autopilot half-way, and rewind its state.
  if (boot === bootId()) return fail('refused', OWN_GUEST)
  // A rollback would discard what its clients wrote. The API does not name the server of a share in a node's fstab.
  if (role === 'shares') return fail('refused', `it runs an NFS or SMB server, ${NEEDS_OWN_KEY}`)

  const manager = PACKAGE_MANAGERS.find((known) => known === name)
  return manager === undefined ? fail('not-supported', 'it is not updated with apt, dnf or apk') : ok(manager)
}
