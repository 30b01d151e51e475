import {createHash} from 'node:crypto'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isPathField} from '../selection.js'

type Fields = Readonly<Record<string, string>>

/** Servers and proxies refuse a request whose URL and headers exceed 8 KiB, and the `Referer` header repeats the URL. */
const MAX_QUERY_LENGTH = 2000
const MAX_REMEMBERED = 20

/** Remembers selections of files that are too long for a URL, which then has the field `selection` instead. */
export class LongSelections {
  private readonly remembered = new Map<string, Fields>()

  /** Returns form fields that fit into a URL. */
  shorten(fields: Fields): Fields {
    const paths = Object.entries(fields).filter(([name]) => isPathField(name))
    const query = new URLSearchParams(paths).toString()
    if (query.length <= MAX_QUERY_LENGTH) return fields

    const selection = createHash('sha256').update(query).digest('base64url')
    this.remembered.delete(selection)
    this.remembered.set(selection, Object.fromEntries(paths))
    for (const old of [...this.remembered.keys()].slice(0, -MAX_REMEMBERED)) this.remembered.delete(old)

    return {...Object.fromEntries(Object.entries(fields).filter(([name]) => !isPathField(name))), selection}
  }

  /** Undoes `shorten`. Fails with `not-found` if the selection is forgotten, as after a restart of the daemon. */
  expand({selection, ...fields}: Fields): Result<Fields, Failure> {
    if (selection === undefined) return ok(fields)

    const paths = this.remembered.get(selection)
    if (paths !== undefined) return ok({...fields, ...paths})
    return fail('not-found', 'this selection of files has expired', {hint: 'Go back, and select the files again'})
  }
}
