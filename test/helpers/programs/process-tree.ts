import {execFileSync} from 'node:child_process'

export function childrenOf(pid: number): number[] {
  const rows = execFileSync('ps', ['-eo', 'pid=,ppid='], {encoding: 'utf8'}).trim().split('\n')
  const pairs = rows.map((row) => row.trim().split(/\s+/).map(Number))
  return pairs.filter(([, parent]) => parent === pid).map(([child]) => child!)
}

export function descendantsOf(pid: number): number[] {
  return childrenOf(pid).flatMap((child) => [child, ...descendantsOf(child)])
}

/** Sends a signal to those of some processes that still exist. */
export function signalAll(signal: 'KILL' | 'TERM', pids: readonly number[]): void {
  execFileSync('sh', ['-c', `kill -${signal} ${pids.join(' ')} 2>/dev/null || true`])
}

/** Empty if the process has ended. */
export function commandLineOf(pid: number): string {
  return execFileSync('sh', ['-c', `ps -o args= -p ${pid} || true`], {encoding: 'utf8'})
}
