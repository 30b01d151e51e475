import {extname} from 'node:path'
import {dictionary} from '../../domain/dictionary.js'
import {die} from '../kernel/pve-error.js'
import type {GuestRecord} from '../kernel/state.js'
import type {Task} from '../kernel/tasks.js'
import type {World} from '../kernel/world.js'

const TAR_EXTENSION = /\.tar(?:\.\w+)?$/

/** How compressors fail when they run out of space, by file extension. */
const COMPRESSORS = dictionary<{command: string; exitCode: number; message: string}>({
  '.gz': {command: 'gzip --rsyncable', exitCode: 1, message: 'gzip: stdout: No space left on device'},
  '.lzo': {command: 'lzop', exitCode: 1, message: 'lzop: No space left on device: <stdout>'},
  '.zst': {
    command: "zstd '--threads=1'",
    exitCode: 70,
    message: 'zstd: error 70 : Write error : cannot write block : No space left on device ',
  },
})

/** Fails a backup whose archive at `path` does not fit. With compression, only an earlier log line names the cause. */
export function failForSpace(task: Task, guest: GuestRecord, path: string): never {
  const compressor = COMPRESSORS[extname(path)]
  if (guest.type === 'qemu') {
    if (compressor) task.log(compressor.message)

    const error = `vma_queue_write: write error - ${compressor ? 'Broken pipe' : 'No space left on device'}`
    task.log(`ERROR: ${error}`)
    task.log('INFO: aborting backup job')
    die(error)
  }

  if (!compressor) die('write error: No space left on device')

  task.log(`INFO: ${compressor.message}`)
  die(`command '${tarCommand(guest, path)}' failed: exit code ${compressor.exitCode}`)
}

/** Fails the backup of an unprivileged container to `path`, if the storage has the fault `root-squash`. */
export function checkRootSquash(world: World, task: Task, guest: GuestRecord, storage: string, path: string): void {
  if (Number(guest.config['unprivileged']) !== 1) return

  const faults = [...world.store.of('faults').values()]
  if (!faults.some(({spec}) => spec.kind === 'root-squash' && spec.storage === storage)) return

  task.log(`INFO: tar: ${path.replace(TAR_EXTENSION, '.tmp')}: Cannot open: Permission denied`)
  task.log('INFO: tar: Error is not recoverable: exiting now')
  die(`command '${tarCommand(guest, path)}' failed: exit code 2`)
}

function tarCommand(guest: GuestRecord, path: string): string {
  const compressor = COMPRESSORS[extname(path)]
  const base = path.replace(TAR_EXTENSION, '')
  return [
    'set -o pipefail &&',
    ...(Number(guest.config['unprivileged']) === 1
      ? ['lxc-usernsexec -m u:0:100000:65536 -m g:0:100000:65536 --']
      : []),
    'tar cpf - --totals --one-file-system -p --sparse --numeric-owner --acls --xattrs',
    "'--xattrs-include=user.*' '--xattrs-include=security.capability'",
    "'--warning=no-file-ignored' '--warning=no-xattr-write' --one-file-system '--warning=no-file-ignored'",
    `'--directory=${base}.tmp' ./etc/vzdump/pct.conf ./etc/vzdump/pct.fw`,
    "'--directory=/mnt/vzsnap0' --no-anchored '--exclude=lost+found' --anchored",
    "'--exclude=./tmp/?*' '--exclude=./var/tmp/?*' '--exclude=./var/run/?*.pid' ./",
    compressor ? `| ${compressor.command} >${base}.tar.dat` : `>${base}.dat`,
  ].join(' ')
}
