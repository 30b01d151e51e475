import {fileLabel, type VolumeFile} from '../../domain/file/file.js'
import {formatSize} from '../../domain/text/size.js'
import type {TransferredFile} from '../../services/file/arrival.js'
import type {Column} from '../output/columns.js'
import {asList, asBytes, asTime} from '../output/human.js'

export const fileColumns: readonly Column<VolumeFile>[] = [
  {key: 'name', whole: true},
  {key: 'storage'},
  {key: 'nodes', format: asList},
  {key: 'sizeBytes', header: 'SIZE', format: asBytes, align: 'right'},
  {key: 'createdAt', header: 'CREATED', format: asTime},
  {key: 'volume', default: false},
  {key: 'format', default: false},
  {key: 'shared', default: false},
]

/** Names a storage that was chosen from several, and the flags that change it. */
export function chosenStorageText({node, storage}: {readonly node: string; readonly storage: string}): string {
  return `using storage ${storage} on ${node}. To choose another: --storage, --node`
}

/** Describes a transferred file, e.g. `uploaded nas:iso/debian.iso, 3 GiB, sha256 9f86…`. */
export function transferredText(
  verb: string,
  file: TransferredFile & {
    readonly checksum?: {readonly algorithm: string; readonly value: string; readonly verified: boolean}
  },
): string {
  if (file.upid !== undefined) return file.upid

  const {checksum, sizeBytes} = file
  if (!file.changed) return `${fileLabel(file)} already exists`
  return [
    `${verb} ${fileLabel(file)}`,
    ...(sizeBytes === undefined ? [] : [formatSize(sizeBytes)]),
    ...(checksum === undefined
      ? []
      : [`${checksum.algorithm} ${checksum.value}${checksum.verified ? ' (verified by the server)' : ''}`]),
  ].join(', ')
}
