import type {Connection} from '../proxmox/connection.js'

/** Base of the repositories that use the typed API paths. `Needs` names further members of the connection. */
export abstract class Repository<Needs extends keyof Connection = never> {
  constructor(protected readonly connection: Pick<Connection, 'api' | Needs>) {}

  protected get api(): Connection['api'] {
    return this.connection.api
  }
}
