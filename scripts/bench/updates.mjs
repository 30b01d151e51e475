/** Measures `autopilot update --check` for Compose projects with pinned tags. Needs root, Docker and docker-registry. */

import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {fileURLToPath} from 'node:url'

const FEW = 5
const MANY = 50
const TAGS = 20_000

export const UPDATE_TARGETS = {
  '50 projects, x 5 projects': 11,
  '5 projects of which one has 20,000 tags, x 5 projects': 1.5,
}

/** Returns the name and value of each measure. Throws if a check misses a newer tag. */
export function benchUpdates() {
  const argv = ['--import', import.meta.resolve('../sources.mjs'), fileURLToPath(import.meta.url)]
  return JSON.parse(execFileSync(process.execPath, argv, {encoding: 'utf8'}))
}

/** The registry keeps each repository and tag as a folder. Creating those is much faster than pushing. */
const repositoryFolder = (docker, name) => docker.at(`registry/docker/registry/v2/repositories/${name}`)

function startProject(docker, name) {
  fs.cpSync(repositoryFolder(docker, 'app'), repositoryFolder(docker, name), {recursive: true})
  fs.mkdirSync(docker.at(name))
  const web = {image: docker.image(`${name}:1.0.0`), network_mode: 'none', stop_signal: 'SIGKILL'}
  fs.writeFileSync(docker.at(`${name}/compose.yaml`), JSON.stringify({services: {web}}))
  docker.compose(docker.at(name), 'up', '--detach')
  return {name, type: 'docker', compose: docker.at(name), update: {strategy: 'compose'}}
}

function addTags(docker, name) {
  for (let index = 0; index < TAGS; index++) {
    const tag = `${1 + Math.floor(index / 1000)}.${Math.floor(index / 10) % 100}.${index % 10}`
    fs.mkdirSync(`${repositoryFolder(docker, name)}/_manifests/tags/${tag}`, {recursive: true})
  }
}

/** @param newest a tag that the check must report */
function checkSeconds(docker, services, newest) {
  const folders = ['CONFIG', 'STATE', 'DATA', 'CACHE'].map((kind) => `HOMELAB_${kind}_DIR=${docker.at(kind)}`)
  const homelab = fileURLToPath(new URL('../../bin/run.js', import.meta.url))
  const command = [process.execPath, homelab, 'autopilot', 'update', '--check', '--json']
  const startMs = performance.now()
  const rows = JSON.parse(docker.run('env', ...folders, ...command, ...services.map(({name}) => name)))
  const seconds = (performance.now() - startMs) / 1000
  const offers = rows.map(({newerTags = {}}) => Object.values(newerTags)).filter((tags) => tags.length > 0)
  if (offers.length !== services.length || !offers.flat().includes(newest)) {
    throw new Error(`the check has missed newer tags: ${JSON.stringify(rows)}`)
  }

  return seconds
}

function measure(docker) {
  for (const version of ['1.0.0', '1.0.1']) {
    docker.publish(`app:${version}`, {version, runs: 'exec /busybox sleep 9999'})
  }

  const services = Array.from({length: MANY}, (_, index) => startProject(docker, `app${index}`))
  for (const folder of ['CONFIG', 'backups']) fs.mkdirSync(docker.at(folder), {mode: 0o700})

  const config = {backup: {root: docker.at('backups')}, services}
  fs.writeFileSync(docker.at('CONFIG/homelab-autopilot.yaml'), JSON.stringify(config), {mode: 0o600})
  // The first command creates the state database.
  checkSeconds(docker, services.slice(0, 1), '1.0.1')
  const few = checkSeconds(docker, services.slice(0, FEW), '1.0.1')
  const many = checkSeconds(docker, services, '1.0.1')
  addTags(docker, services[0].name)
  const large = checkSeconds(docker, services.slice(0, FEW), '20.99.9')
  return [
    ['seconds for 5 projects', few],
    ['50 projects, x 5 projects', many / few],
    ['5 projects of which one has 20,000 tags, x 5 projects', large / few],
  ]
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const {TestDocker} = await import('../../test/helpers/programs/docker.ts')
  const docker = new TestDocker()
  await docker.start()
  try {
    console.log(JSON.stringify(measure(docker)))
  } finally {
    await docker.stop()
  }
}
