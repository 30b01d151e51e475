import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

// The disk files of ESXi, after VMware's "Virtual Disk Format 5.0". The tests check these functions against qemu-img.

export const SECTOR = 512
const DIRECTORY_SECTOR = 4
const TABLE_ENTRIES = 4096

const newCid = (): string => randomBytes(4).toString('hex')

/** A layer of a disk, by the path of its descriptor. */
export class DiskLayer {
  constructor(readonly file: string) {}

  /** Creates a base disk. An existing data file is kept. */
  static createBase(file: string, sizeBytes: number): DiskLayer {
    const data = file.replace(/\.vmdk$/, '-flat.vmdk')
    fs.appendFileSync(data, '')
    fs.truncateSync(data, sizeBytes)
    const extent = `RW ${sizeBytes / SECTOR} VMFS "${path.basename(data)}"`
    return DiskLayer.#describe(file, [
      'parentCID=ffffffff',
      'createType="vmfs"',
      extent,
      'ddb.adapterType = "lsilogic"',
    ])
  }

  static #describe(file: string, lines: readonly string[]): DiskLayer {
    fs.writeFileSync(file, ['# Disk DescriptorFile', 'version=1', `CID=${newCid()}`, ...lines, ''].join('\n'))
    return new DiskLayer(file)
  }

  get text(): string {
    return fs.readFileSync(this.file, 'utf8')
  }

  get cid(): string {
    return /^CID=(\w+)/m.exec(this.text)![1]!
  }

  get sectors(): number {
    return Number(/^RW (\d+)/m.exec(this.text)![1])
  }

  get dataFile(): string {
    return path.resolve(path.dirname(this.file), /^RW \d+ \w+ "(.*)"/m.exec(this.text)![1]!)
  }

  get parent(): DiskLayer | undefined {
    const [, name] = /^parentFileNameHint="(.*)"/m.exec(this.text) ?? []
    return name === undefined ? undefined : new DiskLayer(path.resolve(path.dirname(this.file), name))
  }

  get chain(): DiskLayer[] {
    return [this, ...(this.parent?.chain ?? [])]
  }

  set(key: string, value: string): void {
    fs.writeFileSync(this.file, this.text.replace(new RegExp(`^${key}=.*`, 'm'), `${key}=${value}`))
  }

  /** Creates an empty layer above this one, as a snapshot does. */
  createChild(): DiskLayer {
    const stem = this.file.replace(/(?:-\d{6})?\.vmdk$/, '')
    let number = 1
    const nameOf = (suffix: string): string => `${stem}-${String(number).padStart(6, '0')}${suffix}.vmdk`
    while (fs.existsSync(nameOf(''))) number++
    const tables = Math.ceil(this.sectors / TABLE_ENTRIES)
    const header = Buffer.alloc((DIRECTORY_SECTOR + Math.ceil((tables * 4) / SECTOR)) * SECTOR)
    header.write('COWD')
    for (const [index, value] of [1, 3, this.sectors, 1, DIRECTORY_SECTOR, tables, header.length / SECTOR].entries()) {
      header.writeUInt32LE(value, 4 + 4 * index)
    }

    fs.writeFileSync(nameOf('-delta'), header)
    return DiskLayer.#describe(nameOf(''), [
      `parentCID=${this.cid}`,
      'createType="vmfsSparse"',
      `parentFileNameHint="${path.basename(this.file)}"`,
      `RW ${this.sectors} VMFSSPARSE "${path.basename(nameOf('-delta'))}"`,
    ])
  }

  /** Writes whole sectors, and changes the content ID as ESXi does. */
  write(firstSector: number, data: Buffer): void {
    const isBase = this.parent === undefined
    const fd = fs.openSync(this.dataFile, 'r+')
    if (isBase) fs.writeSync(fd, data, 0, data.length, firstSector * SECTOR)

    for (let index = 0; !isBase && index * SECTOR < data.length; index++) {
      fs.writeSync(fd, data, index * SECTOR, SECTOR, locate(fd, firstSector + index, true) * SECTOR)
    }

    fs.closeSync(fd)
    this.set('CID', newCid())
  }

  read(sector: number): Buffer {
    const {parent} = this
    const fd = fs.openSync(this.dataFile, 'r')
    const position = parent === undefined ? sector : locate(fd, sector, false)
    const data = readAt(fd, position * SECTOR, SECTOR)
    fs.closeSync(fd)
    return parent !== undefined && position === 0 ? parent.read(sector) : data
  }

  /** Moves the changes in this layer into its parent, and deletes it. */
  mergeIntoParent(): void {
    const parent = this.parent!
    const data = fs.readFileSync(this.dataFile)
    for (let first = 0; first < this.sectors; first += TABLE_ENTRIES) {
      const table = data.readUInt32LE(DIRECTORY_SECTOR * SECTOR + (first / TABLE_ENTRIES) * 4) * SECTOR
      for (let index = 0; table > 0 && index < TABLE_ENTRIES; index++) {
        const position = data.readUInt32LE(table + 4 * index) * SECTOR
        if (position > 0) parent.write(first + index, data.subarray(position, position + SECTOR))
      }
    }

    parent.set('CID', this.cid)
    this.delete()
  }

  delete(): void {
    fs.rmSync(this.dataFile)
    fs.rmSync(this.file)
  }
}

function readAt(fd: number, position: number, length: number): Buffer {
  const data = Buffer.alloc(length)
  fs.readSync(fd, data, 0, length, position)
  return data
}

/** Returns the sector of a delta file that holds a sector of the disk; 0 if there is none. */
function locate(fd: number, sector: number, mayAllocate: boolean): number {
  const follow = (pointer: number, sizeBytes: number): number => {
    const entry = readAt(fd, pointer, 4)
    if (entry.readUInt32LE() === 0 && mayAllocate) {
      const {size} = fs.fstatSync(fd)
      fs.ftruncateSync(fd, size + sizeBytes)
      entry.writeUInt32LE(size / SECTOR)
      fs.writeSync(fd, entry, 0, 4, pointer)
    }

    return entry.readUInt32LE()
  }

  const table = follow(DIRECTORY_SECTOR * SECTOR + 4 * Math.floor(sector / TABLE_ENTRIES), 4 * TABLE_ENTRIES)
  return table === 0 ? 0 : follow(table * SECTOR + 4 * (sector % TABLE_ENTRIES), SECTOR)
}
