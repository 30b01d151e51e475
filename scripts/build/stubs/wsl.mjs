/**
 * A stub for wsl-utils. oclif needs it for one word of the user agent, and the original loads a dozen modules at
 * startup.
 */

import os from 'node:os'

export const isWsl = process.platform === 'linux' && /microsoft/i.test(os.release())
