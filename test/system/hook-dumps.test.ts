import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import type {Receipt} from '../../src/autopilot/catalog/records.js'
import {parseSummary} from '../../src/autopilot/destinations/summary.js'
import {Programs} from '../../src/autopilot/programs/program.js'
import type {Component} from '../../src/autopilot/settings/component.js'
import type {ServiceSettings} from '../../src/autopilot/settings/settings.js'
import {captureFiles, fileService} from '../helpers/file-capture.js'

const NOT_WRITTEN = 'pre has not written it this time, so there is only the old one'
const INCOMPLETE = 'the dump is incomplete or damaged'
const EMPTY = 'the dump is empty'
const MESSAGE = 'the file contains an error message instead of a dump'

const ROWS = Array.from({length: 900}, (_, index) => `INSERT INTO t VALUES (${index * 7919});\n`).join('')
const PG_DUMP = `--\n-- PostgreSQL database dump\n--\n\n\\restrict k3y\n${ROWS}--\n-- PostgreSQL database dump complete\n--\n\n\\unrestrict k3y\n\n`
const CLUSTER_START = '--\n-- PostgreSQL database cluster dump\n--\n\n'
const CLUSTER_END = '--\n-- PostgreSQL database cluster dump complete\n--\n\n'
const MYSQL_BODY = `/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;\n${ROWS}/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;\n`
const SQLITE_START = 'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n'
const TEXT_DUMPS = {
  'pg-dump': PG_DUMP,
  'pg-dumpall': CLUSTER_START + PG_DUMP + PG_DUMP + CLUSTER_END,
  'roles-and-database': CLUSTER_START + CLUSTER_END + PG_DUMP,
  terminal: PG_DUMP.replaceAll('\n', '\r\n'),
  mariadb: `/*M!999999\\- enable the sandbox mode */ \n-- MariaDB dump 10.19\n${MYSQL_BODY}\n-- Dump completed on 2026-01-31\n`,
  'skip-comments': MYSQL_BODY,
  sqlite: `${SQLITE_START}${ROWS}COMMIT;\n`,
}

describe('dumps that a pre hook writes', () => {
  let folder: string
  let source: string
  let earlier: Receipt[]
  let programs: Programs
  const at = (name: string): string => path.join(folder, name)

  beforeEach(() => {
    folder = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-dumps-')))
    source = at('source')
    for (const name of ['source', 'bin', 'home', 'output']) fs.mkdirSync(at(name))
    fs.writeFileSync(at('pg.sql'), PG_DUMP)
    stub('sleep', '')
    stub('ssh', 'for line; do :; done; exec sh -c "$line"')
    programs = new Programs({PATH: `${at('bin')}:${process.env['PATH']}`, HOME: at('home')})
    earlier = []
  })
  afterEach(() => fs.rmSync(folder, {recursive: true, force: true}))

  function stub(name: string, script: string): void {
    fs.writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, {mode: 0o755})
  }

  /** Makes the existing files old, and runs a backup whose hook starts in the source. Returns the problems by file name. */
  async function night(pre: string, more: Partial<ServiceSettings> = {}): Promise<Record<string, string>> {
    execFileSync('find', [
      source,
      '-type',
      'f',
      '-newermt',
      '1 hour ago',
      '-exec',
      'touch',
      '-d',
      'yesterday',
      '{}',
      '+',
    ])
    const captured = await captureFiles(fileService([source], {pre: `cd ${source}; ${pre}`, ...more}), {
      earlier,
      programs,
    })
    // The next backup must get by with the fields that a destination stores.
    earlier.unshift({...captured, ...parseSummary({components: captured.components})})
    const reported = captured.components.flatMap(({leftOut, name, problem = leftOut}) =>
      problem === undefined ? [] : [[path.relative(source, name), problem]],
    )
    return Object.fromEntries(reported) as Record<string, string>
  }

  function nightWith(
    files: Readonly<Record<string, string>>,
    more?: Partial<ServiceSettings>,
  ): ReturnType<typeof night> {
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(at(`output/${name}`), text)
    return night('cp ../output/* .', more)
  }

  const eachWith = (names: readonly string[], problem: string) =>
    Object.fromEntries(names.map((name) => [name, problem]))
  const names = (): string[] => earlier[0]!.components!.slice(1).map(({name}) => path.relative(source, name))

  it('SQL dumps are recognized without a file extension, and need their closing line', async () => {
    expect(await nightWith(TEXT_DUMPS)).to.deep.equal({})
    expect(names()).to.have.members(Object.keys(TEXT_DUMPS))

    earlier = []
    const cut = Object.entries(TEXT_DUMPS).map(([name, text]) => [name, text.slice(0, text.lastIndexOf('INSERT'))])
    const problems = await nightWith(Object.fromEntries(cut) as Record<string, string>, {host: {destination: 'nas'}})
    expect(problems).to.deep.equal(eachWith(Object.keys(TEXT_DUMPS), INCOMPLETE))
  })

  it('a dump is incomplete if it ends after one database, in a statement, or with a rollback', async () => {
    const damaged = {
      cluster: CLUSTER_START + PG_DUMP,
      compact: ROWS.slice(0, -9),
      locked: `${SQLITE_START}ROLLBACK; -- due to errors\n`,
      appended: PG_DUMP + PG_DUMP.slice(0, 200),
    }
    expect(await nightWith({...damaged, intact: ROWS})).to.deep.equal(eachWith(Object.keys(damaged), INCOMPLETE))
  })

  it('compressed dumps and archives are read to their end', async () => {
    const tools = ['gzip', 'zstd', 'xz']
    const script = `for tool in ${tools.join(' ')}; do $tool <../pg.sql >$tool; done; tar -cf files.tar -C .. pg.sql`
    execFileSync('sh', ['-ec', script], {cwd: at('output')})
    expect(await nightWith({})).to.deep.equal({})
    const problems = await night('for file in ../output/*; do head -c 1024 $file >${file##*/}; done')
    expect(problems).to.deep.equal(eachWith([...tools, 'files.tar'], INCOMPLETE))
    expect(await night('cp ../output/* .; head -c 9000 ../pg.sql | gzip >gzip')).to.deep.equal({gzip: INCOMPLETE})
  })

  it('a custom-format dump is checked by its end if pg_restore cannot read it', async () => {
    stub('pg_restore', 'echo "unsupported version (1.16) in file header" >&2; exit 1')
    const start = 'PGDMP\x01\x10\0\x04\x08\x01data'
    expect(await nightWith({intact: `${start}\0\0\0\0\0`, cut: start})).to.deep.equal({cut: INCOMPLETE})
  })

  it('an empty dump or an error message is a problem, and an unknown format is not', async () => {
    const first = `: >a.sql; : | gzip >b.sql.gz; echo 'FATAL: no role' >c.sql; seq 9 >d.sql; cp ../pg.sql e`
    expect(await night(first)).to.deep.equal({'a.sql': EMPTY, 'b.sql.gz': EMPTY, 'c.sql': MESSAGE})
    for (const day of ['mon', 'tue'])
      expect(await night(`${first}; echo 'Try again later' >e`), day).to.include({e: MESSAGE})
  })

  it('logs, uploads, old files and archives that are still being written are not reported', async () => {
    execFileSync('sh', ['-ec', 'mkdir logs uploads; gzip <../pg.sql | head -c 900 >old.sql.gz'], {cwd: source})
    const open = fs.openSync(`${source}/open.tar.gz`, 'w')
    stub('sleep', `echo more >>${source}/growing.sql.gz`)
    const pre = `seq 9999 | gzip >../whole; head -c 900 ../whole >../half; echo error >app.log; cp old.sql.gz next.sql.gz.tmp
      for file in logs/a.gz access.log.2.gz uploads/b.tar.gz growing.sql.gz open.tar.gz; do cat ../half >$file; done`
    try {
      expect(await night(`${pre}; cp ../half once.gz`)).to.deep.equal({})
      for (const day of ['mon', 'tue']) expect(await night(pre), day).to.deep.equal({})
    } finally {
      fs.closeSync(open)
    }

    expect(await night('rm -r ./*; touch file')).to.deep.equal({})
    expect(names()).to.deep.equal([])
  })

  it('an archive with an ordinary name is checked from its second backup on', async () => {
    expect(await night('seq 9999 | gzip | tee ../whole >data.gz')).to.deep.equal({})
    expect(await night('head -c 900 ../whole >data.gz')).to.deep.equal({'data.gz': INCOMPLETE})
  })

  it('a dump has a problem for as long as pre no longer writes it', async () => {
    fs.mkdirSync(at('source/pg/16'), {recursive: true})
    const dumps = ['mysql.sql', 'pg/16/all.sql', 'wiki-$(date +%s).sql']
    const without = (stopped?: number) =>
      night(dumps.map((dump, index) => (index === stopped ? ':' : `seq 9 >${dump}`)).join('; '))
    expect(await without()).to.deep.equal({})
    for (const day of ['wed', 'thu', 'fri']) expect(await without(1), day).to.deep.equal({'pg/16/all.sql': NOT_WRITTEN})
    for (const day of ['sat', 'sun']) expect(await without(2), day).to.deep.equal({'wiki-*.sql': NOT_WRITTEN})
    expect(await without()).to.deep.equal({})
  })

  it('a dump may be written occasionally, but must not vanish or be months old', async () => {
    for (const pre of [':', 'seq 9 >app.sql', ':', 'seq 9 >app.sql', ':', ':'])
      expect(await night(pre)).to.deep.equal({})
    expect(await night('touch -d "40 days ago" app.sql')).to.deep.equal({'app.sql': NOT_WRITTEN})
    expect(await night('rm app.sql')).to.deep.equal({'app.sql': NOT_WRITTEN})
  })

  it('a renamed dump replaces its predecessor, and is expected from then on', async () => {
    for (const day of ['mon', 'tue', 'wed']) expect(await night(`seq 9 | tee app.sql >db-${day}.sql`)).to.deep.equal({})
    expect(await night('seq 9 >db-thu.sql')).to.deep.equal({'app.sql': NOT_WRITTEN})
    expect(await night('seq 9 >app.sql')).to.deep.equal({'db-thu.sql': NOT_WRITTEN})
  })

  it('dated dumps keep one component, and so do the tables of one dump', async () => {
    for (const day of ['2026-01-01', '2026-01-02']) {
      await night(
        `mkdir -p ${day} tables; seq 99 | gzip >${day}/db-${day}.sql.gz; seq 9 | tee $(seq -f tables/%g.sql 12)`,
      )
      expect(names()).to.have.members(['*/db-*.sql.gz', 'tables/*.sql'])
      const dated = earlier[0]!.components!.find(({name}) => name.endsWith('.gz'))
      expect(dated?.paths).to.deep.equal([`${source}/${day}/db-${day}.sql.gz`])
    }
  })

  it('a dump that is itself a backed-up path is checked', async () => {
    const problems = await night('head -c 900 ../pg.sql >app.sql', {paths: [`${source}/app.sql`]})
    expect(problems).to.deep.equal({'app.sql': INCOMPLETE})
  })

  it('a dump in the home folder or in an excluded path is reported as left out', async () => {
    expect(await night('cp ../pg.sql ~/app; echo row >~/live.db')).to.deep.equal({
      '../home/app': 'pre writes it to another folder',
    })
    fs.mkdirSync(at('source/scratch'))
    for (const pattern of ['scratch', at('source/scratch'), 'db.*']) {
      const problems = await night('seq 9 | tee good.sql >scratch/db.sql', {exclude: [pattern]})
      expect(problems, pattern).to.deep.equal({'scratch/db.sql': 'pre writes it to an excluded path'})
    }
  })

  it('dumps in receipts without a history are still expected, under their old names', async () => {
    const components: Component[] = [
      {name: `${source}/db-*.sql`, mayBeEmpty: true, paths: [`${source}/db-wiki.sql`]},
      {name: `${source}/copy.bak`, mayBeEmpty: true},
      {name: `${source}/stopped.sql`, mayBeEmpty: true},
      {name: `${source}/weekly.sql`, mayBeEmpty: true, leftOut: NOT_WRITTEN, isIntended: true},
    ]
    earlier = ['new', 'old'].map((id) => ({id, run: id, time: 0, sizeBytes: 0, components}))
    for (const name of ['stopped.sql', 'weekly.sql']) fs.writeFileSync(`${source}/${name}`, 'data')
    expect(await night('seq 9 | tee db-wiki.sql db-shop.sql >copy.bak')).to.deep.equal({'stopped.sql': NOT_WRITTEN})
    expect(names()).to.have.members(['db-*.sql', 'copy.bak', 'stopped.sql', 'weekly.sql'])
  })
})
