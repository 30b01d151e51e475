const BLOCK = 4096
const BLOCKS_PER_GROUP = 32_768
const INODE_BYTES = 256
/** Number of group descriptors in one block. */
const DESCRIPTORS_PER_BLOCK = 64
/** New file systems reserve space to grow by this factor. */
const GROWTH = 1024
/** Smaller file systems get an inode per 4 KiB, larger ones per 16 KiB. */
const SMALL_BYTES = 512 * 1024 ** 2
/** Number of journal blocks, by number of blocks in the file system. */
const JOURNALS: readonly (readonly [below: number, blocks: number])[] = [
  [2048, 0],
  [32_768, 1024],
  [256 * 1024, 4096],
  [512 * 1024, 8192],
  [4096 * 1024, 16_384],
  [8192 * 1024, 32_768],
  [16_384 * 1024, 65_536],
  [32_768 * 1024, 131_072],
]
const LARGEST_JOURNAL = 262_144

interface Geometry {
  readonly blocks: number
  readonly groups: number
  readonly inodes: number
}

function geometry(bytes: number): Geometry {
  const blocks = Math.floor(bytes / BLOCK)
  const groups = Math.max(1, Math.ceil(blocks / BLOCKS_PER_GROUP))
  const wanted = Math.floor(bytes / (bytes < SMALL_BYTES ? 4096 : 16_384))
  const perBlock = BLOCK / INODE_BYTES
  const perGroup = Math.ceil(Math.ceil(wanted / groups) / perBlock) * perBlock
  return {blocks, groups, inodes: perGroup * groups}
}

/** Groups with a copy of the superblock: 0, 1, and the powers of 3, 5 and 7. */
function backupGroups(groups: number): readonly number[] {
  const found = new Set([0, 1])
  for (const base of [3, 5, 7]) for (let power = base; power < groups; power *= base) found.add(power)
  return [...found].filter((group) => group < groups).sort((a, b) => a - b)
}

/** Usable size of a new ext4 file system in bytes, without its tables and journal. */
export function ext4Capacity(bytes: number): number {
  const {blocks, groups, inodes} = geometry(bytes)
  const descriptors = Math.ceil(groups / DESCRIPTORS_PER_BLOCK)
  const reserved = Math.min(
    BLOCK / 4,
    Math.ceil(Math.ceil((blocks * GROWTH) / BLOCKS_PER_GROUP) / DESCRIPTORS_PER_BLOCK) - descriptors,
  )
  const tables =
    (inodes * INODE_BYTES) / BLOCK + 2 * groups + backupGroups(groups).length * (1 + descriptors + reserved)
  const journal = JOURNALS.find(([below]) => blocks < below)?.[1] ?? LARGEST_JOURNAL
  return Math.max(0, (blocks - tables - journal) * BLOCK)
}

/** The output of mkfs.ext4. */
export function ext4LogLines(bytes: number, uuid: string): readonly string[] {
  const {blocks, groups, inodes} = geometry(bytes)
  const backups = backupGroups(groups)
    .slice(1)
    .map((group) => String(group * BLOCKS_PER_GROUP))
  const lines: string[] = []
  for (const block of backups) {
    const last = lines.at(-1)
    if (last === undefined) {
      lines.push(`\t${block}`)
    } else if (`${last}, ${block}`.length < 72) {
      lines[lines.length - 1] = `${last}, ${block}`
    } else {
      lines[lines.length - 1] = `${last}, `
      lines.push(`\t${block}`)
    }
  }

  return [
    `Creating filesystem with ${blocks} 4k blocks and ${inodes} inodes`,
    `Filesystem UUID: ${uuid}`,
    ...(lines.length > 0 ? ['Superblock backups stored on blocks: ', ...lines] : []),
  ]
}
