import {expect} from 'chai'
import fs from 'node:fs'
import path from 'node:path'
import ts from 'typescript'

/** Phrases that read like a word-for-word translation, and what to write instead. */
const PATTERNS: readonly (readonly [RegExp, string])[] = [
  [/is (not )?said|nothing is said|[Ww]ithout a word|says nobody/, 'missing X, X is required'],
  [/\bborne\b|called so|so already|be so after|just so\b/, 'already exists, no changes'],
  [/\b(is|are) no (?!longer\b)[a-z]|names no|is not possible/, 'invalid X, X not found'],
  [/\b(so many|so much|so old)\b/, 'number of X, older than X'],
  [/\b(goes on|go on|went on|begun)\b/, 'continue, keep running, started'],
  [/\b([Tt]ake|[Tt]aken|[Tt]akes) (it |the [a-z]+ |them |[a-z]+ )?(away|off|out)\b/, 'remove, unset, disable'],
  [/, as [a-z0-9A-Z"]+[^ ]*[.;]|\(as /, 'e.g. X'],
  [/\b(anew|besides?|in vain|shall|vouch(es)?|reckoning|meanwhile)\b/, 'again, also, next to'],
  [/\bLet\b(?! us|'s Encrypt)|\b(tell|tells|told)\b/, 'the plain verb: download, report, show'],
  [/\b(saves|saved|Save|save)\b.*(guest|job|backup)|backup job .* saves/, 'back up'],
  [/\b(lie|lies|lay)\b|come home|came home|at home|are home|sent away/, 'stored, moved back'],
  [/question was answered with no|something else than|at a question|no terminal to ask/, 'cancelled, cannot prompt'],
  [/^(It|Its|Which one|What it|Neither|Whether|Only what|What would go)\b/, 'name the noun'],
  [
    /\b(nobody|somebody|whoever)\b|cable|for good\b|are not to be|\bstands\b/i,
    'another user, disconnected, permanently',
  ],
]
const MOST = 0.005

/** The texts in a source file, with `…` for what is filled in. */
function textsOf(file: string): string[] {
  const texts: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) return
    if (ts.isStringLiteral(node) || ts.isNoSubstitutionTemplateLiteral(node)) texts.push(node.text)
    else if (ts.isTemplateExpression(node))
      texts.push(node.head.text + node.templateSpans.map(({literal}) => `…${literal.text}`).join(''))
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile(file, fs.readFileSync(file, 'utf8'), ts.ScriptTarget.Latest, true))
  return texts
}

describe('the texts of the client', () => {
  it("the client's texts use the terms of the Proxmox web UI, gh and kubectl", () => {
    const sources = fs
      .readdirSync('src', {encoding: 'utf8', recursive: true})
      // The simulator and the API descriptions quote Proxmox VE.
      .filter((name) => name.endsWith('.ts') && !/^(simulator|schema)/.test(name))
    const texts = sources
      .flatMap((name) => textsOf(path.join('src', name)).map((text) => ({place: name, text})))
      .filter(({text}) => /\S\s+\S/.test(text))
    const found = texts.flatMap(({place, text}) => {
      const [, better] = PATTERNS.find(([pattern]) => pattern.test(text)) ?? []
      return better === undefined ? [] : [`${place}: "${text}" (better: ${better})`]
    })
    expect(texts.length).to.be.greaterThan(3000)
    expect(found.length, found.join('\n')).to.be.at.most(texts.length * MOST)
  })
})
