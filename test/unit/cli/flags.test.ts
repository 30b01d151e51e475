import {Parser} from '@oclif/core'
import {expect} from 'chai'
import {bandwidthFlag, diskSizeFlag, fileSizeFlag, memoryFlag} from '../../../src/cli/flags.js'

describe('a size on the command line', () => {
  const flags = {memory: memoryFlag(), disk: diskSizeFlag(), file: fileSizeFlag(), bandwidth: bandwidthFlag()}
  const read = async (...argv: string[]) => {
    const {flags: values} = await Parser.parse(argv, {flags})
    return {...values, json: undefined}
  }

  it('a size without a unit is MiB for memory and GiB for disks', async () => {
    expect(await read('--memory', '2048', '--disk', '40', '--file', '12')).to.include({
      memory: 2 ** 31,
      disk: 40 * 2 ** 30,
      file: 12,
    })
  })

  it('a bandwidth without a unit is KiB, as in Proxmox VE, and 0 means no limit', async () => {
    for (const [text, kibibytes] of [
      ['51200', 51_200],
      ['50MiB', 51_200],
      ['0', 0],
      ['1B', 1],
    ] as const) {
      expect(await read('--bandwidth', text), text).to.include({bandwidth: kibibytes})
    }
  })
})
