import type {Engine} from '../engine.js'

/**
 * MongoDB has no dumper, because mongodump is not consistent on a standalone server. Its files are consistent while it
 * is paused, since they include the journal.
 */
export const mongodb: Engine = {
  name: 'mongodb',
  title: 'MongoDB',
  markers: ['WiredTiger'],
  isDataDirectory: '[ -f "$1/WiredTiger.wt" ]',
}
