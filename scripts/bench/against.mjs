/**
 * Runs `vm list` alternately with this build and an older commit. Background load affects both equally, so the ratio is
 * meaningful on a busy machine too.
 */

import {spawnSync} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'

const VM_LIST = ['proxmox', 'vm', 'list', '--json', '--context', 'bench']

const median = (numbers) => numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)]

function run(program, args, cwd) {
  const {status} = spawnSync(program, args, {cwd, stdio: ['ignore', 'ignore', 'inherit']})
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} failed`)
}

/** Returns the CPU time of all finished child processes in milliseconds. Linux counts it in hundredths of a second. */
function childrenTime() {
  if (!fs.existsSync('/proc/self/stat')) return Number.NaN

  const fields = fs
    .readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /, '')
    .split(' ')
  return (Number(fields[13]) + Number(fields[14])) * 10
}

/**
 * @param {{commit: string, others: object[], root: string, runs: number, timed: (argv: string[], env?: object) => Promise<number>}} options others: what else
 *   takes its turn, as `{argv, env, name}`
 * @returns {Promise<string[][]>} a table
 */
export async function benchAgainst({commit, others, root, runs, timed}) {
  // Inside the package, where node_modules is found.
  const worktree = fs.mkdtempSync(path.join(root, '.build-'))
  try {
    run('git', ['worktree', 'add', '--detach', worktree, commit], root)
    fs.symlinkSync(path.join(root, 'node_modules'), path.join(worktree, 'node_modules'), 'junction')
    run('npm', ['run', 'build'], worktree)
    const list = (folder, name) => ({argv: [process.execPath, path.join(folder, 'bin/run.js'), ...VM_LIST], name})
    const cases = [list(worktree, commit), list(root, 'this build'), ...others].map((it) => ({
      ...it,
      cpu: 0,
      times: [],
    }))
    for (const {argv, env} of cases) await timed(argv, env)

    for (let round = 0; round < runs; round++) {
      for (const it of round % 2 === 0 ? cases : cases.toReversed()) {
        const before = childrenTime()
        it.times.push(await timed(it.argv, it.env))
        it.cpu += childrenTime() - before
      }
    }

    const [old] = cases
    const rows = cases.map(({cpu, name, times}) => [
      name,
      median(times).toFixed(1),
      median(times.map((time, round) => time / old.times[round])).toFixed(2),
      Number.isNaN(cpu) ? '-' : (cpu / runs).toFixed(1),
      Number.isNaN(cpu) ? '-' : (cpu / old.cpu).toFixed(2),
    ])
    return [['', 'ms', `x ${commit}`, 'ms of CPU', `x ${commit}`], ...rows]
  } finally {
    spawnSync('git', ['worktree', 'remove', '--force', worktree], {cwd: root})
    fs.rmSync(worktree, {force: true, recursive: true})
  }
}
