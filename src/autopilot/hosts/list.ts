import {computer} from './computer.js'
import {esxi} from './esxi.js'
import type {HostKind} from './kind.js'
import {plugin} from './plugin.js'

/** All kinds of hosts that have a name. The last one has no prefix, so it takes all other names. */
export const HOSTS: readonly HostKind[] = [esxi, plugin, computer]
