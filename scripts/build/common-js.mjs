/**
 * Writes the program as CommonJS. esbuild shares chunks between entries only as ES modules, but Node starts CommonJS faster, and `src/cli/process/code-cache.ts`
 * can keep the compiled code.
 */

import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import * as esbuild from 'esbuild'

const URL_OF_FILE = '__fileUrl'

/** The code cache reads ASCII, but esbuild keeps other characters in tagged templates and regular expressions. */
function toAscii(code) {
  return code.replaceAll(/[\u0080-\uFFFF]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** esbuild defines a getter for each export, and then wraps each in a second one. The shared chunk has hundreds. */
function withDirectExports(code) {
  return code.replace(
    'module.exports=__toCommonJS(stdin_exports)',
    'module.exports=Object.defineProperty(stdin_exports,"__esModule",{value:true})',
  )
}

/** @param {readonly import('esbuild').OutputFile[]} files ES modules */
export async function commonJs(files) {
  for (const {path: file, text} of files) {
    const transformed = await esbuild.transform(text, {
      ...(text.includes('import.meta.url') && {
        banner: `const ${URL_OF_FILE}=require("node:url").pathToFileURL(__filename).href;`,
        define: {'import.meta.url': URL_OF_FILE},
      }),
      format: 'cjs',
      minifySyntax: true,
      minifyWhitespace: true,
      platform: 'node',
      // import() becomes require(), which uses the code cache.
      supported: {'dynamic-import': false},
      target: 'node26',
    })
    const code = toAscii(withDirectExports(transformed.code))
    fs.mkdirSync(path.dirname(file), {recursive: true})
    // The first line is a content hash, so that startup need not compute it. CommonJS needs an explicit strict mode.
    fs.writeFileSync(file, `//${createHash('sha256').update(code).digest('hex')}\n"use strict";${code}`)
  }
}
