import {expect} from 'chai'
import {dice} from '../placement/random-clusters.js'
import {BAD_UPDATES, GOOD, type BadUpdate, type UpdateLab} from './update-lab.js'

const ALL: readonly (readonly [string, BadUpdate])[] = [
  ...Object.entries(BAD_UPDATES),
  ['all is well', {postinst: GOOD, exit: 0, version: '2.0'}],
]
const MAX_REQUESTS = 60

/** An update with any fault, interrupted at some requests, ends as one that was not. */
export async function interruptedUpdate(lab: UpdateLab, seed: number): Promise<void> {
  const {next} = dice(seed)
  const [what, {exit = 11, more, postinst, version = '1.0', works = true}] = ALL[Math.floor(next() * ALL.length)]!
  const vmid = lab.configure(postinst, more)
  const interrupted: number[] = []
  let argv = ['update']
  for (;;) {
    const running = lab.start(...argv)
    let left = interrupted.length < 3 ? 1 + Math.floor(next() * MAX_REQUESTS) : Number.POSITIVE_INFINITY
    lab.cluster.intercept = (request) => {
      if (--left === 0) running.signal('SIGINT')
      return lab.guests.follow(request)
    }

    const {exitCode, stdout} = await running
    const why = `seed ${seed}, ${what}, interrupted ${interrupted.length} times: ${stdout}`
    if (exitCode === 130) {
      interrupted.push(left)
      const {run} = JSON.parse(stdout) as {run?: string}
      if (run !== undefined) argv = ['resume', run]

      continue
    }

    expect([exitCode, lab.guests.version(vmid), lab.guests.works(vmid)], why).to.deep.equal([exit, version, works])
    return
  }
}
