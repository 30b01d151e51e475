import {ok, ResultAsync} from 'neverthrow'
import {hasOnAllGuests} from '../../domain/access/privileges.js'
import {refersTo} from '../../domain/device/volume-references.js'
import {fail, type Failure} from '../../domain/failure.js'
import {FILE_KINDS, fileLabel, type FileContent, type VolumeFile} from '../../domain/file/file.js'
import {cached} from '../../domain/memoize.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {VolumeUseService} from '../guest/volume-use.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {FileTransfers} from './arrival.js'
import {VolumeFileService} from './files.js'

/** The tasks that can read a file. No configuration names it until they end. */
const READERS: Readonly<Record<FileContent, readonly string[]>> = {
  import: ['qmcreate', 'qmconfig'],
  iso: ['qmcreate', 'qmconfig', 'qmclone', 'qmrestore'],
  vztmpl: ['vzcreate'],
}

/** Describes `OutdatedFiles.delete` for a preview. */
export function deletionSteps(files: readonly VolumeFile[] = []): string[] {
  return files.map(({volume}) => `delete the outdated ${volume}, unless it is in use`)
}

/** Deletes the downloads that a newer version has replaced. */
export class OutdatedFiles extends Service {
  /** The guests of one command wait for one deletion, so that their own tasks do not look like users of the file. */
  private readonly deletions = new Map<string, Promise<void>>()

  /**
   * Deletes each file that nothing uses, and warns if that fails. The next download tries again.
   * @param files only files whose name proves that homelab has made them
   */
  async delete(content: FileContent, files: readonly VolumeFile[], options: WaitOptions): Promise<void> {
    for (const file of files) {
      await cached(this.deletions, fileLabel(file), () => this.deleteUnused(content, file, options))
    }
  }

  private async deleteUnused(content: FileContent, file: VolumeFile, options: WaitOptions): Promise<void> {
    const {name, nodes, volume} = file
    const [node = ''] = nodes
    const deleted = await this.steps<unknown>(async function* () {
      if (!(yield* this.isUsed(content, file))) {
        return await this.pve.service(VolumeFileService).delete(content, file, {...options, detach: false})
      }

      options.onNote?.(`keeping the outdated ${fileLabel(file)}, which may be in use`)
      return ok()
    })
    if (deleted.isOk()) return

    // Another job may have deleted it first.
    const left = await this.pve.service(FileTransfers).findExisting({content, name, place: {...file, node}})
    if (left.isOk() && left.value === undefined) return

    const command = homelab`proxmox ${FILE_KINDS[content].topic} delete ${volume} --node ${node}`
    options.onWarning?.(prose`the outdated ${volume} remains: ${deleted.error.message}. To delete it: ${command}`)
  }

  private isUsed(content: FileContent, file: VolumeFile): ResultAsync<boolean, Failure> {
    return this.steps(async function* () {
      const {guests, nodes} = yield* this.cluster.resources()
      const isNear = ({node}: {readonly node: string}): boolean => file.shared || file.nodes.includes(node)
      const online = nodes.filter((node) => node.status === 'online' && isNear(node))
      const running = yield* ResultAsync.combine(online.map(({node}) => this.taskList.list(node, {source: 'active'})))
      if (running.flat().some(({type}) => READERS[content].includes(type))) return ok(true)
      if (content !== 'iso') return ok(false)

      const permissions = yield* this.pve.repository(AccessRepository).permissions()
      if (!hasOnAllGuests(permissions, 'VM.Audit')) return fail('permission', 'this login cannot see all VMs')

      // A snapshot counts too: without its ISO image, the VM would not start after a rollback.
      const uses = this.pve.service(VolumeUseService)
      for (const vm of guests.filter((guest) => guest.type === 'qemu' && isNear(guest))) {
        if ((yield* uses.references(vm)).some((reference) => refersTo(reference, file.volume))) return ok(true)
      }

      return ok(false)
    })
  }
}
