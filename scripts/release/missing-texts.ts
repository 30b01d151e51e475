/**
 * Lists the patterns for texts of Proxmox VE whose fixed words do not occur in its sources.
 *
 *   node scripts/release/missing-texts.ts SOURCES [EARLIER_SOURCES]
 *
 * Each folder holds checkouts of Proxmox's repositories. With EARLIER_SOURCES, only words that occur there are listed,
 * which leaves out the texts of other programs and of still older releases.
 */

import fs from 'node:fs'
import path from 'node:path'
import * as ts from 'typescript/ast'
import {API} from 'typescript/sync'

const ROOT = path.join(import.meta.dirname, '../..')

/** The files that match texts of Proxmox VE. */
const MATCHERS = [
  'src/repositories/**/*.ts',
  'src/proxmox/request-error.ts',
  'src/domain/backup/{damage,data-size,log,tmpdir}.ts',
  'src/domain/job/last-run.ts',
  'src/domain/restore-test/{blame,rules}.ts',
  'src/domain/task/{killed,log,task}.ts',
  'src/services/backup/verify.ts',
  'src/services/entry/sdn-reloads.ts',
  'src/services/file/upload.ts',
  'src/services/task/why.ts',
  'src/autopilot/platforms/proxmox/tasks.ts',
]
const SEARCHES: ReadonlySet<string> = new Set(['endsWith', 'includes', 'startsWith'])

/** One element of a regular expression, with its quantifier. The groups capture a character that stands for itself. */
const ELEMENT =
  /(?:\(\?(?:<\w+>|<?[=!]|:)|\[(?:\\.|[^\]\\])*\]|\\[a-zA-Z\d]|\\(.)|[()|^$.]|(.))([*+?]\??|\{[\d,]+\}\??)?/g
/** Proxmox VE joins the parts of a message at these places, and puts values into quotes and brackets. */
const JOINT = /\n|: | - |['"()]/

interface Pattern {
  readonly place: string
  readonly phrases: readonly string[]
}

/** Returns the text that a regular expression demands literally, with a line break wherever that is interrupted. */
function fixedText(literal: string): string {
  const source = literal.slice(1, literal.lastIndexOf('/'))
  const fixed = (_element: string, escaped?: string, plain?: string, quantifier?: string): string =>
    quantifier === undefined ? (escaped ?? plain ?? '\n') : '\n'
  return source.replaceAll(ELEMENT, fixed)
}

/** Splits a text into phrases of several words. A single word occurs somewhere in any release. */
function phrasesOf(text: string): string[] {
  const parts = text.split(JOINT).map((part) => part.replaceAll(/^\W+|\W+$/g, ''))
  return [...new Set(parts.filter((part) => /[a-z]{2}\S* \S*[a-z]{2}/i.test(part)))]
}

/** Returns the text that a node looks for: that of a regular expression, a search in a string, or a constant for those. */
function searchedText(node: ts.Node, constants: ReadonlyMap<string, string>): string | undefined {
  if (ts.isRegularExpressionLiteral(node)) return fixedText(node.text)
  if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return undefined

  const [argument] = node.arguments
  if (argument === undefined || !SEARCHES.has(node.expression.name.text)) return undefined
  if (ts.isIdentifier(argument)) return constants.get(argument.text)
  return ts.isStringLiteralLikeNode(argument) ? argument.text : undefined
}

function patternsIn(api: API, file: string): Pattern[] {
  const source = api.createSourceFile(file, fs.readFileSync(path.join(ROOT, file), 'utf8')).sourceFile
  const constants = new Map<string, string>()
  const patterns: Pattern[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isVariableDeclaration(node) && node.initializer !== undefined && ts.isStringLiteral(node.initializer)) {
      constants.set(node.name.getText(source), node.initializer.text)
    }

    const phrases = phrasesOf(searchedText(node, constants) ?? '')
    if (phrases.length > 0) {
      const {line} = source.getLineAndCharacterOfPosition(node.getStart(source))
      patterns.push({place: `${file}:${line + 1}`, phrases})
    }

    node.forEachChild(visit)
  }

  visit(source)
  return patterns
}

function fail(message: string): never {
  console.error(message)
  process.exit(2)
}

/** Returns the programs in a folder as one text in lower case. Tests and comments often keep words that are gone. */
function readSources(folder: string): string {
  const files = fs.globSync('**/*.{c,pl,pm,rs}', {cwd: folder, exclude: ['**/test/**', '**/tests/**']})
  if (files.length === 0) fail(`${folder} has no sources of Proxmox VE`)

  return files
    .map((file) => fs.readFileSync(path.join(folder, file), 'utf8'))
    .join('\n')
    .replaceAll(/^[ \t]*(?:#|\/\/).*$/gm, '')
    .replaceAll(/["']\s*\.\s*["']/g, '')
    .replaceAll(/\\(?=[@$'"])/g, '')
    .toLowerCase()
}

const [folder, earlierFolder] = process.argv.slice(2)
if (folder === undefined) fail('usage: node scripts/release/missing-texts.ts SOURCES [EARLIER_SOURCES]')

const sources = readSources(folder)
const earlier = earlierFolder === undefined ? undefined : readSources(earlierFolder)
const isMissing = (phrase: string): boolean =>
  !sources.includes(phrase.toLowerCase()) && (earlier?.includes(phrase.toLowerCase()) ?? true)

using api = new API()
const matchers = fs.globSync(MATCHERS, {cwd: ROOT}).toSorted()
const patterns = matchers.flatMap((file) => patternsIn(api, file))
const affected = patterns.filter(({phrases}) => phrases.some(isMissing))
for (const {phrases, place} of affected) {
  const missing = phrases.filter(isMissing).map((phrase) => JSON.stringify(phrase))
  console.log(`${place}: ${missing.join(', ')}`)
}

console.log(`${affected.length} of ${patterns.length} patterns have words that are missing in ${folder}`)
