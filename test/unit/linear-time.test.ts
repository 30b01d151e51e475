import {expect} from 'chai'
import {wrapHelp, wrapProse} from '../../src/cli/output/wrap.js'
import {differenceLines} from '../../src/cli/resource/plan-text.js'
import {diskMountedAt} from '../../src/domain/device/disks.js'
import {encodeSshKeys} from '../../src/domain/guest-config/cloud-init.js'
import {unknownKey} from '../../src/domain/guest-config/keys.js'
import {createdAt, withoutOrigin} from '../../src/domain/guest/origin.js'
import {warningsIn} from '../../src/domain/task/log.js'
import {parseIp} from '../../src/domain/text/ip-address.js'
import {RequestError} from '../../src/proxmox/request-error.js'
import {failureFromRequest} from '../../src/repositories/failure-from-request.js'
import {classifyError} from '../../src/repositories/failure-rules.js'
import {explainProblem} from '../../src/repositories/parameter-errors.js'
import {ownerNode} from '../../src/services/create/new-vm.js'
import {datedName} from '../../src/services/template/replace.js'

const LENGTH = 96_000
const FACTOR = 32
/** A text that is 32 times longer costs 32 times more in linear time, and 1024 times more in quadratic time. */
const MAX_GROWTH = 200
/** A garbage collection or the compiler can inflate a single sample. */
const SAMPLES = 3
const MIN_SAMPLE_MS = 5

/** Repeats a text up to the length under test, or a multiple of it. */
type Many = (text: string, multiple?: number) => string
type Work = (many: Many, length: number) => unknown

/** Returns the CPU time of one call. Unlike elapsed time, it does not grow while other processes run. */
function cpuMs(work: Work, length: number): number {
  const many: Many = (text, multiple = 1) => text.repeat((multiple * length) / text.length)
  const before = process.cpuUsage()
  for (let calls = 1; ; calls++) {
    work(many, length)
    const {system, user} = process.cpuUsage(before)
    const totalMs = (system + user) / 1000
    if (totalMs >= MIN_SAMPLE_MS) return totalMs / calls
  }
}

/** Compares the cost of a long text with that of a short one. The cheapest sample of each counts. */
function expectLinear(work: Work, length = LENGTH): void {
  const shortMs = Math.min(...Array.from({length: SAMPLES}, () => cpuMs(work, length / FACTOR)))
  let growth = Infinity
  for (let sample = 0; sample < SAMPLES && growth > MAX_GROWTH; sample++) growth = cpuMs(work, length) / shortMs

  expect(growth, 'growth of the CPU time').to.be.at.most(MAX_GROWTH)
}

/** Input from servers, guests or files that could make a regular expression backtrack for minutes. */
describe('hostile text', () => {
  it('the measurement detects quadratic growth', () => {
    const trim: Work = (many) => `${many(' ')}a`.replace(/\s+$/, '')
    expect(() => expectLinear(trim, 8000)).to.throw('growth of the CPU time')
  })

  it('a task log line is parsed in linear time', () => {
    expectLinear((many) => {
      const lines = [many('qemu,', 5), `WARN: ${many(' ')}\r`, 'WARN: disk is slow']
      expect(warningsIn(lines)).to.deep.equal(['\r', 'disk is slow'])
    })
  })

  it('prose is wrapped in linear time', () => {
    expectLinear((many, length) => {
      expect(wrapProse(`a ${many('é')}`, 80).split('\n')).to.have.length(2)
      expect(wrapHelp(many('a '), 80).split('\n')).to.have.length(Math.ceil(length / 80))
    })
  })

  it('the values of a plan are compared in linear time', () => {
    expectLinear((many, length) => {
      expect(differenceLines({key: 'notes', before: many('a\n'), after: many('b\n')})).to.have.length.above(length)
    })
  })

  it('an error is parsed in linear time', () => {
    expectLinear((many) => {
      expect(classifyError(many('lxc-usernsexec  tar xpf ', 5))?.kind).to.equal('task-failed')
      for (const text of ['shutdown', 'VM is locked (', "failed to open file '"]) {
        expect(classifyError(many(text))).to.equal(undefined)
      }

      const forbidden = new RequestError(
        {kind: 'status', status: 403, reason: '', text: many('(/', 2)},
        {method: 'get', path: '/nodes'},
      )
      expect(failureFromRequest(forbidden, {what: 'list the nodes'}).kind).to.equal('permission')
    })
  })

  it('a parameter error is parsed in linear time', () => {
    expectLinear((many) => {
      for (const text of [' ', "type check ('a') failed - got '"]) {
        expect(explainProblem(`a${many(text)}b`, '9.2')).to.match(/^a/)
      }
    })
  })

  it('guest notes are parsed in linear time', () => {
    expectLinear((many) => expect(createdAt(`a${many(' ', 4)}b`, 100)).to.equal(undefined))
    expect(withoutOrigin('a \n <!-- homelab: 1 created 2026-12-20T22:50:00.000Z -->')).to.equal('a')
  })

  it('an address is parsed in linear time', () => {
    expectLinear((many) => {
      for (const text of [`:${many('.')}:`, `:${many('.')}:.`, `${many(':')}.`]) {
        expect(parseIp(text)).to.equal(undefined)
      }
    })
  })

  it('the name of a guest, volume, mount point, option or key is parsed in linear time', () => {
    const guests = {guests: [], nodes: [], storages: []} as unknown as Parameters<typeof ownerNode>[1]
    expectLinear((many) => {
      expect(ownerNode(`a${many(':vm-1-')}/`, guests)).to.equal(undefined)
      expect(datedName(`${many('-')}.a`, '2026-02-03', [])).to.match(/-20260203$/)
      expect(diskMountedAt({now: {mp0: `a:b,mp=/${many('/')}a`}, next: {}}, '/srv')).to.equal(undefined)
      expect(unknownKey('qemu', `${many('0')}x`).kind).to.equal('usage')
      expect(encodeSshKeys([`ssh-ed25519 AAAA ${many(':')}x`]).isOk()).to.equal(true)
    })
  })
})
