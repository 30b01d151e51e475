import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Connection} from '../../proxmox/connection.js'
import {requestRows, type Fields} from '../reply.js'

/** The nodes with their last reported status, for other repositories. Needs no privilege. `GET /nodes` */
export function listNodeRows(api: Connection['api']): ResultAsync<Fields[], Failure> {
  return requestRows('list the nodes', () => api.nodes.$get())
}
