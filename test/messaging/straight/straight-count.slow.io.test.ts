/** Counts the work of a round trip, which does not depend on the speed of the machine. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { Authority } from '../../transport/tls-certificates.js'

const FIXTURE = fileURLToPath(new URL('../fixtures/count-calls.mjs', import.meta.url))
const GENERAL_PATH = ['readFrames', 'postFast', 'postAny', 'byteHandler', 'attemptOptions']

async function count(options: object): Promise<{ calls: number; promises: number }> {
  const { stdout } = await promisify(execFile)(process.execPath, [FIXTURE, JSON.stringify(options)])
  const { names, ...counts } = JSON.parse(stdout)
  expect(names).toEqual(expect.arrayContaining(['readStraight', 'retain', 'completeStraight']))
  expect(GENERAL_PATH.filter((name) => names.includes(name))).toEqual([])
  return counts
}

it.skipIf(NATIVE_MISSING)('an isolated call to an entity passes few layers', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [FIXTURE, '{"isEntity":true}'])
  const { calls, promises } = JSON.parse(stdout)
  // The count is 316.
  expect(calls).toBeLessThanOrEqual(325)
  expect(promises).toBeLessThanOrEqual(5)
})

describe.skipIf(NATIVE_MISSING)('an isolated, routed call takes the straight path', () => {
  it.each(['member', 'client', 'transport'])('from a %s', async (caller) => {
    const { calls, promises } = await count({ caller })
    expect(calls).toBeLessThanOrEqual(150)
    expect(promises).toBeLessThanOrEqual(5)
  })

  it('with TLS', async () => {
    expect(
      (await count({ tls: new Authority('count').issue({ hosts: ['127.0.0.1'] }) })).calls,
    ).toBeLessThanOrEqual(150)
  })

  it('with declared errors and a parent', async () => {
    expect((await count({ caller: 'transport', isNested: true })).calls).toBeLessThanOrEqual(190)
  })

  it('with schemas, a signal, a header, a key and metrics', async () => {
    // The count is 245. Work that follows the clock adds one on a busy machine.
    expect((await count({ hasExtras: true })).calls).toBeLessThanOrEqual(250)
  })
})
