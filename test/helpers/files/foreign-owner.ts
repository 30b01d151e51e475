import fs from 'node:fs'
import sinon from 'sinon'

/** Makes `fs.statSync` report another owner for a path, until `sinon.restore()`. A real `chown` would need root. */
export function stubForeignOwner(target: string): void {
  const {statSync} = fs
  const realTarget = fs.realpathSync(target)
  const stub = (file: fs.PathLike, options?: fs.StatSyncOptions) => {
    const stats = statSync(file, options)
    if (stats === undefined || fs.realpathSync(file) !== realTarget) return stats
    return Object.assign(stats, {uid: Number(stats.uid) + 1, gid: Number(stats.gid) + 1})
  }

  sinon.stub(fs, 'statSync').callsFake(stub as typeof fs.statSync)
}
