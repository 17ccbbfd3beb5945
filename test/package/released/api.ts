/** Lists what the declarations of a built package expose, so that two releases can be compared. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'

/**
 * Maps an import path to its exports, and a type to its traits. The traits are property names (`name?` if
 * optional), literal values (`=up`) and primitive kinds (`:number`). Properties of an unexported type follow
 * a dot, and variants of an event union follow their tag in angle brackets.
 */
export type Api = Record<string, string[]>

const DEPTH_MAX = 3
const PRIMITIVE =
  ts.TypeFlags.String | ts.TypeFlags.Number | ts.TypeFlags.BooleanLiteral | ts.TypeFlags.BigInt

/** The declaration file of each import path. */
export function entriesOf(root: string): Map<string, string> {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  return new Map(
    Object.entries<{ types?: string }>(exports).flatMap(([path, { types }]) =>
      types === undefined ? [] : [[`skein${path.slice(1)}`, join(root, types)]],
    ),
  )
}

export function programOf(root: string, files: readonly string[]): ts.Program {
  return ts.createProgram(files, {
    strict: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  })
}

/** `isCompact` lists an exported type only under its own name. Use it to store a release. */
export function apiOf(program: ts.Program, entries: ReadonlyMap<string, string>, isCompact = false): Api {
  const checker = program.getTypeChecker()
  const api: Api = {}
  const types = new Map<string, ts.Type>()
  for (const [path, file] of entries) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!
    api[path] = checker.getExportsOfModule(module).map((exported) => {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      if (symbol.flags & ts.SymbolFlags.Type)
        types.set(exported.name, checker.getDeclaredTypeOfSymbol(symbol))
      return exported.name
    })
  }
  const exported = new Set(types.values())

  function* traits(type: ts.Type, path: string, depth: number): Generator<string> {
    for (const variant of type.isUnion() ? type.types : [type]) {
      if (variant.isStringLiteral()) yield `${path}=${variant.value.replaceAll(' ', '_')}`
      else if (variant.flags & PRIMITIVE)
        yield `${path}:${checker.typeToString(checker.getBaseTypeOfLiteralType(variant))}`
      else if (checker.isArrayType(variant))
        yield* nested(variant.getNumberIndexType()!, `${path}[]`, depth + 1)
      else for (const tag of tagsOf(variant, checker)) yield* properties(variant, path + tag, depth)
    }
  }
  function* properties(type: ts.Type, path: string, depth: number): Generator<string> {
    for (const property of type.getProperties().filter(isPublic)) {
      if (property.name === 'type' && path.endsWith('>')) {
        yield path
        continue
      }
      const name = path === '' ? property.name : `${path}.${property.name}`
      yield property.flags & ts.SymbolFlags.Optional ? `${name}?` : name
      yield* nested(checker.getNonNullableType(checker.getTypeOfSymbol(property)), name, depth + 1)
    }
  }
  function* nested(type: ts.Type, path: string, depth: number): Generator<string> {
    if (depth <= DEPTH_MAX && !(isCompact && exported.has(type) && !(type.flags & PRIMITIVE)))
      yield* traits(type, path, depth)
  }
  for (const [name, type] of types) api[name] = [...new Set(traits(type, '', 0))]
  return api
}

function tagsOf(type: ts.Type, checker: ts.TypeChecker): string[] {
  const property = type.getProperty('type')
  const tag = property && checker.getTypeOfSymbol(property)
  const values = tag?.isUnion() ? tag.types : [tag]
  return values.every((value) => value?.isStringLiteral())
    ? values.map((value) => `<${(value as ts.StringLiteralType).value}>`)
    : ['']
}

/** Excludes private members, symbols, and members inherited from other packages. */
function isPublic({ name, declarations }: ts.Symbol): boolean {
  const declaration = declarations?.[0]
  if (declaration === undefined || /^(#|__@)/.test(name)) return false
  const isHidden = ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier
  return !isHidden && !declaration.getSourceFile().fileName.includes('/node_modules/')
}
