/** The snippets of the previous release run unchanged, and print the documented output. */
import { rmSync } from 'node:fs'
import ts from 'typescript'
import { beforeAll, expect, it, onTestFinished } from 'vitest'
import { expectToRun, folderWith, PAGES, RUN_TIMEOUT_MS, TURN_TIMEOUT_MS } from '../../repo/docs/reader.js'
import type { Snippet } from '../../repo/docs/snippets.js'
import { turn } from '../../repo/docs/turn.js'
import { PREVIOUS_RELEASE } from './previous.js'
import { BROKEN_SNIPPETS, releasedSnippets } from './snippets.js'

const printer = ts.createPrinter({ removeComments: true })
/** Programs that another test already runs, with the output that it expects. */
const covered = new Set<string>()

/** Registers a snippet. Returns false if the same program is already checked for the same output. */
function cover({ file, code, output }: Snippet): boolean {
  const program = printer.printFile(ts.createSourceFile(file, code, ts.ScriptTarget.Latest))
  const key = program + output.join('\n')
  const isNew = !covered.has(key)
  covered.add(key).add(program)
  return isNew
}

// test/repo/docs runs the current pages.
for (const { snippets } of PAGES) snippets.forEach(cover)

const all = releasedSnippets()
const changed = all.filter(cover)
// The snippets listen on fixed ports.
if (changed.length > 0) beforeAll(() => turn(), TURN_TIMEOUT_MS)

it('has all snippets stored', () => {
  expect(all).toHaveLength(PREVIOUS_RELEASE.snippetCount - BROKEN_SNIPPETS.length)
})

for (const snippet of changed)
  it(`${snippet.file} runs`, { timeout: RUN_TIMEOUT_MS + 10_000 }, async () => {
    const folder = folderWith([snippet])
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    await expectToRun(folder, snippet)
  })
