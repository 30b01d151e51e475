import fs from 'node:fs'
import path from 'node:path'
import {fileURLToPath} from 'node:url'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

export interface ProjectFile {
  /** Relative to the root of the project, with slashes. */
  readonly name: string
  readonly path: string
  readonly text: string
}

function filesIn(folder: string): ProjectFile[] {
  return fs
    .readdirSync(path.join(ROOT, folder), {recursive: true, encoding: 'utf8'})
    .map((name) => path.join(ROOT, folder, name))
    .filter((file) => fs.statSync(file).isFile())
    .map((file) => ({
      name: path.relative(ROOT, file).replaceAll(path.sep, '/'),
      path: file,
      text: fs.readFileSync(file, 'utf8'),
    }))
}

/** The script files that the program embeds. */
export function embeddedScripts(): ProjectFile[] {
  return filesIn('src').filter(({name}) => /\.(?:awk|pl|py|sed|sh)$/.test(name))
}

/** All shell scripts of the project, including those without an extension. */
export function shellScripts(): ProjectFile[] {
  const files = ['.ci', 'docs', 'scripts', 'skills', 'src', 'test'].flatMap((folder) => filesIn(folder))
  return files.filter(({name, text}) => name.endsWith('.sh') || /^#!.*\b(?:ba)?sh\n/.test(text))
}
