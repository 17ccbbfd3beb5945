/** The built package has every export, option, method and event of the previous release. Never edit the stored list. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { folderWith, run } from '../../repo/docs/reader.js'
import { ROOT } from '../../repo/source/tree.js'
import { type Api, apiOf, entriesOf, programOf } from './api.js'
import { PREVIOUS_RELEASE } from './previous.js'
import { releasedSnippets } from './snippets.js'

/**
 * What this release removes or changes on purpose. Each entry has an upgrade step in CHANGELOG.md.
 *
 * An entry is a line of a failure below, such as `skein joinCluster` or `Member hasVote`. It also covers the
 * traits of that property, and a type name alone covers the whole type. `*` stands for any type or import path.
 */
const INTENDED_BREAKS: readonly string[] = [
  // One entry per line.
  'Singleton save',
  'Singleton isConcurrent',
  'Singleton interrupt',
  'Singleton snapshotPhase',
  'TransportEvent <laneOpened>.socket.spin',
]

const RELEASED: { values: Api; declarations: Api } = JSON.parse(
  readFileSync(new URL(`api-${PREVIOUS_RELEASE.version}.json`, import.meta.url), 'utf8'),
  // The file has several space-separated words per line.
  (_, value) => (Array.isArray(value) ? value.join(' ').split(' ') : value),
)
const TYPED_SNIPPETS = releasedSnippets().filter(({ language }) => language === 'ts')

let folder: string
let snippets: string[]
let program: ts.Program
let current: Api

beforeAll(() => {
  folder = folderWith([])
  snippets = TYPED_SNIPPETS.map(({ file, code }, i) => {
    const path = join(folder, `${i}-${file}.mts`)
    writeFileSync(path, code)
    return path
  })
  const entries = entriesOf(ROOT)
  program = programOf(ROOT, [...entries.values(), ...snippets])
  current = apiOf(program, entries)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function covers(entry: string, line: string): boolean {
  const compared = entry.startsWith('* ') ? line.replace(/^\S+/, '*') : line
  return compared.startsWith(entry) && !/^\w/.test(compared.slice(entry.length))
}

/** Without the intended breaks. */
function missing(expected: Api, actual: Api): string[] {
  return Object.entries(expected)
    .flatMap(([owner, traits]) =>
      traits.filter((trait) => !actual[owner]?.includes(trait)).map((trait) => `${owner} ${trait}`),
    )
    .filter((line) => !INTENDED_BREAKS.some((entry) => covers(entry, line)))
}

test('the declarations keep every name, literal value and primitive type', () => {
  expect(missing(RELEASED.declarations, current)).toEqual([])
})

test('no released options type has a new required option', () => {
  const types = Object.keys(RELEASED.declarations).filter((name) => name.endsWith('Options'))
  const required = types.map((name) => [name, current[name]?.filter((trait) => /^\w+$/.test(trait)) ?? []])
  expect(missing(Object.fromEntries(required), RELEASED.declarations)).toEqual([])
})

test('the released TypeScript snippets compile', () => {
  const errors = snippets.flatMap((path) => program.getSemanticDiagnostics(program.getSourceFile(path)))
  expect(ts.formatDiagnostics(errors, ts.createCompilerHost({}))).toBe('')
})

test('every function, class and constant is exported at run time', async () => {
  const fields = Object.keys(RELEASED.values).map((path) => `'${path}': Object.keys(await import('${path}'))`)
  writeFileSync(join(folder, 'exports.mjs'), `console.log(JSON.stringify({ ${fields} }))`)
  const { code, stdout, stderr } = await run(folder, 'exports.mjs')
  expect(code, stderr).toBe(0)
  expect(missing(RELEASED.values, JSON.parse(stdout))).toEqual([])
})
