import type {Component} from '../../core/settings/component.js'
import type {Hold, Receipt} from '../../core/state/catalog-records.js'
import {StoredValue, type ValueStore} from '../../core/state/stored-value.js'

/** The results of test-loading the dumps of one database. */
export interface LoadHistory {
  /** The newest backup whose dump was loaded. */
  readonly loaded?: Hold | undefined
  /** Why a later dump did not load. A test that cannot run leaves this unchanged. */
  readonly failure?: string | undefined
  /** Why the latest test could not run. */
  readonly obstacle?: string | undefined
}

const HISTORY = new StoredValue<LoadHistory>('load-history')

/** @param database the name of the database's component */
export function loadHistory(store: ValueStore, service: string, database: string): LoadHistory {
  return HISTORY.get(store, `${service} ${database}`) ?? {}
}

export function saveLoadHistory(store: ValueStore, service: string, database: string, history: LoadHistory): void {
  HISTORY.set(store, `${service} ${database}`, history)
}

/** Returns the databases of which a backup has a dump. */
export function dumpedDatabases(backup: Receipt | undefined): Component[] {
  return backup?.components?.filter(({database}) => database?.method === 'dump') ?? []
}

/** Returns the dumped databases of a backup whose load test has not run or could not run, with the reason. */
export function untestedDumps(
  store: ValueStore,
  service: string,
  backup: Receipt | undefined,
): {readonly database: string; readonly reason: string}[] {
  const untested = []
  for (const {name} of dumpedDatabases(backup)) {
    const {failure, loaded, obstacle} = loadHistory(store, service, name)
    const reason = obstacle ?? ((loaded ?? failure) === undefined ? 'no test has run yet' : undefined)
    if (reason !== undefined) untested.push({database: name, reason})
  }

  return untested
}
