/** Finds the possible mutations of a source file, and checks whether they still compile. */
import path from 'node:path'
import ts from 'typescript'

const K = ts.SyntaxKind
const INVERSE = {'<': '>=', '<=': '>', '>': '<=', '>=': '<', '===': '!==', '!==': '==='}
const NEIGHBOUR = {'<': '<=', '<=': '<', '>': '>=', '>=': '>'}
const JUNCTION = {'&&': '||', '||': '&&'}

/** Time comparisons, where an off-by-one mutation is not observable. */
const MOMENTS = /now\(\)|deadline|At\b|time\b/i
/** Limits, where the exact boundary does not matter. */
const LIMIT = /^(LONGEST|MOST)_[A-Z_]+$/
/** Files that contain only user-facing text. */
const TEXT_FILE = /-text\.ts$/
const TEXT_NAME = /^(description|summary|examples|usage|hint|message|helpGroup|helpLabel|title)$/
const TEXT_CALL = /^(failure|usageError|\w*(\.|\b)(debug|detail|notify|warn|warning|note|say|progress|onStep))$/

function isText(node) {
  if (ts.isTemplateExpression(node)) return true
  if (ts.isPropertyAssignment(node) || ts.isPropertyDeclaration(node)) return TEXT_NAME.test(node.name.getText())
  if (ts.isExpressionStatement(node) || ts.isAwaitExpression(node)) return isText(node.expression)
  return ts.isCallExpression(node) && TEXT_CALL.test(node.expression.getText())
}

const leaves = (statement) => {
  const last = ts.isBlock(statement) ? statement.statements.at(-1) : statement
  return (
    last !== undefined &&
    [K.ReturnStatement, K.ThrowStatement, K.ContinueStatement, K.BreakStatement].includes(last.kind)
  )
}

/** Cleanup calls, whose completion no caller observes. */
const isTidying = (called) => ts.isCallExpression(called) && /(^|\.)(close|rm)$/.test(called.expression.getText())

/** The 0 in `counts[index] ?? 0` is for the type checker: the index is always there. */
const isForTypes = ({parent}) =>
  ts.isBinaryExpression(parent) &&
  parent.operatorToken.kind === K.QuestionQuestionToken &&
  ts.isElementAccessExpression(parent.left)

const isOrdering = (node) => ts.isCallExpression(node) && /\.(toS|s)ort$/.test(node.expression.getText())

/** Yields the mutations of one AST node: the kind, the replaced node and its replacement. */
function* faultsOf(node, ordering) {
  const text = (part) => part.getText()
  if (ts.isIfStatement(node) || ts.isWhileStatement(node))
    yield ['inverted condition', node.expression, `!(${text(node.expression)})`]
  if (ts.isConditionalExpression(node)) yield ['inverted condition', node.condition, `!(${text(node.condition)})`]
  if (ts.isIfStatement(node) && node.elseStatement === undefined && leaves(node.thenStatement))
    yield ['dropped check', node, '']
  if (ts.isBinaryExpression(node)) {
    const operator = text(node.operatorToken)
    const isRough = ordering || MOMENTS.test(text(node)) || LIMIT.test(text(node.right))
    const other = (isRough ? INVERSE : {...INVERSE, ...NEIGHBOUR})[operator]
    if (other !== undefined) yield ['changed comparison', node.operatorToken, other]
    if (operator in JUNCTION)
      yield ['swapped && and ||', node, `((${text(node.left)}) ${JUNCTION[operator]} (${text(node.right)}))`]
  }
  if (ts.isExpressionStatement(node)) {
    const called = ts.isAwaitExpression(node.expression) ? node.expression.expression : node.expression
    if (ts.isCallExpression(called) && text(called.expression) !== 'super') yield ['dropped call', node, ';']
    if (called !== node.expression && !isTidying(called))
      yield ['dropped await', node.expression, `void ${text(called)}`]
  }
  if (ts.isNumericLiteral(node) && !isForTypes(node) && !/^parallel:/.test(text(node.parent))) {
    const value = Number(text(node).replaceAll('_', ''))
    // One more byte or millisecond is not observable.
    const isFine = value === 0 && /(Bytes|Ms|Seconds)\b/.test(text(node.parent))
    yield ['changed constant', node, String(isFine ? 1_000_000 : value < 100 ? value + 1 : value * 10)]
  }
  if (node.kind === K.TrueKeyword || node.kind === K.FalseKeyword)
    yield ['changed constant', node, node.kind === K.TrueKeyword ? 'false' : 'true']
}

/** Returns all possible mutations of a file. */
export function faultsIn(file, source) {
  if (TEXT_FILE.test(file)) return []
  const tree = ts.createSourceFile(file, source, ts.ScriptTarget.Latest, true)
  const found = []
  const visit = (node, ordering) => {
    if (ts.isTypeNode(node) || ts.isImportDeclaration(node) || isText(node)) return
    const inOrdering = ordering || isOrdering(node)
    for (const [kind, replaced, replacement] of faultsOf(node, inOrdering)) {
      const [start, end] = [replaced.getStart(), replaced.getEnd()]
      const text = source.slice(0, start) + replacement + source.slice(end)
      const {line} = tree.getLineAndCharacterOfPosition(start)
      found.push({file, kind, line: line + 1, text, diff: diffOf(source, text, line)})
    }
    ts.forEachChild(node, (child) => visit(child, inOrdering))
  }
  visit(tree, false)
  return found
}

function diffOf(before, after, line) {
  const [old, now] = [before.split('\n'), after.split('\n')]
  let same = 0
  while (same < old.length - line && same < now.length - line && old.at(-1 - same) === now.at(-1 - same)) same++
  const changed = (lines, sign) => lines.slice(line, lines.length - same).map((each) => `  ${sign} ${each}`)
  return [...changed(old, '-'), ...changed(now, '+')].join('\n')
}

/** Whether a file still compiles with a fault in it. */
export function typeChecker(root, files) {
  const changed = new Map()
  const absolute = (file) => path.join(root, file)
  const config = ts.readConfigFile(absolute('tsconfig.json'), ts.sys.readFile).config
  const {options} = ts.parseJsonConfigFileContent({...config, files: [], include: []}, ts.sys, root)
  const service = ts.createLanguageService({
    getCompilationSettings: () => options,
    getCurrentDirectory: () => root,
    getDefaultLibFileName: (settings) => ts.getDefaultLibFilePath(settings),
    getScriptFileNames: () => files.map((file) => absolute(file)),
    getScriptVersion: (file) => String(changed.get(file)?.version ?? 0),
    getScriptSnapshot(file) {
      const text = changed.get(file)?.text ?? ts.sys.readFile(file)
      return text === undefined ? undefined : ts.ScriptSnapshot.fromString(text)
    },
    directoryExists: ts.sys.directoryExists,
    fileExists: ts.sys.fileExists,
    getDirectories: ts.sys.getDirectories,
    readDirectory: ts.sys.readDirectory,
    readFile: ts.sys.readFile,
    realpath: ts.sys.realpath,
  })
  const set = (file, text) => changed.set(file, {text, version: (changed.get(file)?.version ?? 0) + 1})
  return ({file, text}) => {
    const name = absolute(file)
    set(name, text)
    const sound = service.getSyntacticDiagnostics(name).length + service.getSemanticDiagnostics(name).length === 0
    set(name, undefined)
    return sound
  }
}
