import fs from 'node:fs'

/**
 * Returns `install.sh` for a version's GitHub release. Without the repository's URL, the script refuses to run.
 * Throws for characters that are not safe in a shell script.
 */
export function installScript(repositoryUrl, version) {
  const template = fs.readFileSync(new URL('install.sh', import.meta.url), 'utf8')
  if (!repositoryUrl) return template

  const url = `${repositoryUrl}/releases/download/v${version}`
  if (!/^https?:\/\/[\w.:/+-]+$/.test(url)) throw new Error(`${url} is not the URL of a release.`)
  return template.replace('@RELEASE_URL@', url)
}
