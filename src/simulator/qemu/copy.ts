/** The interface that long operations need of their task: a log, and time. */
export interface Progress {
  log(line: string): void
  sleep(seconds: number): Promise<void>
}

/** Speed of copying a disk, in bytes per second. */
const BYTES_PER_SECOND = 256 * 1024 ** 2
/** Progress is logged in steps of this many percent. */
const STEP_PERCENT = 1

/** Formats a size for task logs: `1.0 GiB`. */
export function renderBytes(bytes: number, digits = 1): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }

  return `${value.toFixed(digits)} ${units[unit]}`
}

/** Seconds to copy data. `bwlimit` is in KiB per second; 0 is unlimited. */
export function copySeconds(bytes: number, bwlimit = 0): number {
  return bytes / (bwlimit > 0 ? Math.min(bwlimit * 1024, BYTES_PER_SECOND) : BYTES_PER_SECOND)
}

/** Copies a disk and logs the progress like `qemu-img convert`. Only written data takes time. */
export async function copyData(
  {total, data, bwlimit = 0, twice = false}: {total: number; data: number; bwlimit?: number; twice?: boolean},
  progress: Progress,
): Promise<void> {
  const line = (percent: number): void =>
    progress.log(
      `transferred ${renderBytes(Math.floor((total * percent) / 100))} of ${renderBytes(total)} (${percent.toFixed(2)}%)`,
    )
  const written = total === 0 ? 0 : Math.min(100, (data / total) * 100)
  line(0)
  const seconds = copySeconds(data, bwlimit)
  const steps = Math.floor(written / STEP_PERCENT)
  for (let step = 1; step <= steps; step++) {
    await progress.sleep(seconds / steps)
    if (step * STEP_PERCENT < 100) line(step * STEP_PERCENT)
  }

  await progress.sleep(steps === 0 ? seconds : 0.05)
  line(100)
  if (twice) line(100)
}

/** Mirrors a drive of a running VM until the copy is synchronized, and logs the progress every second. */
export async function mirrorDrive(drive: string, bytes: number, seconds: number, progress: Progress): Promise<void> {
  const total = renderBytes(bytes)
  const last = Math.floor(seconds)
  progress.log(`drive mirror is starting for ${drive}`)
  for (let passed = 0; passed < last; passed++) {
    const share = passed / seconds
    const percent = (share * 100).toFixed(2)
    progress.log(`${drive}: transferred ${renderBytes(bytes * share)} of ${total} (${percent}%) in ${passed}s`)
    await progress.sleep(1)
  }

  progress.log(`${drive}: transferred ${total} of ${total} (100.00%) in ${last}s, ready`)
  progress.log("all 'mirror' jobs are ready")
}
