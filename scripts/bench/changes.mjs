/** Measures the comparison of two backups of a million files. Each scenario runs in a process of its own. */

import {execFileSync} from 'node:child_process'
import {fileURLToPath} from 'node:url'

const FILES_PER_FOLDER = 200
const NOW = Date.UTC(2027, 0, 1)
const A_YEAR_AGO = NOW / 1000 - 365 * 86_400

const edited = (file) => ({...file, modifiedAt: NOW / 1000 - 60, sha256: `f${file.sha256.slice(1)}`})

/** What happens to each file between the two backups. Undefined means that it is deleted. */
const SCENARIOS = {
  'nothing changes': (file) => file,
  '1% is overwritten': (file, index) => (index % 100 === 0 ? edited(file) : file),
  'a folder is deleted': (file, index) => (index < FILES_PER_FOLDER ? undefined : file),
  'all files move': (file) => ({...file, path: file.path.replace('/album', '/sorted')}),
  'all files are overwritten': edited,
}

/** @returns {string[][]} a table: the CPU time as a multiple of the time to load both file lists, and the peak memory */
export function benchChanges(scale) {
  const rows = Object.keys(SCENARIOS).map((name) => {
    const argv = [
      '--import',
      import.meta.resolve('../sources.mjs'),
      fileURLToPath(import.meta.url),
      name,
      String(1_000_000 * scale),
    ]
    const {comparing, loading, notices, peakMib} = JSON.parse(execFileSync(process.execPath, argv, {encoding: 'utf8'}))
    return [name, (comparing / 1e6).toFixed(1), (comparing / loading).toFixed(2), peakMib.toFixed(0), String(notices)]
  })
  return [['between two backups', 'CPU seconds', '× loading the lists', 'peak MiB', 'notices'], ...rows]
}

function cpuTimeOf(work) {
  const before = process.cpuUsage()
  const value = work()
  const {system, user} = process.cpuUsage(before)
  return {microseconds: system + user, value}
}

async function measure(change, count) {
  const {FileTable} = await import('../../src/autopilot/backup/changes/file-table.ts')
  const {inspect} = await import('../../src/autopilot/backup/changes/inspection.ts')
  const before = new FileTable()
  const after = new FileTable(before.store)
  const loading = cpuTimeOf(() => {
    for (let index = 0; index < count; index++) {
      const folder = Math.floor(index / FILES_PER_FOLDER)
      const path = ['/srv/photos', 2000 + (folder % 25), `album${folder}`, `IMG_${index}.jpg`].join('/')
      const sha256 = index.toString(16).padStart(32, '0').repeat(2)
      const file = {path, type: 'file', sizeBytes: 4000 + index, modifiedAt: A_YEAR_AGO - index, sha256}
      before.add(file)
      const changed = change(file, index)
      if (changed !== undefined) after.add(changed)
    }
  })
  const components = [{name: '/srv/photos', identity: 'disk', files: count}]
  const receipt = {id: 'a', run: 'a', time: NOW - 86_400_000, sizeBytes: 1, components}
  const comparing = cpuTimeOf(() =>
    inspect({
      service: {name: 'photos', paths: ['/srv/photos'], exclude: []},
      current: {run: 'b', time: NOW, sizeBytes: 1, components, warnings: [], files: after},
      previous: {receipt, files: before},
      earlier: [receipt],
      findings: [],
    }),
  )
  return {
    loading: loading.microseconds,
    comparing: comparing.microseconds,
    notices: comparing.value.findings.length,
    peakMib: process.resourceUsage().maxRSS / 1024,
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [name, count] = process.argv.slice(2)
  console.log(JSON.stringify(await measure(SCENARIOS[name], Number(count))))
}
