import {expect} from 'chai'
import {chooseTags, type Candidate} from '../../../../../../../src/autopilot/platforms/docker/updates/tags/choice.js'
import {
  changedLines,
  mountVariables,
  nameOf,
  traceImages,
} from '../../../../../../../src/autopilot/platforms/docker/updates/tags/source.js'

type Row = readonly [image: string, offered: string[], more?: Partial<Candidate>]

/** Chooses for services named `s0`, `s1` and so on, with `V=1.2.0` in their env file. */
async function choose(...rows: Row[]) {
  const names = rows.map((_, index) => `s${index}`)
  const text = `services:\n${rows.map(([image], index) => `  s${index}:\n    image: ${image}\n`).join('')}`
  const traced = await traceImages(names, {
    files: [{path: 'compose', text}],
    envFiles: [{path: 'env', text: 'V=1.2.0\nDATA=1.2.0'}],
  })
  const {edits, moves, obstacles} = chooseTags(
    rows.map(([, offered, more], index) => {
      const pieces = traced.get(names[index]!)!
      return {
        name: names[index]!,
        image: nameOf(pieces),
        pieces,
        offered,
        isRunning: true,
        engines: [],
        ...more,
      }
    }),
    new Set(['DATA']),
  )
  return {
    images: moves.map(({to}) => to),
    lines: changedLines(edits).map(({after}) => after),
    refused: obstacles.map(({message}) => message).join('\n'),
  }
}

describe('the choice of newer tags', () => {
  it('images that share a variable move together, with one edit', async () => {
    expect(await choose(['a:${V}', ['1.3.0']], ['b:${V}-cuda', ['1.3.0-cuda']], ['c:1.2.0', []])).to.deep.equal({
      images: ['a:1.3.0', 'b:1.3.0-cuda'],
      lines: ['V=1.3.0'],
      refused: '',
    })
  })

  it('images that share a variable take the newest version that all of them have', async () => {
    const {images, refused} = await choose(['a:${V}', ['1.3.0', '1.2.7']], ['b:${V}', ['1.2.7']])
    expect(images).to.deep.equal(['a:1.2.7', 'b:1.2.7'])
    expect(refused).to.contain('s1 cannot move to 1.3.0')
  })

  it('the defaults of one variable change together', async () => {
    const {lines} = await choose(['a:${W:-1.0}', ['1.1']], ['b:${W:-1.0}', ['1.1']])
    expect(lines).to.deep.equal(['image: a:${W:-1.1}', 'image: b:${W:-1.1}'])
  })

  it('a variable that also names a mount is not changed', async () => {
    const {images, refused} = await choose(['a:${DATA}', ['1.3.0']])
    expect(images).to.deep.equal([])
    expect(refused).to.contain('DATA sets the tag of s0 and also names a mount')
  })

  it('finds the variables of mounts and volumes, also through other variables', async () => {
    const text =
      'services: {a: {image: "a:$TAG", volumes: ["${FOLDER}:/data", {source: "./$LONG"}]}}\nvolumes: {v: {name: $NAME}}'
    const env = 'TAG=1\nINNER=1\nFOLDER=./data-${INNER}\nLONG=1\nNAME=1'
    const found = await mountVariables({files: [{path: 'compose', text}], envFiles: [{path: 'env', text: env}]})
    expect([...found]).to.have.members(['INNER', 'FOLDER', 'LONG', 'NAME'])
  })

  const BLOCKERS: Readonly<Record<string, Row>> = {
    'lacks the version': ['b:${V}', []],
    'has a digest': ['b:${V}@sha256:abc', []],
    'is built locally': ['b:${V}', [], {image: undefined}],
    'is set in an unknown place': ['b:${V}', ['1.3.0'], {pieces: undefined}],
    'is stopped and lacks the version': ['b:${W:-1.0}', [], {isRunning: false, pieces: undefined, image: 'b:1.2.0'}],
  }
  for (const [title, blocker] of Object.entries(BLOCKERS)) {
    it(`no image moves if one that shares its variable ${title}`, async () => {
      const {images, lines, refused} = await choose(['a:${V}', ['1.3.0']], blocker)
      expect([images, lines]).to.deep.equal([[], []])
      expect(refused).to.contain('s1')
    })
  }

  const DATABASES: readonly (readonly [Row, string[]])[] = [
    [['postgres:16.4', ['17.2', '16.6']], []],
    [['own:16.4', ['17.2'], {engines: ['postgresql']}], []],
    [['mariadb-aria:10.4.15', ['10.11.5', '10.4.30'], {engines: ['mysql']}], ['mariadb-aria:10.4.30']],
    [['mariadb:10.6.1', ['10.11.2', '10.6.9']], ['mariadb:10.6.9']],
  ]
  for (const [row, expected] of DATABASES) {
    it(`the database ${row[0]} does not get the major version ${row[1][0]}`, async () => {
      const {images, refused} = await choose(row)
      expect(images).to.deep.equal(expected)
      expect(refused).to.contain('new major version')
    })
  }

  it('a database gets a minor version, and its exporter a major one', async () => {
    const {images} = await choose(['postgres:16.4', ['16.6']], ['postgres-exporter:1.0', ['2.0']])
    expect(images).to.deep.equal(['postgres:16.6', 'postgres-exporter:2.0'])
  })
})
