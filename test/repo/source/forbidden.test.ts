/**
 * Forbidden content: markers of unfinished work, machine-specific paths, and clocks or randomness in pure
 * code.
 */
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { type SourceFile, sourceFiles } from './tree.js'

// Composed, so that this file does not contain what it forbids.
const UNFINISHED = new RegExp(
  `\\b(${['TO', 'FIX', 'XX', 'HA'].map((head, i) => head + ['DO', 'ME', 'X', 'CK'][i]).join('|')})\\b`,
)
const MACHINE_PATH = new RegExp(`(?<![\\w.])/(${['root', 'work', 'home/\\w+', 'Users/\\w+'].join('|')})/`)

/** Folders that must be deterministic. */
const PURE = [
  'src/membership',
  'src/transport/detectors',
  'src/lab/detectors',
  'src/services/authority/protocol',
  'src/services/standby/protocol',
  'src/services/units/allocation',
]
const IMPURE_GLOBALS = new Set([
  'Date',
  'performance',
  'process',
  'Promise',
  'queueMicrotask',
  'setImmediate',
  'setInterval',
  'setTimeout',
])
const IMPURE_MEMBERS = new Set(['Math.random', 'crypto.getRandomValues', 'crypto.randomUUID'])

function lines(files: readonly SourceFile[], pattern: RegExp): string[] {
  return files.flatMap(({ path, text }) =>
    text.split('\n').flatMap((line, i) => (pattern.test(line) ? [`${path}:${i + 1}: ${line.trim()}`] : [])),
  )
}

/** Finds uses of clocks, timers, promises and randomness in the syntax tree. */
function impurities({ path, text }: SourceFile): string[] {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true)
  const found: string[] = []
  const report = (node: ts.Node, name: string): void => {
    found.push(`${path}:${file.getLineAndCharacterOfPosition(node.getStart(file)).line + 1}: ${name}`)
  }
  const visit = (node: ts.Node): void => {
    if (ts.isPropertyAccessExpression(node)) {
      const name = node.getText(file)
      if (IMPURE_MEMBERS.has(name)) report(node, name)
      visit(node.expression)
      return
    }
    if (ts.isIdentifier(node) && IMPURE_GLOBALS.has(node.text)) report(node, node.text)
    if (ts.isFunctionLike(node) && ts.canHaveModifiers(node)) {
      if (ts.getModifiers(node)?.some(({ kind }) => kind === ts.SyntaxKind.AsyncKeyword))
        report(node, 'async')
    }
    ts.forEachChild(node, visit)
  }
  visit(file)
  return found
}

test('no file marks work as unfinished', () => {
  expect(lines(sourceFiles(), UNFINISHED)).toEqual([])
})

test('no file contains a machine-specific path', () => {
  expect(lines(sourceFiles(), MACHINE_PATH)).toEqual([])
})

describe('pure code', () => {
  test.each(PURE)('%s takes time and randomness as arguments', (folder) => {
    const files = sourceFiles(folder)
    expect(files.length).toBeGreaterThan(0)
    expect(files.flatMap(impurities)).toEqual([])
  })

  test('detects impure code, and ignores comments and property names', () => {
    const text = `
      // Date.now() in a comment
      const a = Math.random() + Date.now()
      const b = settings.random() + entry.Date
      setTimeout(() => {}, 1)
      async function c() {}
    `
    const seen = impurities({ path: 'x.ts', text }).map((line) => line.split(': ')[1])
    expect(seen).toEqual(['Math.random', 'Date', 'setTimeout', 'async'])
  })
})
