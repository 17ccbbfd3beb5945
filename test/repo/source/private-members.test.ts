/**
 * One way to write private members in each file, and in each of these folders: `#name` where users hold the objects, and could come to depend
 * on whatever they see; `private` below, where only our own code does.
 */
import ts from 'typescript'
import { expect, test } from 'vitest'
import { type SourceFile, sourceFiles } from './tree.js'

type Way = '#' | 'private'

const HELD_BY_USERS = /^src\/cluster\//
const INNER = /^src\/(core|wire|transport|detectors|time)\//

function waysIn({ path, text }: SourceFile): ReadonlySet<Way> {
  const ways = new Set<Way>()
  const visit = (node: ts.Node): void => {
    if (ts.isClassElement(node) && node.name !== undefined && ts.isPrivateIdentifier(node.name)) ways.add('#')
    // A constructor has no other way.
    const isMember = ts.isClassElement(node) || ts.isParameter(node)
    if (isMember && !ts.isConstructorDeclaration(node) && isPrivate(node)) ways.add('private')
    ts.forEachChild(node, visit)
  }
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest))
  return ways
}

function isPrivate(node: ts.Node): boolean {
  const modifiers = ts.canHaveModifiers(node) ? ts.getModifiers(node) : undefined
  return modifiers?.some(({ kind }) => kind === ts.SyntaxKind.PrivateKeyword) === true
}

const files = sourceFiles('src')
  .filter(({ path }) => path.endsWith('.ts'))
  .map((file) => ({ path: file.path, ways: waysIn(file) }))

const having = (way: Way, folders: RegExp) =>
  files.filter(({ path, ways }) => ways.has(way) && folders.test(path)).map(({ path }) => path)

test('no file writes them in two ways', () => {
  expect(files.filter(({ ways }) => ways.size === 2).map(({ path }) => path)).toEqual([])
})

test('they are #name in src/cluster, and private below', () => {
  expect(having('#', HELD_BY_USERS).length).toBeGreaterThan(0)
  expect(having('private', HELD_BY_USERS)).toEqual([])
  expect(having('private', INNER).length).toBeGreaterThan(0)
  expect(having('#', INNER)).toEqual([])
})
