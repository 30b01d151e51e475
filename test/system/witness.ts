import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {fileURLToPath} from 'node:url'

const SCRIPT = fileURLToPath(new URL('witness.py', import.meta.url))
const PYTHONPATH = fileURLToPath(new URL('../helpers/programs', import.meta.url))

/** A system call of the host that has reached a container's writable folder. */
export interface Call {
  readonly pid: number
  readonly program: string
  readonly name: string
  readonly kind?: 'change' | 'enter' | 'inspect' | 'mount' | 'read'
  readonly path: string
  /**
   * `link` and `device` say what would have worked in that path, and `confined` that neither would. In a `check`, a
   * process asks /proc/self about a file that it has open. The witness could not judge an `unknown` call.
   */
  readonly verdict: 'check' | 'confined' | 'device' | 'link' | 'unknown'
}

/** Mounts folders through witness.py, and collects the calls that reach them. */
export class Witness {
  private readonly points: string[] = []

  constructor(private readonly log: string) {}

  /** @param writable the folder that a container mounts, relative to `point` */
  mount(exported: string, point: string, writable: string): void {
    for (const folder of [exported, point]) fs.mkdirSync(folder, {recursive: true})

    // -B keeps __pycache__ out of the sources.
    execFileSync('/usr/bin/python3', ['-B', SCRIPT, exported, point, this.log, writable], {env: {PYTHONPATH}})
    this.points.push(point)
  }

  /** `--force` ends witness.py even if another mount namespace still has its mount. */
  unmount(): void {
    if (this.points.length > 0) execFileSync('umount', ['--force', '--lazy', ...this.points.splice(0)])
  }

  /** Returns the calls of each process during `work`, in their order. A call is in the log before it returns. */
  async watch(work: () => unknown): Promise<Call[][]> {
    fs.truncateSync(this.log)
    await work()

    const lines = fs.readFileSync(this.log, 'utf8').split('\n').filter(Boolean)
    const byProcess = new Map<number, Call[]>()
    for (const line of lines) {
      const call = JSON.parse(line) as Call
      const calls = byProcess.get(call.pid) ?? []
      // A call is logged once for each name in its path.
      if (JSON.stringify(calls.at(-1)) !== JSON.stringify(call)) calls.push(call)

      byProcess.set(call.pid, calls)
    }

    return [...byProcess.values()]
  }
}
