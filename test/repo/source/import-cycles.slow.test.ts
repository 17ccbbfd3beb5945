/** Forbids runtime import cycles. Type-only imports are erased, and do not count. */
import { posix } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

type Imports = ReadonlyMap<string, readonly string[]>

/** The source files that this file imports statically at run time. */
function staticImports(path: string, text: string): string[] {
  const { statements } = ts.createSourceFile(path, text, ts.ScriptTarget.Latest)
  return statements.flatMap((statement) => {
    const from = loadedModule(statement)
    if (from?.startsWith('.') !== true) return []
    return [posix.join(posix.dirname(path), from).replace(/\.js$/, '.ts')]
  })
}

/** With `verbatimModuleSyntax`, only a statement that is type-only as a whole is erased. */
function loadedModule(statement: ts.Statement): string | undefined {
  const isTypeOnly =
    (ts.isImportDeclaration(statement) &&
      statement.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword) ||
    (ts.isExportDeclaration(statement) && statement.isTypeOnly)
  if (isTypeOnly || !(ts.isImportDeclaration(statement) || ts.isExportDeclaration(statement)))
    return undefined
  const { moduleSpecifier } = statement
  return moduleSpecifier !== undefined && ts.isStringLiteral(moduleSpecifier)
    ? moduleSpecifier.text
    : undefined
}

/** Finds cycles by depth-first search. */
function cycles(imports: Imports): string[] {
  const done = new Set<string>()
  const found: string[] = []
  const visit = (path: string, chain: readonly string[]): void => {
    const seenAt = chain.indexOf(path)
    if (seenAt !== -1) found.push([...chain.slice(seenAt), path].join(' -> '))
    if (seenAt !== -1 || done.has(path)) return
    for (const next of imports.get(path) ?? []) visit(next, [...chain, path])
    done.add(path)
  }
  for (const path of imports.keys()) visit(path, [])
  return found
}

test('src has no runtime import cycles', () => {
  const files = sourceFiles('src').filter(({ path }) => path.endsWith('.ts'))
  const imports = new Map(files.map(({ path, text }) => [path, staticImports(path, text)]))
  expect([...imports.values()].flat().length).toBeGreaterThan(files.length)
  expect(cycles(imports)).toEqual([])
})

test.each([/^src\/operate\//, /^src\/services\/units\/(state|sharding|operator)\//])(
  'the files in %s have no cycle of types either',
  (folders) => {
    const files = sourceFiles('src').filter(({ path }) => folders.test(path) && path.endsWith('.ts'))
    const withTypes = (text: string) => text.replace(/^(import|export) type \{/gm, '$1 {')
    expect(files.length).toBeGreaterThan(0)
    expect(
      cycles(new Map(files.map(({ path, text }) => [path, staticImports(path, withTypes(text))]))),
    ).toEqual([])
  },
)

test('detects a cycle, and ignores type-only imports', () => {
  const a = `import { b } from './b.js'\nimport type { C } from './c.js'\n`
  const b = `export { c } from './c.js'\nexport type { A } from './a.js'\n`
  const c = `import { a, type A } from './a.js'\nimport { readFile } from 'node:fs'\n`
  const imports = (...texts: readonly string[]) =>
    new Map(texts.map((text, i) => [`x/${'abc'[i]}.ts`, staticImports(`x/${'abc'[i]}.ts`, text)]))
  expect(cycles(imports(a, b, c))).toEqual(['x/a.ts -> x/b.ts -> x/c.ts -> x/a.ts'])
  expect(cycles(imports(a, b, `import type { A } from './a.js'\n`))).toEqual([])
})
