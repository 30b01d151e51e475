import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import {readSealed, Sealer, type Seal} from '../../../../../src/autopilot/destinations/archive/sealed-file.js'
import {SharedFolder} from '../../../../../src/autopilot/destinations/shared-folder.js'

const BLOCK_BYTES = 2 ** 25

describe('sealed files', () => {
  let data: Buffer
  let root: string
  before(() => {
    data = Buffer.alloc(BLOCK_BYTES + 100, 'data')
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-seal-'))
  })

  after(() => fs.rmSync(root, {recursive: true}))

  async function read(stored: Buffer, seal: Seal, start = 0): Promise<{bytes: number; isDamaged: boolean}> {
    fs.writeFileSync(path.join(root, 'file'), stored)
    const folder = SharedFolder.open(root)!
    let bytes = 0
    try {
      for await (const chunk of readSealed(folder, 'file', seal, {start, reusesMemory: true})) bytes += chunk.length
      return {bytes, isDamaged: false}
    } catch {
      return {bytes, isDamaged: true}
    } finally {
      folder.close()
    }
  }

  function sealOf(): Seal {
    const sealer = new Sealer()
    sealer.add(data)
    expect(sealer.sha256).to.equal(createHash('sha256').update(data).digest('hex'))
    return sealer.end().seal
  }

  it('a sealed file yields intact blocks, and no byte of a modified one', async () => {
    const seal = sealOf()
    expect(await read(data, seal, BLOCK_BYTES + 30)).to.deep.equal({bytes: 70, isDamaged: false})
    const modified = Buffer.from(data).fill(0, data.length - 1)
    expect(await read(modified, seal)).to.deep.equal({bytes: BLOCK_BYTES, isDamaged: true})
  })
})
