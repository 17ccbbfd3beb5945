/** An error reaches a logger only as `err`, and text from users stays one bounded line. */
import { inspect } from 'node:util'
import { expect, it, onTestFinished, vi } from 'vitest'
import { logLine } from '../../src/base/options/log-boundary.js'
import type { Logger } from '../../src/node/index.js'
import { testCluster } from '../support/test-cluster.js'

const FORGED = 'kiwi\n    at forged\r\u001b[2J\u2028\u202e'
const UNPRINTABLE = /[\p{Cc}\u2028\u202e\p{Surrogate}]/u

async function failEverywhere(text: string, logger?: Logger) {
  await using test = await testCluster(1, { logger })
  const [node] = test.nodes
  const fail = () => {
    throw Object.assign(new Error(`no price for ${text}`), { authorization: 'made-up-token' })
  }
  node.handle('price', fail)
  node.singleton('prices', { run: fail })
  node.send(node.self, 'price', '')
  node.send(node.self, FORGED, '')
  await test.advance(11_000)
}

it.each([FORGED, 'x'.repeat(1e6)])('logs errors as err, in one line (%#)', async (text) => {
  const lines: { facts: { err?: unknown; event?: { type: string } }; message: string }[] = []
  const write = (facts: object, message: string) => void lines.push({ facts, message })
  await failEverywhere(text, { debug: write, info: write, warn: write, error: write })
  const failures = lines.filter(({ facts }) => facts.err instanceof Error)
  expect(failures.map(({ facts }) => facts.event?.type)).toEqual(
    expect.arrayContaining(['handlerFailed', 'unitFailed']),
  )
  for (const { facts, message } of lines) {
    expect(inspect({ ...facts, err: undefined }, { depth: null })).not.toContain('made-up-token')
    expect(message).not.toMatch(UNPRINTABLE)
    expect(message.length).toBeLessThanOrEqual(4096)
  }
})

it('keeps the text of an error on one line of a process warning', async () => {
  const lines: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text, options) => {
    lines.push(...`${text}\n${options?.detail}`.split('\n'))
  })
  onTestFinished(() => spy.mockRestore())
  await failEverywhere(FORGED)
  expect(lines).toContainEqual(expect.stringContaining('no price for kiwi'))
  expect(lines).toContainEqual(expect.stringMatching(/^ {4}at .*log-boundary\.test/))
  expect(lines.filter((line) => UNPRINTABLE.test(line) || line.startsWith('    at forged'))).toEqual([])
})

it.each(['\n', 'x', '🥝', 'x🥝'])('shortens a long run of %j in its middle', (part) => {
  const line = logLine(`cause ${part.repeat(5000)} remedy`)
  expect(line).toMatch(/^cause .+ \[\.\.\.\] .+ remedy$/)
  expect(line).not.toMatch(UNPRINTABLE)
  expect(line.length).toBeLessThanOrEqual(4096)
})
