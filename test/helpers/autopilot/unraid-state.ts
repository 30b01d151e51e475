type Values = Readonly<Record<string, string>>

export interface StateChanges {
  readonly variables?: Values
  /** By slot. */
  readonly disks?: Readonly<Record<string, Values>>
}

export const CSRF_TOKEN = 'FEEDFACE0BADF00D'
export const STOPPED = {mdState: 'STOPPED', fsState: 'Stopped'}

const VARIABLES = {
  NAME: 'Tower',
  csrf_token: CSRF_TOKEN,
  startMode: 'Normal',
  mdState: 'STARTED',
  fsState: 'Started',
  // Unraid counts the empty second parity slot.
  mdNumDisabled: '1',
  mdNumInvalid: '1',
  mdResyncPos: '0',
  sbSynced: '1760000000',
  sbSynced2: '1760050000',
  sbSyncExit: '0',
  sbSyncErrs: '0',
}

function disk(type: string, id: string, more: Values = {}): Values {
  return {id, idSb: id, type, status: 'DISK_OK', numErrors: '0', ...more}
}

const DISKS: Readonly<Record<string, Values>> = {
  parity: disk('Parity', 'BIG_P1'),
  disk1: disk('Data', 'BIG_D1', {fsStatus: 'Mounted'}),
  disk2: disk('Data', 'BIG_D2', {fsStatus: 'Mounted'}),
  disk3: disk('Data', '', {status: 'DISK_NP', fsStatus: '-'}),
  parity2: disk('Parity', '', {status: 'DISK_NP_DSBL'}),
  cache: disk('Cache', 'FAST_C1', {fsStatus: 'Mounted'}),
  flash: disk('Flash', 'STICK', {fsStatus: 'Mounted'}),
}

function lines(values: Values): string {
  return Object.entries(values)
    .map(([key, value]) => `${key}="${value}"\n`)
    .join('')
}

/** Returns `var.ini` and `disks.ini` of a healthy Unraid server with a started array, with some values changed. */
export function stateFiles({disks = {}, variables}: StateChanges = {}): [variables: string, disks: string] {
  const slots = Object.keys({...DISKS, ...disks})
  const sections = slots.map((slot) => `["${slot}"]\n${lines({name: slot, ...DISKS[slot], ...disks[slot]})}`)
  return [lines({...VARIABLES, ...variables}), sections.join('')]
}
