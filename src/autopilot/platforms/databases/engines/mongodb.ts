import type {Engine} from '../engine.js'

/**
 * MongoDB is not dumped, because mongodump is not consistent on a standalone server. Instead, its files are copied
 * while it is paused, which is safe because they include the journal.
 */
export const mongodb: Engine = {
  name: 'mongodb',
  title: 'MongoDB',
  markers: ['WiredTiger'],
  isDataDirectory: '[ -f "$1/WiredTiger.wt" ]',
}
