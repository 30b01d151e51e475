import {expect} from 'chai'
import {setOptions} from '../../../src/simulator/guest/guests.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import {findVolume, freeVolume} from '../../../src/simulator/storage/volumes.js'
import type {ThinPoolLab} from './thin-pool-lab.js'

const COMMAND = /(?:on node (\w+): (?:pct|qm|pvesm)|homelab proxmox) (.+?)(?=\. |$)/gm

/** Runs the cleanup commands in the output of a command in their order, and expects no lock and no stray volume. */
export async function followCleanup(lab: ThinPoolLab, output: string): Promise<void> {
  const {world} = lab.cluster.simulator
  expect(output).not.to.contain('unreferenced-disks')
  const commands = new Map([...output.matchAll(COMMAND)].map(([, node = '', line = '']) => [line, node]))
  for (const [line, node] of commands) {
    const [verb, subject = ''] = line.split(' ')
    if (verb === 'unlock') setOptions(world, Number(subject), {lock: undefined})
    if (verb === 'free') freeVolume(world, volumeKey(findVolume(world, subject, node)!))
    if (subject === 'delete' || subject === 'restore') await lab.expectExit(0, `${line} --yes`)
  }

  const guests = [...world.store.of('guests').values()]
  const unfinished = guests.filter(({config}) => 'lock' in config || !('name' in config || 'hostname' in config))
  expect(unfinished, output).to.deep.equal([])
  expect(strayVolumes(lab), output).to.deep.equal([])
}

/** The disks that no configuration names. */
export function strayVolumes(lab: ThinPoolLab): string[] {
  const {store} = lab.cluster.simulator.world
  const configs = JSON.stringify([...store.of('guests').values()])
  return [...store.of('volumes').values()]
    .filter(({content, volid}) => ['images', 'rootdir'].includes(content) && !configs.includes(volid))
    .map(({volid}) => volid)
}
