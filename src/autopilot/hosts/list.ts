import {computer} from './computer.js'
import {esxi} from './esxi.js'
import type {HostKind} from './kind.js'
import {plugin} from './plugin.js'

/** All host types for `autopilot init --host`. The last type has no prefix, so it matches all other names. */
export const HOSTS: readonly HostKind[] = [esxi, plugin, computer]
