import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {err, ok, Result} from 'neverthrow'
import type {ApprovedProject} from '../domain/access/approved-project.js'
import {failure, type Failure} from '../domain/failure.js'
import {homelab, prose, type Prose} from '../domain/text/advice.js'
import {digestOf, filesOf} from './autopilot-files.js'
import {stateFolder, type AppEnvironment} from './locations.js'
import {approvedDigest} from './project-approval.js'

/**
 * Number of approved copies to keep. Running jobs still need an older copy, and so does a daemon that has rejected the
 * newer versions as invalid.
 */
const KEPT_COPIES = 10

/** Returns the approved version of a config file, its `services.d` and its `plugins.d`. Undefined if it was never approved. */
export function approvedProject(file: string, environment: AppEnvironment): ApprovedProject | undefined {
  const digest = approvedDigest(file, environment)
  return digest === undefined ? undefined : approvedVersion(file, digest, environment)
}

/** Returns the version of a project that was approved with this digest, also if a newer one was approved since. */
export function approvedVersion(file: string, digest: string, environment: AppEnvironment): ApprovedProject {
  const project = createHash('sha256').update(file).digest('hex').slice(0, 16)
  const copy = path.join(stateFolder(environment), 'approved', project, digest, path.basename(file))
  return {digest, isCurrent: hasDigest(file, digest), locate: () => locate(file, copy, digest)}
}

/** The failure for a project that differs from its approved version. */
export function changedSinceApproval(file: string): Failure {
  return failure('refused', `${file}, its services.d or its plugins.d has changed since you approved it`, {
    hint: prose`To review and approve the change: ${homelab`config trust ${file}`}`,
  })
}

/** The warning for a run that uses the approved version of a changed project. */
export function outdatedText(file: string): Prose {
  const {hint, message} = changedSinceApproval(file)
  return prose`${message}, so the autopilot keeps running the approved version. ${hint}`
}

function locate(file: string, copy: string, digest: string): Result<string, Failure> {
  const hasCopy = hasDigest(copy, digest)
  if (!hasDigest(file, digest)) return hasCopy ? ok(copy) : err(changedSinceApproval(file))

  try {
    // The digest does not cover permissions, and `chmod +x` needs no new approval.
    if (!hasCopy || modesOf(copy) !== modesOf(file)) writeCopy(file, copy, digest)

    // The plugins in the copy are not executable if the file system is mounted with noexec.
    for (const program of filesOf(copy).filter((name) => (modeOf(name) & 0o100) !== 0)) {
      fs.accessSync(program, fs.constants.X_OK)
    }

    return ok(copy)
  } catch {
    // A full or read-only state folder must not prevent a backup or a restore.
    return hasDigest(file, digest) ? ok(file) : err(changedSinceApproval(file))
  }
}

function hasDigest(file: string, digest: string): boolean {
  return Result.fromThrowable(digestOf)(file).unwrapOr(undefined) === digest
}

const modeOf = (file: string): number => fs.statSync(file).mode & 0o755
const modesOf = (file: string): string => filesOf(file).map(modeOf).join()

/** Checks the digest of the copy, not of the original, which may change at any time. */
function writeCopy(file: string, copy: string, digest: string): void {
  const folder = path.dirname(copy)
  const parent = path.dirname(folder)
  fs.mkdirSync(parent, {recursive: true, mode: 0o700})
  const staging = fs.mkdtempSync(path.join(parent, '.new-'))
  try {
    copyProject(file, staging)
    if (!hasDigest(path.join(staging, path.basename(file)), digest)) throw new Error(`${file} has changed`)
    // Another process may have been faster, and may be running a plugin from its copy.
    if (hasDigest(copy, digest) && modesOf(copy) === modesOf(file)) return

    fs.rmSync(folder, {recursive: true, force: true})
    fs.renameSync(staging, folder)
  } finally {
    fs.rmSync(staging, {recursive: true, force: true})
  }

  const copies = fs
    .readdirSync(parent)
    .filter((name) => !name.startsWith('.'))
    .map((name) => path.join(parent, name))
  const newestFirst = copies.sort((a, b) => fs.statSync(b).ctimeMs - fs.statSync(a).ctimeMs)
  for (const old of newestFirst.slice(KEPT_COPIES)) fs.rmSync(old, {recursive: true, force: true})
}

/** Keeps links as links, because a plugin finds its libraries beside its target. A target outside of the project is not copied. */
function copyProject(file: string, target: string): void {
  const project = fs.realpathSync(path.dirname(file))
  const isInside = (real: string): boolean => `${real}${path.sep}`.startsWith(`${project}${path.sep}`)
  const copied = new Set<string>()
  const copy = (source: string): void => {
    if (copied.has(source) || !fs.existsSync(source)) return

    copied.add(source)
    const name = path.join(target, path.relative(project, source))
    fs.mkdirSync(path.dirname(name), {recursive: true, mode: 0o700})
    const real = fs.realpathSync(source)
    const stats = fs.statSync(real)
    if (real !== source) {
      fs.symlinkSync(isInside(real) ? path.relative(path.dirname(source), real) || '.' : real, name)
      if (isInside(real)) copy(stats.isFile() ? path.dirname(real) : real)
    } else if (stats.isDirectory()) {
      fs.mkdirSync(name, {recursive: true, mode: 0o700})
      for (const entry of fs.readdirSync(source)) if (entry !== '.git') copy(path.join(source, entry))
    } else if (stats.isFile()) {
      copyFile(source, name)
    }
  }

  const main = path.join(project, path.basename(file))
  copied.add(main)
  copyFile(main, path.join(target, path.basename(file)))
  for (const name of ['services.d', 'plugins.d']) copy(path.join(project, name))
}

function copyFile(source: string, target: string): void {
  fs.writeFileSync(target, fs.readFileSync(source), {flag: 'wx'})
  fs.chmodSync(target, modeOf(source))
}
