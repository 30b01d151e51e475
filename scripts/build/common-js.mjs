/**
 * Writes the program as CommonJS. esbuild shares chunks between entries only as ES modules, but Node starts CommonJS faster, and `src/cli/process/code-cache.ts`
 * can keep the compiled code.
 */
import * as esbuild from 'esbuild'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

const URL_OF_FILE = '__fileUrl'

/** @param {readonly import('esbuild').OutputFile[]} files ES modules */
export async function commonJs(files) {
  for (const {path: file, text} of files) {
    const {code} = await esbuild.transform(text, {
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
      target: 'node20.19',
    })
    fs.mkdirSync(path.dirname(file), {recursive: true})
    // The first line is a content hash, so that startup need not compute it. CommonJS needs an explicit strict mode.
    fs.writeFileSync(file, `//${createHash('sha256').update(code).digest('hex')}\n"use strict";${code}`)
  }
}
