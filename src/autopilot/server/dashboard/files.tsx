import {posix} from 'node:path'
import {Readable} from 'node:stream'
import type {HttpBindings} from '@hono/node-server'
import type {Context, Hono} from 'hono'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {backupWarnings} from '../../backup/catalog/selection.js'
import {isExternalBackup} from '../../backup/external.js'
import {gapWarning, searchBackups, skippedWarnings} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {anyReplica} from '../../platforms/files/replicas.js'
import {findVersions} from '../../platforms/files/versions.js'
import {findDeleted} from '../../restore/browse/deleted.js'
import {backupBefore, diffBackups} from '../../restore/browse/diff.js'
import {download} from '../../restore/browse/download.js'
import {FolderBrowser} from '../../restore/browse/folders.js'
import {canPutBack, canRestoreInPlace, isSearchable, searchFiles, type Match} from '../../restore/browse/search.js'
import {chooseForRestore, type Choice, type Question} from '../../restore/choice.js'
import type {Pages} from './actions.js'
import {ChangesPage} from './pages/changes.js'
import {BackupQuestionPage, FilesPage} from './pages/files.js'
import {SearchPage} from './pages/search.js'
import {VersionsPage} from './pages/versions.js'

/** Adds the routes for browsing, searching, comparing and downloading the files in backups. */
export function addFiles(app: Hono, autopilot: Autopilot, {clock, show, showError}: Pages): void {
  const browser = new FolderBrowser()
  const serviceOf = (c: Context): Result<ServiceSettings, Failure> => {
    const name = c.req.param('name')
    const service = autopilot.settings.services.find((candidate) => candidate.name === name)
    if (service === undefined) return fail('not-found', `service "${name}" not found`)
    if (hasFiles(autopilot, service.name)) return ok(service)
    return fail('not-supported', `cannot browse the backups of ${name}: they contain disk images, not files`, {
      hint: 'To access the files, restore the backup as a new guest',
    })
  }

  const chosen = (
    c: Context,
    fresh: Autopilot,
  ): ResultAsync<{verdict: Choice | Question; gaps: readonly string[]; service: ServiceSettings}, Failure> => {
    const id = c.req.query('backup')
    const request = {paths: [c.req.query('path') || '/'], isExact: true, withExternal: true, ...defined({id})}
    return serviceOf(c).asyncAndThen((service) =>
      chooseForRestore(fresh, service, request).map(({gaps, verdict}) => ({verdict, gaps, service})),
    )
  }

  const ask = (c: Context, page: 'download' | 'files', {name}: ServiceSettings, question: Question) =>
    show(
      c,
      <BackupQuestionPage service={name} question={question} page={page} path={c.req.query('path')} clock={clock()} />,
      // A script must not save the question as its file.
      page === 'download' ? 409 : 200,
    )

  app.get('/services/:name/files', async (c) => {
    const fresh = autopilot.fresh()
    const found = await chosen(c, fresh)
    if (found.isErr()) return showError(c, found.error)

    const {gaps, service, verdict} = found.value
    if ('offers' in verdict) return ask(c, 'files', service, {...verdict, skipped: [...gaps, ...verdict.skipped]})

    const read = anyReplica(fresh, service)
    const opened = await read(verdict.backup, (replica) =>
      browser.open(fresh, service, replica, c.req.query('path')).map((folder) => ({backup: replica, folder})),
    )
    if (opened.isErr()) return showError(c, opened.error)

    const {backup, folder} = opened.value
    const warnings = [...gaps, ...verdict.warnings, ...backupWarnings(backup, fresh.timing.now())]
    const choice = {...verdict, backup, warnings}
    const search = {backup: choice.backup, folder: folder.path, isThorough: c.req.query('search') === 'all'}
    const {partInPlace} = fresh.drivers.source(service).capabilities
    const canPutFilesBack = partInPlace === true && !isExternalBackup(choice.backup)
    const deleted = canPutFilesBack ? await findDeleted(fresh, service, search) : undefined
    return show(
      c,
      <FilesPage
        service={service.name}
        choice={choice}
        folder={folder}
        deleted={deleted}
        isSearchable={isSearchable(fresh, service)}
        clock={clock()}
      />,
    )
  })

  app.get('/services/:name/versions', async (c) => {
    const fresh = autopilot.fresh()
    const path = posix.resolve('/', c.req.query('path') ?? '')
    const page = await serviceOf(c).asyncAndThen((service) => {
      const canRestore = fresh.drivers.source(service).capabilities.partInPlace === true
      const found = findVersions(fresh, service, path, {withExternal: true})
      return found.map((versions) => ({...versions, service: service.name, path, canRestore}))
    })
    return page.isOk() ? show(c, <VersionsPage {...page.value} clock={clock()} />) : showError(c, page.error)
  })

  app.get('/services/:name/find', async (c) => {
    const fresh = autopilot.fresh()
    const pattern = c.req.query('q')?.trim() ?? ''
    const page = await safeTry(async function* () {
      const service = yield* serviceOf(c)
      if (!isSearchable(fresh, service)) return fail('not-supported', 'the disks of guests are not searched')

      const {signal} = c.req.raw
      const found =
        pattern === '' ? undefined : yield* await searchFiles(fresh, service, pattern, {signal, withExternal: true})
      const actionFor = (match: Match) => {
        if (isExternalBackup(match.backup)) return undefined
        if (match.isDeleted && canPutBack(fresh, service, match)) return 'restore'
        return match.type !== 'directory' && canRestoreInPlace(fresh, service, match) ? 'restore-in-place' : undefined
      }

      return ok({service: service.name, pattern, found, actionFor})
    })
    return page.isOk() ? show(c, <SearchPage {...page.value} clock={clock()} />) : showError(c, page.error)
  })

  app.get('/services/:name/changes', async (c) => {
    const fresh = autopilot.fresh()
    const path = c.req.query('path')
    const page = await safeTry(async function* () {
      const service = yield* serviceOf(c)
      const id = c.req.query('backup')
      const {newest, unsearched} = yield* searchBackups(fresh, service, defined({id}))
      const request = {earlier: yield* backupBefore(fresh, service, newest), later: newest, wanted: path}
      const diff = yield* diffBackups(fresh, service, {...request, reader: anyReplica(fresh, service)})
      const {earlier, later} = diff
      const canRestore = (file: string) =>
        earlier !== undefined && canPutBack(fresh, service, {backup: earlier, path: file})
      const warnings = [
        ...unsearched.map(gapWarning),
        ...(id === undefined ? skippedWarnings(fresh, service, later) : []),
        ...new Set(compact([later, earlier]).flatMap((backup) => backupWarnings(backup, fresh.timing.now()))),
        ...(earlier === undefined ? [] : skippedWarnings(fresh, service, earlier, later.time - 1)),
      ]
      return ok({service: service.name, diff, path, canRestore, warnings})
    })
    return page.isOk() ? show(c, <ChangesPage {...page.value} clock={clock()} />) : showError(c, page.error)
  })

  app.get('/services/:name/download', async (c) => {
    const fresh = autopilot.fresh()
    const found = await chosen(c, fresh)
    if (found.isErr()) return showError(c, found.error)

    const {service, verdict} = found.value
    if ('offers' in verdict) return ask(c, 'download', service, verdict)

    const read = anyReplica(fresh, service)
    const prepared = await read(verdict.backup, (replica) =>
      download(fresh, service, replica, c.req.query('path') ?? ''),
    )
    return prepared.match(
      ({content, name, sizeBytes}) => {
        // Abort the connection on a read error. Otherwise the response would end normally, and a truncated download
        // would look complete.
        content.once('error', () => (c.env as Partial<HttpBindings> | undefined)?.outgoing?.destroy())
        c.header('Content-Type', 'application/octet-stream')
        c.header('Content-Disposition', attachment(name))
        if (sizeBytes !== undefined) c.header('Content-Length', String(sizeBytes))
        return c.body(Readable.toWeb(content) as ReadableStream)
      },
      (failed) => showError(c, failed),
    )
  })
}

/** True if the files in the backups of a service can be listed. */
export function hasFiles({drivers, settings}: Autopilot, name: string): boolean {
  const service = settings.services.find((candidate) => candidate.name === name)
  return service !== undefined && drivers.source(service).capabilities.hasFiles
}

/** Returns the Content-Disposition header for a download. The ASCII file name is a fallback for old browsers. */
function attachment(name: string): string {
  const plain = name.replaceAll(/[^\w. -]/g, '_')
  const encoded = encodeURIComponent(name).replaceAll(
    /['()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  )
  return `attachment; filename="${plain}"; filename*=UTF-8''${encoded}`
}
