import fs from 'node:fs'
import {fileURLToPath} from 'node:url'
import {expect} from 'chai'

const SOURCES = fileURLToPath(new URL('../../src/', import.meta.url))

const COMPOSE = "Compose must follow the owner's links to its files. The project's writable mounts are hidden from it."
const COMPOSE_FILES = 'It reads the files that Compose reads, and none that a container of the project can change.'

/**
 * Why each call of `Programs.outsideView` is safe, by its file in `src/autopilot/platforms`.
 * docs/development/confinement.md sums them up.
 */
const REASONS: Readonly<Record<string, readonly string[]>> = {
  'docker/application.ts': [COMPOSE],
  'docker/backup/distrust.ts': [COMPOSE_FILES],
  'docker/backup/start.ts': [COMPOSE],
  'docker/compose/drift.ts': [COMPOSE_FILES, COMPOSE_FILES],
  'docker/compose/files.ts': ['It only asks whether a volume is mounted. In the view, each one seems to be.'],
  'docker/service.ts': ['Start and stop only run Docker and Compose, and must work while a share hangs.'],
  'docker/updates/compose.ts': [COMPOSE],
  'files/confinement/confinement.ts': ['It plans and makes the view.'],
  'files/hooks.ts': ["The owner's hooks may need any link."],
  'files/in-place/private-mount.ts': [
    'Moves go through private mounts of their own. The kernel would not move a protected folder.',
    'It makes those mounts, and those for extraction, in folders that it has opened and checked.',
  ],
  'files/restorability.ts': ['It only asks who the login is, which is not worth a view.'],
  'files/selection.ts': ['It finds the folders that the view must protect, and opens no file in them.'],
  'unraid/compose-plugin.ts': [COMPOSE_FILES],
  'updaters.ts': ["The owner's scripts and plugins, package managers and Unraid's own updater may need any link."],
}

describe('the programs of a Docker service that run outside its view', () => {
  it('are all listed, each with its reason', () => {
    const calls: Record<string, number> = {}
    const names = fs.readdirSync(SOURCES, {recursive: true, encoding: 'utf8'})
    for (const name of names.filter((file) => /\.tsx?$/.test(file))) {
      const count = fs.readFileSync(SOURCES + name, 'utf8').split('.outsideView(').length - 1
      if (count > 0) calls[name.replace('autopilot/platforms/', '')] = count
    }

    const explained = Object.entries(REASONS).map(([file, reasons]) => [file, reasons.length])
    expect(calls, 'Stay in the view, or add your reason to this test').to.deep.equal(Object.fromEntries(explained))
  })
})
