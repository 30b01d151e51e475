/** Hides how full the test machine's memory and disks are, which would otherwise add alerts to unrelated tests. */
const fs = require('node:fs')
const os = require('node:os')

/** Tests mount smaller filesystems than this in order to fill them. */
const MIN_REAL_DISK_BYTES = 4 * 2 ** 30

os.freemem = () => os.totalmem() / 2

function withSpareCapacity(stats) {
  if (stats.blocks * stats.bsize >= MIN_REAL_DISK_BYTES) stats.blocks = stats.bavail
  return stats
}

const [{statfsSync}, {statfs}] = [fs, fs.promises]
fs.statfsSync = (...args) => withSpareCapacity(statfsSync(...args))
fs.promises.statfs = (...args) => statfs(...args).then(withSpareCapacity)
