import {prose, type Prose} from '../../../domain/text/advice.js'
import type {ServiceSettings} from './settings.js'

/** A feature that the host of a service does not support, for example because of its license. */
export interface Limitation {
  readonly feature: 'backup' | 'power' | 'restore' | 'restore-test' | 'rollback'
  /**
   * A phrase that tells the user why the host lacks a feature, such as `the free license of ESXi does not allow
   * snapshots`.
   */
  readonly text: string
  readonly remedy?: Prose
}

/** True if a limitation of the host blocks the service's backups or updates. An untestable service is only a warning. */
export function blocksJob({feature}: Limitation, service: ServiceSettings): boolean {
  if (feature === 'backup') return service.backup
  return feature === 'rollback' && service.update?.snapshot === true
}

/** Formats a missing feature of a host and its suggested fix as one message. */
export function limitationText({remedy, text}: Limitation): Prose {
  return remedy === undefined ? text : prose`${text}. ${remedy}`
}
