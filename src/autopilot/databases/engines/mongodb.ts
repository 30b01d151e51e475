import type {Engine} from '../engine.js'

/** mongodump is not consistent on a standalone server, but its files are while it is paused: the journal is among them. */
export const mongodb: Engine = {
  name: 'mongodb',
  title: 'MongoDB',
  markers: ['WiredTiger'],
  isDataDirectory: '[ -f "$1/WiredTiger.wt" ]',
}
