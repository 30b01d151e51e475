import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel} from '../../domain/guest.js'
import {seriesOf} from '../../domain/snapshot/series.js'
import {CURRENT, oldestFirst, readDescription, type Snapshot, type SnapshotSet} from '../../domain/snapshot/snapshot.js'
import {asFlag, asNumber, asText, requestRecord, requestRows, requestTask, type Fields} from '../reply.js'
import {GuestApi, type GuestRef} from './guest-api.js'

export interface NewSnapshot {
  readonly name: string
  readonly description?: string
  /** Include the memory; VMs only. */
  readonly ram?: boolean
}

/** Snapshots of a guest: `/nodes/{node}/qemu|lxc/{vmid}/snapshot`. Each change returns a UPID. */
export class SnapshotRepository extends GuestApi {
  /** `GET …/snapshot`. The API lists the current state as a snapshot, too. */
  list(guest: GuestRef): ResultAsync<SnapshotSet, Failure> {
    return requestRows(`list the snapshots of ${guestLabel(guest)}`, () => this.at(guest).snapshot.$get()).map(
      (rows) => {
        const now = rows.find(({name}) => name === CURRENT)
        const parent = asText(now?.['parent'])
        return {
          snapshots: oldestFirst(rows.filter((row) => row !== now).map(snapshotFrom)),
          ...(parent !== undefined && {parent}),
          running: asFlag(now?.['running']),
        }
      },
    )
  }

  /** The configuration that is stored in a snapshot, with the snapshot's own properties; `GET …/snapshot/{name}/config`. */
  config(guest: GuestRef, name: string): ResultAsync<Fields, Failure> {
    return requestRecord(`read the snapshot ${name} of ${guestLabel(guest)}`, () =>
      this.at(guest).snapshot.$(name).config.$get(),
    )
  }

  /** True if all disks of a guest support snapshots or linked clones; `GET …/feature`. */
  hasFeature(guest: GuestRef, feature: 'clone' | 'snapshot' = 'snapshot'): ResultAsync<boolean, Failure> {
    return requestRecord(
      `check whether ${guestLabel(guest)} supports ${feature === 'clone' ? 'linked clones' : 'snapshots'}`,
      () => this.at(guest).feature.$get({feature}),
    ).map((row) => asFlag(row.hasFeature))
  }

  create(guest: GuestRef, {name, description, ram}: NewSnapshot): ResultAsync<string, Failure> {
    const body = {
      snapname: name,
      ...(description !== undefined && {description}),
      ...(ram === true && {vmstate: true}),
    }
    return requestTask(`take the snapshot ${name} of ${guestLabel(guest)}`, () => this.at(guest).snapshot.$post(body))
  }

  /** @param start start the guest after the rollback; with a snapshot of the memory, it always runs */
  rollback(guest: GuestRef, name: string, start: boolean): ResultAsync<string, Failure> {
    return requestTask(`roll ${guestLabel(guest)} back to ${name}`, () =>
      this.at(guest)
        .snapshot.$(name)
        .rollback.$post(start ? {start: true} : {}),
    )
  }

  /** @param force remove the snapshot from the configuration even if the storage cannot delete it */
  delete(guest: GuestRef, name: string, force: boolean): ResultAsync<string, Failure> {
    return requestTask(`delete the snapshot ${name} of ${guestLabel(guest)}`, () =>
      this.at(guest)
        .snapshot.$(name)
        .$delete(force ? {force: true} : {}),
    )
  }
}

function snapshotFrom(row: Fields): Snapshot {
  const time = asNumber(row.snaptime)
  return {
    ...defined({
      name: asText(row.name) ?? '',
      parent: asText(row.parent),
      createdAt: time === undefined ? undefined : new Date(time * 1000).toISOString(),
      snapState: asText(row.snapstate),
      series: seriesOf(asText(row.name) ?? '', asText(row.description)),
    }),
    ...readDescription(asText(row.description)),
    ram: asFlag(row.vmstate),
  } as Snapshot
}
