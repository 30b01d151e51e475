import {Readable} from 'node:stream'
import {err, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, failAsync, type Failure} from '../../../domain/failure.js'
import {hidesVariables} from '../../../domain/guest-config/variables.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import type {Export} from '../../../services/resource/export.js'
import type {Autopilot} from '../../core/autopilot.js'
import {sinkFailure, type Stream} from '../../core/drivers/payload.js'
import {ARCHIVE_END, encodeHeader, padding} from '../../core/programs/tar-entries.js'
import type {Component} from '../../core/settings/component.js'
import {CLUSTER_EXPORT} from '../../core/settings/target.js'
import type {ServiceFiles} from '../files/kind.js'
import {fileRestorer} from '../files/restore-files.js'
import type {ServiceKind} from '../service-kind.js'

const RESTORED_FILES: ServiceFiles = {
  paths: async () => ok([]),
  checkInPlace: async () =>
    fail('not-supported', 'an export of the cluster cannot be restored in place', {
      hint: prose`Restore it to a folder with --to DIR, then run: ${homelab`proxmox apply -f DIR`}`,
    }),
}

/**
 * The internal service type under which the recovery bundle (the autopilot's and the cluster's configuration) is backed
 * up. Config files cannot use this type.
 */
export const clusterExport: ServiceKind = {
  type: CLUSTER_EXPORT,
  description: 'The daily export of the cluster configuration.',
  settings: {},
  source: (service, autopilot) => ({
    ...fileRestorer(service, RESTORED_FILES, autopilot),
    check: () =>
      autopilot.settings.monitoring.cluster ? new ResultAsync(autopilot.cluster()).map(() => undefined) : okAsync(),
    capture: () =>
      failAsync(
        'not-supported',
        'the recovery bundle (config backup) cannot be backed up like a service. The autopilot creates it separately for each backup destination',
      ),
  }),
}

/**
 * Exports the cluster configuration. Fails with the connection failure, or with the first read failure if no resource
 * could be read or the export was interrupted.
 */
export function readCluster(autopilot: Autopilot): ResultAsync<Export, Failure> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {ExportService} = await import('../../../services/resource/export.js')
    const exported = yield* pve.service(ExportService).export()
    const [gap] = exported.unreadable
    const isUseless = exported.resources.length === 0 || autopilot.signal.aborted
    return gap !== undefined && isUseless ? err(gap.failure) : ok(exported)
  })
}

/**
 * Returns one "not backed up" entry for each kind of cluster resource that could not be fully exported. They are
 * grouped by kind, because an offline node can make hundreds of resources unreadable.
 */
export function gapsIn({unreadable}: Export): Component[] {
  return [...new Set(unreadable.map(({kind}) => kind))].map((name) => {
    const gaps = unreadable.filter(({kind}) => kind === name)
    const other = gaps.find(({failure}) => !hidesVariables(failure))?.failure
    if (other !== undefined) return {name, leftOut: other.message, ...defined({remedy: other.hint})}

    const vmids = gaps.map(({id}) => id).join(', ')
    return {
      name,
      leftOut: `containers with variables are unreadable without VM.Config.Options: ${vmids}`,
      remedy: 'A deployed autopilot gets this privilege only on the containers that it backs up',
    }
  })
}

/**
 * Builds a tar archive of text files in memory. Guest notes can contain passwords, so no temporary file is written and
 * the file modes are private.
 * @param files contents by relative path, which must be ASCII and at most one folder deep
 * @param now ms since 1970
 */
export function tarOfTexts(files: ReadonlyMap<string, string>, now: number): Stream {
  const common = {uid: 0, gid: 0, mtime: String(Math.floor(now / 1000))}
  const folders = new Set([...files.keys()].flatMap((file) => file.split('/').slice(0, -1)))
  const archive = Buffer.concat([
    ...[...folders].map((name) => encodeHeader({...common, path: `/${name}`, type: 'directory', mode: 0o700, size: 0})),
    ...[...files].flatMap(([file, text]) => {
      const data = Buffer.from(text)
      const header = encodeHeader({...common, path: `/${file}`, type: 'file', mode: 0o600, size: data.length})
      return [header, data, padding(data.length)]
    }),
    ARCHIVE_END,
  ])
  return {
    format: 'tar',
    read: (sink) => ResultAsync.fromPromise(sink(Readable.from([archive])), sinkFailure).map(() => []),
  }
}
