import {expect} from 'chai'
import {ok, okAsync} from 'neverthrow'
import {failAsync} from '../../../../src/domain/failure.js'
import type {Guest} from '../../../../src/domain/guest.js'
import {GuestRepository} from '../../../../src/repositories/guest/guests.js'
import {TaskRepository} from '../../../../src/repositories/node/tasks.js'
import {PowerService} from '../../../../src/services/guest/power.js'
import {BootService} from '../../../../src/services/restore-test/boot.js'
import {AgentService} from '../../../../src/services/shell/agent.js'
import {ConsoleService} from '../../../../src/services/shell/console.js'
import {StubPve} from '../../../helpers/proxmox/stub-pve.js'

const VM: Guest = {type: 'qemu', vmid: 900_000, node: 'pve1', status: 'running', template: false, tags: []}

describe('a shutdown task that ends with OK', () => {
  /** @param types the tasks with the VM's VMID, oldest first */
  async function hasBooted(...types: string[]): Promise<boolean> {
    const tasks = types.map((type, second) => ({type, startedAt: new Date(second * 1000).toISOString()}))
    const unavailable = () => failAsync('timeout', 'no answer')
    const pve = new StubPve()
      .with(AgentService, {ping: unavailable})
      .with(ConsoleService, {openGuest: unavailable})
      .with(PowerService, {power: () => okAsync({changed: true})})
      .with(TaskRepository, {list: () => okAsync(tasks.toReversed())})
      .with(GuestRepository, {status: () => okAsync('running'), current: () => okAsync({}), diskReadBytes: unavailable})
    const powerButton = {waitsForAgent: false, beforePress: async () => {}}
    const options = {execute: async () => ok(''), limitMs: 1000, powerButton, signal: undefined}
    return (await pve.service(BootService).watch(VM, options)).evidence.isOk()
  }

  it('proves a boot, although an earlier test guest was stopped', async () => {
    expect(await hasBooted('qmstop', 'qmstart', 'qmshutdown')).to.equal(true)
  })

  it('proves nothing if somebody stopped the VM', async () => {
    expect(await hasBooted('qmstart', 'qmstop', 'qmshutdown')).to.equal(false)
  })
})
