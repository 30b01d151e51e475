import {createHash} from 'node:crypto'
import {statSync} from 'node:fs'
import {homedir, hostname} from 'node:os'
import {bootId, isAlive, processIdentity} from '../../config/process/identity.js'
import type {Builder} from '../../services/template/unfinished-builds.js'

/** Identifies this process to other clients of the cluster. */
export function localBuilder(): Builder {
  // Containers on one machine can share a host name, but cannot see each other's processes.
  const pidNamespace = statSync('/proc/self/ns/pid', {throwIfNoEntry: false})?.ino
  const facts = [hostname(), bootId(), pidNamespace ?? homedir()].join(' ')
  const machine = createHash('sha256').update(facts).digest('hex').slice(0, 12)
  return {
    id: [machine, ...processIdentity(process.pid).split(' ')].join('.'),
    hasEnded(id) {
      const [itsMachine, ...identity] = id.split('.')
      return itsMachine === machine && !isAlive(identity.join(' '))
    },
  }
}
