import type {VmCreateRequest} from '../../../src/services/create/request.js'

/** A request for an empty VM, with only the given options. */
export function vmRequest(more: Partial<VmCreateRequest> = {}): VmCreateRequest {
  return {
    name: 'web',
    source: {kind: 'empty'},
    hardware: {disks: [], nets: [], options: {}},
    layers: {requested: {}, nodeDefaults: {}, defaults: {}},
    cloudInit: {},
    waitFor: [],
    rootLogin: false,
    start: false,
    removeOnFailure: false,
    ...more,
  }
}
