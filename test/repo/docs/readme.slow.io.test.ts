/** Runs every named snippet of the README and the manual, and checks its output. */
import { rmSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { expectToRun, folderWith, PAGES, RUN_TIMEOUT_MS, TURN_TIMEOUT_MS } from './reader.js'
import { turn } from './turn.js'

let folder: string
let endTurn = () => {}

beforeAll(async () => {
  folder = folderWith(PAGES.flatMap(({ snippets }) => snippets))
  endTurn = await turn()
}, TURN_TIMEOUT_MS)

afterAll(() => {
  endTurn()
  rmSync(folder, { recursive: true, force: true })
})

it('the README has something to run', () => {
  expect(PAGES[0]?.page).toBe('README.md')
})

describe.each(PAGES)('$page', ({ snippets }) => {
  for (const snippet of snippets) {
    it(`line ${snippet.line}: ${snippet.file} runs to its end`, {
      timeout: RUN_TIMEOUT_MS + 10_000,
    }, async () => {
      await expectToRun(folder, snippet)
    })
  }
})
