/** What the pages of the release showed runs unchanged, and prints what it printed. */
import { readFileSync, rmSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { expectToRun, folderWith, PAGES, RUN_TIMEOUT_MS, TURN_TIMEOUT_MS } from '../../repo/docs/reader.js'
import { type Snippet, snippetsOf } from '../../repo/docs/snippets.js'
import { turn } from '../../repo/docs/turn.js'

/** A copy, because a clone may lack the history. */
const RELEASED = snippetsOf(readFileSync(new URL('./snippets.md', import.meta.url), 'utf8'))
const TODAY = PAGES.flatMap(({ snippets }) => snippets)
/** The others are run by test/repo/docs. */
const CHANGED = RELEASED.filter((released) => !TODAY.some((today) => isCovered(released, today)))

/** One that showed no output asks only to end well. */
function isCovered({ code, output }: Snippet, today: Snippet): boolean {
  return code === today.code && (output.length === 0 || isDeepStrictEqual(output, today.output))
}

it('all 17 are kept, and none has types to compile', () => {
  expect(RELEASED.map(({ language }) => language)).toEqual(Array(17).fill('js'))
})

// With nothing to run, nobody waits for the ports.
if (CHANGED.length > 0)
  describe('no longer shown as it was', () => {
    let folder: string
    let endTurn = () => {}

    beforeAll(async () => {
      folder = folderWith(CHANGED)
      endTurn = await turn()
    }, TURN_TIMEOUT_MS)

    afterAll(() => {
      endTurn()
      rmSync(folder, { recursive: true, force: true })
    })

    for (const snippet of CHANGED)
      it(`${snippet.file} runs to its end`, { timeout: RUN_TIMEOUT_MS + 10_000 }, () =>
        expectToRun(folder, snippet),
      )
  })
