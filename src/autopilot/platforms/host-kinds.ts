import {esxi} from './esxi/host-kind.js'
import {computer} from './files/discovery.js'
import type {HostKind} from './host-kind.js'
import {pluginHostKind} from './plugin/discovery.js'

/**
 * The host types that `autopilot init --host` supports. A type is selected by a prefix such as `esxi:`. The last type
 * is the fallback for names without a prefix.
 */
export const HOSTS: readonly HostKind[] = [esxi, pluginHostKind, computer]
