import {expect} from 'chai'
import {okAsync} from 'neverthrow'
import {proxmoxApi} from 'proxmox-api'
import {StorageWatch} from '../../src/proxmox/storage-watch.js'
import type {PveVersion} from '../../src/schema/release.js'
import {requestProblems} from './request-validity.js'

export interface SentRequest {
  readonly method: string
  readonly path: string
  readonly params: Record<string, unknown>
}

/** Gives every request that these calls of repositories send; called in a test, so that a fault there has the test's name. */
export function requestsOf(calls: (connection: never) => unknown[]): () => readonly SentRequest[] {
  return () => {
    const sent: SentRequest[] = []
    const api = proxmoxApi({
      async doRequest(method, path, _template, params = {}) {
        sent.push({method: method.toUpperCase(), path: path.replace('/api2/json', ''), params: {...params}})
        return null
      },
    })
    // Sends at once, without waiting for an earlier request to the same storage.
    const storageWatch = Object.assign(new StorageWatch(), {
      inTurn: async (_node: string, _storage: string, send: () => unknown) => send(),
    })
    calls({api, storageWatch, request: () => okAsync({data: null}), serverTime: () => 1.8e12} as never)
    return sent
  }
}

/** A test for each release: fewer `versions` only for what the product sends behind a check of the release. */
export function itSendsValidRequests(
  requests: () => readonly SentRequest[],
  versions: readonly PveVersion[] = ['7.4', '8.4', '9.2'],
): void {
  for (const version of versions) {
    it(`the requests are valid on ${version}`, () => {
      const sent = requests()
      expect(sent).not.to.deep.equal([])
      expect(
        sent.flatMap(({method, path, params}) => requestProblems(version, {method, path, params: params as never})),
      ).to.deep.equal([])
    })
  }
}
