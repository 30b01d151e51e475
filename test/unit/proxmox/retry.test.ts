import {expect} from 'chai'
import type {Method, RequestProblem} from '../../../src/proxmox/request-error.js'
import {locksFirst, mayHaveBlocked, retryPause} from '../../../src/proxmox/retry.js'

const refused: RequestProblem = {kind: 'not-connected', reason: 'refused', attempts: []}
const lost: RequestProblem = {kind: 'lost', reason: 'reset'}
const silent: RequestProblem = {kind: 'lost', reason: 'timeout'}
const proxy = (status: number): RequestProblem => ({kind: 'status', status, reason: '', text: ''})

function again(problem: RequestProblem, method: Method, attempt = 1, tookMs = 10): boolean {
  return (
    retryPause(problem, {
      repeatable: method === 'get',
      resendable: true,
      restartable: true,
      seen: false,
      attempt,
      tookMs,
      random: 0.5,
    }) !== undefined
  )
}

describe('retryPause', () => {
  it('retries a GET after a transient error', () => {
    for (const problem of [refused, lost, silent, proxy(595), proxy(596), proxy(599)]) {
      expect(again(problem, 'get')).to.equal(true)
    }
  })

  it('does not repeat a storage request that timed out, because each attempt can block an API worker', () => {
    for (const path of ['/nodes/a/storage', '/nodes/a/storage/nas/content', '/nodes/a/vzdump/extractconfig']) {
      expect(mayHaveBlocked(path, silent), path).to.equal(true)
      expect(mayHaveBlocked(path, lost), path).to.equal(false)
    }

    for (const path of ['/storage', '/nodes/a/qemu']) expect(mayHaveBlocked(path, silent), path).to.equal(false)
  })

  it('retries a write only if it never arrived', () => {
    for (const method of ['post', 'put', 'delete'] as const) {
      for (const problem of [refused, proxy(595)]) expect(again(problem, method)).to.equal(true)

      for (const problem of [lost, silent, proxy(596), proxy(599)]) expect(again(problem, method)).to.equal(false)
    }
  })

  it('never retries a permanent error', () => {
    const problems: RequestProblem[] = [
      proxy(500),
      proxy(401),
      proxy(400),
      {kind: 'certificate-changed', expected: 'a', actual: 'b'},
      {kind: 'certificate-untrusted', code: 'x'},
      {kind: 'protocol', status: 200, detail: ''},
      {kind: 'aborted', sent: false},
      {kind: 'not-connected', reason: 'timeout', attempts: []},
      {kind: 'not-connected', reason: 'dns', code: 'ENOTFOUND', attempts: []},
    ]
    for (const problem of problems) expect(again(problem, 'get'), problem.kind).to.equal(false)
  })

  it('gives up after three attempts, and after two that ran into the time limit', () => {
    expect(again(lost, 'get', 2)).to.equal(true)
    expect(again(lost, 'get', 3)).to.equal(false)
    expect(again(silent, 'get', 2)).to.equal(false)
  })

  it('gives a server that restarts some seconds', () => {
    const facts = {repeatable: false, resendable: true, restartable: true, tookMs: 1, random: 0}
    expect(retryPause(refused, {...facts, seen: true, attempt: 5})).to.be.a('number')
    expect(retryPause(refused, {...facts, seen: true, attempt: 6})).to.equal(undefined)
    expect(retryPause(refused, {...facts, seen: false, attempt: 3})).to.equal(undefined)
  })

  it('does not wait for a slow proxy twice', () => {
    expect(again(proxy(596), 'get', 1, 30_000)).to.equal(false)
  })

  it('repeats a GET once if a busy node drops it, but not after a timeout', () => {
    const late = (text: string): RequestProblem => ({kind: 'status', status: 596, reason: text, text})
    expect(again(late('Broken pipe'), 'get', 1, 10_000)).to.equal(true)
    expect(again(late('Broken pipe'), 'get', 2, 10_000)).to.equal(false)
    expect(again(late('Broken pipe'), 'post', 1, 10_000)).to.equal(false)
    expect(again(late('Connection timed out'), 'get', 1, 30_000)).to.equal(false)
  })

  it('retry pauses grow, with jitter', () => {
    const pause = (attempt: number, random: number) =>
      retryPause(lost, {repeatable: true, resendable: true, restartable: true, seen: false, attempt, tookMs: 1, random})
    expect([pause(1, 0), pause(1, 1), pause(2, 0), pause(2, 1)]).to.deep.equal([125, 250, 250, 500])
  })

  const unstarted = [
    'got no worker upid - start worker failed',
    'starting worker failed: unable to create output file - No space left on device',
    "got strange worker upid ('a' != 'b') - start worker failed",
  ].map((text): RequestProblem => ({kind: 'status', status: 500, reason: '', text}))

  it('repeats a write whose task did not start, five times', () => {
    for (const problem of unstarted) {
      for (const attempt of [1, 5]) expect(again(problem, 'post', attempt)).to.equal(true)

      expect(again(problem, 'post', 6)).to.equal(false)
      const facts = {
        repeatable: false,
        resendable: true,
        restartable: false,
        seen: false,
        attempt: 1,
        tookMs: 1,
        random: 0,
      }
      expect(retryPause(problem, facts)).to.equal(undefined)
    }
  })

  it('retries a request that did not get its guest lock or cluster file lock', () => {
    const repeats = (text: string, {attempt = 1, restartable = true, resendable = true} = {}) =>
      retryPause(
        {kind: 'status', status: 500, reason: text, text},
        {repeatable: false, resendable, restartable, seen: false, attempt, tookMs: 10_000, random: 0},
      ) !== undefined
    for (const text of [
      "can't lock file '/var/lock/qemu-server/lock-100.conf' - got timeout",
      "can't lock file '/run/lock/lxc/pve-config-200.lock' - got timeout",
      "cfs-lock 'file-jobs_cfg' error: got lock request timeout",
      "create storage failed: cfs-lock 'file-storage_cfg' error: got lock request timeout",
      "cfs-lock 'domain-ha' error: got lock request timeout",
      ...['VM', 'CT'].map(
        (noun) =>
          `unable to destroy ${noun} 100 - unable to record guest ID 100 as used - cfs-lock 'file-virtual-guest_used-guest-ids' error: got lock request timeout`,
      ),
    ]) {
      expect(repeats(text), text).to.equal(true)
      expect(repeats(text, {attempt: 4}), text).to.equal(true)
      expect(repeats(text, {attempt: 5}), text).to.equal(false)
      expect(repeats(text, {restartable: false}), text).to.equal(false)
      expect(repeats(text, {resendable: false}), text).to.equal(false)
    }

    // A storage lock is acquired halfway through the operation.
    for (const text of [
      "can't lock file '/var/lock/pve-manager/pve-storage-nas' - got timeout",
      "cfs-lock 'storage-nas' error: got lock request timeout",
      "cfs-lock 'file-user_cfg' error: no quorum!",
      // These commands got their lock, and have run for a minute.
      "cfs-lock 'file-user_cfg' error: 'file-user_cfg'-locked command timed out - aborting",
      "unable to destroy VM 100 - unable to record guest ID 100 as used - 'file-virtual-guest_used-guest-ids'-locked command timed out - aborting",
    ]) {
      expect(repeats(text), text).to.equal(false)
    }
  })

  it('retries a request that a proxy rejected, even the creation of a guest', () => {
    const facts = {repeatable: false, restartable: false, seen: false, attempt: 1, tookMs: 10, random: 0}
    const busy: RequestProblem = {kind: 'proxy', status: 429, reason: ''}
    expect(retryPause(busy, {...facts, resendable: true})).to.be.a('number')
    expect(retryPause(busy, {...facts, resendable: false})).to.equal(undefined)
  })

  it('recognizes requests that lock a guest before their task starts', () => {
    const locking = ['/nodes/pve1/qemu', '/nodes/pve1/lxc', '/nodes/pve1/lxc/200/clone']
    for (const path of locking) expect(locksFirst('post', path), path).to.equal(true)

    for (const path of ['/nodes/pve1/qemu/100/clone', '/nodes/pve1/lxc/200/status/start', '/nodes/pve1/vzdump']) {
      expect(locksFirst('post', path), path).to.equal(false)
    }

    expect(locksFirst('get', '/nodes/pve1/qemu')).to.equal(false)
  })
})
