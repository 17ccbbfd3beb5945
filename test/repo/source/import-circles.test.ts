/** No file needs itself to be loaded first. Types are gone by then, so circles of types alone are allowed. */
import { posix } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

type Imports = ReadonlyMap<string, readonly string[]>

/** Our own files that are loaded before this one; what it imports later, by `import()`, is not among them. */
function loadedBefore(path: string, text: string): string[] {
  const { statements } = ts.createSourceFile(path, text, ts.ScriptTarget.Latest)
  return statements.flatMap((statement) => {
    const from = loadedModule(statement)
    if (from?.startsWith('.') !== true) return []
    return [posix.join(posix.dirname(path), from).replace(/\.js$/, '.ts')]
  })
}

/** With `verbatimModuleSyntax` a module is loaded unless the whole statement is marked as one of types. */
function loadedModule(statement: ts.Statement): string | undefined {
  const isOfTypes =
    (ts.isImportDeclaration(statement) &&
      statement.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword) ||
    (ts.isExportDeclaration(statement) && statement.isTypeOnly)
  if (isOfTypes || !(ts.isImportDeclaration(statement) || ts.isExportDeclaration(statement))) return undefined
  const { moduleSpecifier } = statement
  return moduleSpecifier !== undefined && ts.isStringLiteral(moduleSpecifier)
    ? moduleSpecifier.text
    : undefined
}

/** The first circle on each way that comes back to where it has been. */
function circles(imports: Imports): string[] {
  const done = new Set<string>()
  const found: string[] = []
  const visit = (path: string, way: readonly string[]): void => {
    const seenAt = way.indexOf(path)
    if (seenAt !== -1) found.push([...way.slice(seenAt), path].join(' -> '))
    if (seenAt !== -1 || done.has(path)) return
    for (const next of imports.get(path) ?? []) visit(next, [...way, path])
    done.add(path)
  }
  for (const path of imports.keys()) visit(path, [])
  return found
}

test('no file is imported by what it imports', () => {
  const files = sourceFiles('src').filter(({ path }) => path.endsWith('.ts'))
  const imports = new Map(files.map(({ path, text }) => [path, loadedBefore(path, text)]))
  expect([...imports.values()].flat().length).toBeGreaterThan(files.length)
  expect(circles(imports)).toEqual([])
})

test('a circle is found, and one of types is none', () => {
  const a = `import { b } from './b.js'\nimport type { C } from './c.js'\n`
  const b = `export { c } from './c.js'\nexport type { A } from './a.js'\n`
  const c = `import { a, type A } from './a.js'\nimport { readFile } from 'node:fs'\n`
  const imports = (...texts: readonly string[]) =>
    new Map(texts.map((text, i) => [`x/${'abc'[i]}.ts`, loadedBefore(`x/${'abc'[i]}.ts`, text)]))
  expect(circles(imports(a, b, c))).toEqual(['x/a.ts -> x/b.ts -> x/c.ts -> x/a.ts'])
  expect(circles(imports(a, b, `import type { A } from './a.js'\n`))).toEqual([])
})
