/** Hides how full the test machine's memory and disks are, which would otherwise add alerts to unrelated tests. */
const fs = require('node:fs')
const os = require('node:os')

/** Tests mount smaller filesystems than this in order to fill them. */
const MIN_REAL_DISK_BYTES = 4 * 2 ** 30

os.freemem = () => os.totalmem() / 2

const {statfsSync} = fs
fs.statfsSync = (...args) => {
  const stats = statfsSync(...args)
  if (stats.blocks * stats.bsize >= MIN_REAL_DISK_BYTES) stats.blocks = stats.bavail
  return stats
}
