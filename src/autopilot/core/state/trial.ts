import type {Database} from './database.js'

const IN_NAMES = 'in (select value from json_each(?))'
const EXISTS = "iif(json_valid(guest), not json_extract(guest, '$.isGone'), 1)"
const RUN_OF_REPLICA = "iif(json_valid(replica), replica, '{}') ->> '$.receipt.run'"

/**
 * Records whether a config file is used with a simulated cluster. When it switches from there to another cluster, the
 * history of the simulated guests is deleted. Otherwise real guests with the same names would inherit their backups,
 * restore tests and unfinished runs.
 * @param onHosts names of the services that are not Proxmox guests. Their history is real, so it is kept.
 * @param simulator name of the simulator; undefined for a real cluster
 * @param now ms since 1970
 * @param forget deletes what other folders have recorded about the simulated services since a time
 */
export function trackTrial(
  database: Database,
  onHosts: readonly string[],
  simulator: string | undefined,
  now: number,
  forget: (services: readonly string[], since: number) => void,
): void {
  const recorded = () => database.get('select simulator, since from trials')
  if (recorded()?.['simulator'] === simulator) return

  database.transaction(() => {
    // Read the row again inside the transaction, because another process might have just changed it.
    const trial = recorded()
    if (trial?.['simulator'] === simulator) return
    if (trial !== undefined) {
      const since = Number(trial['since'])
      forget(forgetTrial(database, onHosts, since), since)
    }

    database.run('delete from trials')
    if (simulator !== undefined) database.run('insert into trials values (?, ?)', simulator, now)
  })
}

/** Returns the names of the simulated services and their copies. */
function forgetTrial(database: Database, onHosts: readonly string[], since: number): string[] {
  const column = (sql: string, ...values: readonly (number | string)[]): string[] =>
    database.all(sql, ...values).map((row) => String(row['value']))
  const runs = JSON.stringify(column('select id as value from runs where started_at >= ?', since))
  const withFiles = "select service as value from replicas where destination = '' and address not glob 'storage *'"
  const real = new Set([...onHosts, ...column(withFiles)])
  const simulated = [
    ...column(`select service as value from guests where ${EXISTS}`),
    ...column(`select service as value from steps where run ${IN_NAMES}`, runs),
  ].filter((name) => !real.has(name.replace(/@.*/, '')))
  const names = JSON.stringify(simulated)

  database.run(`delete from steps where run ${IN_NAMES} and service ${IN_NAMES}`, runs, names)
  database.run(`delete from replicas where ${RUN_OF_REPLICA} ${IN_NAMES} and service ${IN_NAMES}`, runs, names)
  for (const table of ['scans', 'findings', 'histories']) {
    database.run(`delete from ${table} where service ${IN_NAMES}`, names)
  }

  database.run(`delete from runs where id ${IN_NAMES} and id not in (select run from steps)`, runs)
  for (const table of ['updates', 'sightings']) database.run(`delete from ${table} where service ${IN_NAMES}`, names)

  database.run(`delete from mutes where name ${IN_NAMES} and since >= ?`, names, since)

  const health = `select id from health where kind = 'service' and key ${IN_NAMES}`
  for (const table of ['results', 'hours']) database.run(`delete from ${table} where health in (${health})`, names)

  database.run(`delete from health where id in (${health})`, names)
  database.run('delete from templates')
  // Delete the records of the simulated guests. Keep those marked `isGone`: they may be real guests, which seemed to
  // disappear when the user switched to the simulator.
  database.run(`delete from guests where ${EXISTS}`)
  return simulated
}
