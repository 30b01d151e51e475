import {expect} from 'chai'

import {wrapProse} from '../../src/cli/output/wrap.js'
import {differenceLines} from '../../src/cli/resource/plan-text.js'
import {diskMountedAt} from '../../src/domain/device/disks.js'
import {createdAt, withoutOrigin} from '../../src/domain/guest-config/origin.js'
import {encodeSshKeys} from '../../src/domain/guest-config/cloud-init.js'
import {unknownKey} from '../../src/domain/guest-config/keys.js'
import {warningsIn} from '../../src/domain/task/log.js'
import {parseIp} from '../../src/domain/text/ip-address.js'
import {RequestError} from '../../src/proxmox/request-error.js'
import {failureFromRequest} from '../../src/repositories/failure-from-request.js'
import {classifyError} from '../../src/repositories/failure-rules.js'
import {reasonOf} from '../../src/repositories/parameter-errors.js'
import {ownerNode} from '../../src/services/create/new-vm.js'
import {datedName} from '../../src/services/template/replace.js'

const LENGTH = 100_000
const many = (text: string, length = LENGTH): string => text.repeat(length / text.length)

/** Input from servers, guests or files that could make a regular expression backtrack for minutes. */
describe('a hundred thousand characters of hostile text', function () {
  this.timeout(20_000)

  it('hostile text is parsed quickly as a task log line', () => {
    expect(warningsIn([many('qemu,', 5 * LENGTH), `WARN: ${many(' ')}\r`, 'WARN: disk is slow'])).to.deep.equal([
      '\r',
      'disk is slow',
    ])
  })

  it('hostile text is wrapped quickly', () => {
    expect(wrapProse(`a ${many('é')}`, 80).split('\n')).to.have.length(2)
    expect(wrapProse(many('a '), 80, '').split('\n')).to.have.length(LENGTH / 80)
  })

  it('hostile text is compared quickly in a plan', () => {
    expect(differenceLines({key: 'notes', before: many('a\n'), after: many('b\n')})).to.have.length.above(LENGTH)
  })

  it('hostile text is parsed quickly as an error', () => {
    expect(classifyError(many('lxc-usernsexec  tar xpf ', 5 * LENGTH))?.kind).to.equal('task-failed')
    for (const text of ['shutdown', 'VM is locked (', "failed to open file '"])
      expect(classifyError(many(text))).to.equal(undefined)
    const forbidden = new RequestError(
      {kind: 'status', status: 403, reason: '', text: many('(/', 2 * LENGTH)},
      {method: 'get', path: '/nodes'},
    )
    expect(failureFromRequest(forbidden, {what: 'list the nodes'}).kind).to.equal('permission')
  })

  it('hostile text is parsed quickly as a parameter error', () => {
    for (const text of [' ', "type check ('a') failed - got '"])
      expect(reasonOf(`a${many(text)}b`, '9.2')).to.match(/^a/)
  })

  it('hostile text is parsed quickly as guest notes', () => {
    expect(createdAt(`a${many(' ', 4 * LENGTH)}b`, 100)).to.equal(undefined)
    expect(withoutOrigin('a \n <!-- homelab: 1 created 2026-12-20T22:50:00.000Z -->')).to.equal('a')
  })

  it('hostile text is parsed quickly as an address', () => {
    for (const text of [`:${many('.')}:`, `:${many('.')}:.`, `${many(':')}.`]) expect(parseIp(text)).to.equal(undefined)
  })

  it('hostile text is parsed quickly as the name of a guest, volume, mount point, option or key', () => {
    const guests = {guests: [], nodes: [], storages: []} as unknown as Parameters<typeof ownerNode>[1]
    expect(ownerNode(`a${many(':vm-1-')}/`, guests)).to.equal(undefined)
    expect(datedName(`${many('-')}.a`, '2026-02-03', [])).to.match(/-20260203$/)
    expect(diskMountedAt({now: {mp0: `a:b,mp=/${many('/')}a`}, next: {}}, '/srv')).to.equal(undefined)
    expect(unknownKey('qemu', `${many('0')}x`).kind).to.equal('usage')
    expect(encodeSshKeys([`ssh-ed25519 AAAA ${many(':')}x`]).isOk()).to.equal(true)
  })
})
