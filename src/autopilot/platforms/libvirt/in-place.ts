import {posix} from 'node:path'
import type {Element} from '@xmldom/xmldom'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Payload, Stream} from '../../core/drivers/payload.js'
import type {Restorer, RestoreRequest} from '../../core/drivers/restorer.js'
import {isWithin} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {ServiceFiles} from '../files/kind.js'
import {withLinkTargets} from '../files/paths.js'
import {fileRestorer} from '../files/restore-files.js'
import {DomainArchive, unusable} from './archive.js'
import {domainFiles} from './capture.js'
import {CONFIG_FOLDER, definitionFile, disksOf, nvramOf, tpmCandidates, UNRAID_DOMAINS} from './definition.js'
import {chainOf} from './inventory.js'
import {isOverlay, withoutRun} from './overlays.js'
import {domainOf, SHUT_OFF, type Domain} from './virsh.js'
import {textAt} from './xml.js'

const DEFAULT_FOLDERS = [CONFIG_FOLDER, '/var/lib/libvirt']
/** Shell script that saves the definition of the domain $1 to the file $2. */
const SAVE_DEFINITION =
  'virsh dumpxml --domain "$1" --inactive --security-info >"$2.new" && mv -- "$2.new" "$2" || { rm -f -- "$2.new"; exit 1; }'
/**
 * Shell script that registers a VM with libvirt from the XML file $1, if that file exists. It is missing when a restore
 * is undone and the VM did not exist before that restore.
 */
const DEFINE = '[ ! -e "$1" ] || { virsh define "$1" && rm -f -- "$1"; }'

/**
 * Returns the restorer that writes a libvirt VM's files to a folder, or over the originals. It treats the VM's XML
 * definition as one of these files, so that `--undo` can revert the definition too.
 */
export function domainFileRestorer(service: ServiceSettings, autopilot: Autopilot): Restorer {
  const domain = domainOf(service, autopilot.programs)
  const file = definitionFile(domain.name)

  function restorerFor(archive: DomainArchive | undefined, isUndo = false): Restorer {
    const files: ServiceFiles = {
      ...domainFiles,
      // `archive` is always set when this callback runs, because the restore has read the whole backup by then.
      restorable: async () => restorablePaths(service, domain, archive ?? new DomainArchive()),
      foreignHint: ({name}) =>
        `If the disks of the VM belong in that folder, add the folder to backup_paths of ${name}. To inspect the backup, restore it with --to DIR`,
      beforeRestore: async () =>
        safeTry(async function* () {
          if (!(yield* domain.exists())) return ok()

          yield* checkOff(service, domain)
          // An interrupted `--undo` may already have put the VM's old XML definition in this file. Do not overwrite it
          // with the current definition.
          if (isUndo && (yield* domain.host.firstExisting([file])) !== undefined) return ok()
          return domain.host.shell(SAVE_DEFINITION, [domain.name, file]).map(() => undefined)
        }),
      afterRestore: async () => domain.host.shell(DEFINE, [file]).map(() => undefined),
    }
    return fileRestorer(service, files, autopilot)
  }

  return {
    ...restorerFor(undefined),
    planRestore: (request) =>
      safeTry(async function* () {
        const plan = yield* restorerFor(undefined).planRestore(request)
        if (!request.inPlace || request.undo !== undefined || (yield* overwritesData(domain, request))) return ok(plan)

        const text = `would restore the deleted VM ${domain.name} from ${shortBackupId(request.backup.id)}`
        return ok({preview: plan.preview, text, warnings: plan.warnings})
      }),
    restore(request, context) {
      if (!request.inPlace || request.undo !== undefined) return restorerFor(undefined, true).restore(request, context)

      const archive = new DomainArchive()
      const open: RestoreRequest['open'] = () => request.open().map((payload) => inspected(payload, archive))
      return safeTry(async function* () {
        const before = yield* domain.persistentIfExists()
        const restored = yield* restorerFor(archive).restore({...request, open}, context)
        const unused = imagesOf(before).filter((path) => isOverlay(path) && !archive.paths.has(path))
        const warnings = unused.map(
          (path) => `${path} is no longer used by the VM; keep it only if you may want to undo this restore (--undo)`,
        )
        return ok(unused.length === 0 ? restored : {...restored, warnings: [...(restored.warnings ?? []), ...warnings]})
      })
    },
  }
}

/** True if restoring a libvirt VM would overwrite existing data. Even a deleted VM may have left its disks behind. */
function overwritesData(domain: Domain, {backup: {components}}: RestoreRequest): ResultAsync<boolean, Failure> {
  return safeTry(async function* () {
    if (components === undefined || (yield* domain.exists())) return ok(true)

    const paths = components.map(({name}) => name).filter((name) => name.startsWith('/'))
    return ok((yield* domain.host.firstExisting(paths)) !== undefined)
  })
}

function inspected({stream}: Payload, archive: DomainArchive): Payload {
  if (stream === undefined) return {}

  const read: Stream['read'] = (sink) => stream.read((bytes) => sink(archive.through(bytes, (entry) => entry)))
  return {stream: {format: stream.format, read}}
}

/**
 * Fails with `refused` if the libvirt VM is not shut off, or if it has a saved memory state. That state would not match
 * the restored disks.
 */
function checkOff({name}: ServiceSettings, domain: Domain): ResultAsync<void, Failure> {
  const action = `cannot replace the disks of ${name}`
  return safeTry(async function* () {
    const state = yield* domain.state()
    if (state !== SHUT_OFF) {
      return fail('refused', `${action}: the VM is ${state}`, {
        hint: prose`Shut the VM down first: ${homelab`autopilot stop ${name}`}`,
      })
    }

    if (!/^Managed save:\s+yes/m.test(yield* domain.virsh('dominfo'))) return ok()
    return fail('refused', `${action}: libvirt has a saved memory state for the VM`, {
      hint: 'Start the VM and shut it down, or discard its saved memory state with virsh managedsave-remove',
    })
  })
}

function imagesOf(definition: Element | undefined): string[] {
  return (definition === undefined ? [] : disksOf(definition)).flatMap(({images}) => images.map(({path}) => path))
}

/**
 * Returns the disk images that a VM writes to. If the autopilot has added a temporary qcow2 overlay, the image below it
 * counts too, because the overlay is merged into it later.
 */
function writtenImages(definition: Element): string[] {
  const writable = disksOf(definition).filter(({isReadOnly}) => !isReadOnly)
  return compact(writable.map(({images}) => images.find(({path}) => !isOverlay(path))?.path))
}

/**
 * Returns the paths that a restore of this VM may write to. Fails with `refused` if libvirt would reject the restored
 * definition.
 */
function restorablePaths(
  service: ServiceSettings,
  domain: Domain,
  archive: DomainArchive,
): ResultAsync<string[], Failure> {
  const {host} = domain
  const stored = [...archive.paths]
  return safeTry(async function* () {
    const present = yield* domain.persistentIfExists()
    if (stored.length > 0) yield* checkIdentity(domain, present, archive)

    const own = present === undefined ? [] : await filesOf(domain, present)
    if (stored.length > 0) yield* checkOtherDomains(domain, archive, own)

    const overlays = stored.filter((path) => own.includes(withoutRun(path)))
    // On Unraid, let the restore write to the VM's folder in /mnt/user/domains, if that share is available. List the
    // VM's folder rather than the share: the share can be a symbolic link, and a restore does not follow a listed path
    // that is itself a link.
    const inShare = stored.filter((path) => isWithin(posix.dirname(path), UNRAID_DOMAINS))
    const hasShare = inShare.length > 0 && (yield* host.firstExisting([UNRAID_DOMAINS])) !== undefined
    const depth = UNRAID_DOMAINS.split('/').length + 1
    const shared = hasShare ? inShare.map((path) => path.split('/', depth).join('/')) : []
    return ok([...own, ...overlays, ...shared, ...(service.restorePaths ?? []), ...DEFAULT_FOLDERS])
  })
}

/**
 * Returns the paths of a libvirt VM's files. Missing or damaged disk images are not an error, because the VM must still
 * be restorable.
 */
async function filesOf({host}: Domain, definition: Element): Promise<readonly string[]> {
  const paths = [...imagesOf(definition), ...tpmCandidates(definition), nvramOf(definition)?.path]
  for (const disk of disksOf(definition)) {
    for (const {dataFile, path} of await chainOf(host, disk).unwrapOr([])) paths.push(path, dataFile)
  }

  const files = [...new Set(compact(paths))]
  return withLinkTargets(files, host.host, host.programs)
}

/**
 * Fails with `refused` if a restore would overwrite a disk of another libvirt VM. That includes the original VM if it
 * has been renamed.
 * @param own the current files of the VM being restored, which may always be overwritten
 */
function checkOtherDomains(
  {host, name}: Domain,
  archive: DomainArchive,
  own: readonly string[],
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const uuid = textAt(yield* archive.definition(), 'uuid')
    for (const other of (yield* host.domainNames()).filter((listed) => listed !== name)) {
      const definition = yield* host.domain(other).persistent()
      if (textAt(definition, 'uuid') === uuid) {
        return fail('refused', `cannot restore ${name}: the VM is now named ${other}`, {
          hint: `Use --as NAME, or rename the VM to ${name} again`,
        })
      }

      const shared = writtenImages(definition).find((path) => archive.paths.has(path) && !own.includes(path))
      if (shared !== undefined) {
        return fail('refused', `cannot overwrite ${shared}: it is a disk of the VM ${other}`, {
          hint: 'Use --as NAME, or detach the disk from that VM',
        })
      }
    }

    return ok()
  })
}

function checkIdentity(
  {name}: Domain,
  present: Element | undefined,
  archive: DomainArchive,
): ResultAsync<void, Failure> {
  return archive.definition().andThen((saved) => {
    if (textAt(saved, 'name') !== name || !archive.files.has(definitionFile(name))) {
      return err({...unusable(`this is a backup of ${textAt(saved, 'name')}, not of ${name}`), hint: 'Use --as NAME'})
    }

    if (present === undefined || textAt(present, 'uuid') === textAt(saved, 'uuid')) return ok()
    return fail('refused', `cannot overwrite ${name}: the backup is of an earlier VM with the same name`, {
      hint: 'Use --as NAME, or delete the current VM first',
    })
  })
}
