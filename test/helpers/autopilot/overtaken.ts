import {DatabaseSync} from 'node:sqlite'
import sinon from 'sinon'

/** Runs `work`, and lets `overtake` go first when `work` is about to begin its first write transaction. */
export function whileOvertaken<T>(overtake: () => void, work: () => T): T {
  const exec = sinon.stub(DatabaseSync.prototype, 'exec').callThrough()
  exec.withArgs('begin immediate').callsFake(function (this: DatabaseSync, sql) {
    exec.restore()
    overtake()
    this.exec(sql)
  })
  try {
    return work()
  } finally {
    exec.restore()
  }
}
