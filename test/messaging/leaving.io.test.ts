/** The requests that a leaving node still accepts. */
import { expect, onTestFinished, test } from 'vitest'
import { joinCluster, manual } from '../../src/node/index.js'
import { waitFor } from '../support/wait.js'

const ONE = Uint8Array.of(1)

async function start(nodeId: string, seeds?: string[]) {
  const node = await joinCluster({ name: 'parting', nodeId, listen: '127.0.0.1:0', seeds, downing: manual() })
  onTestFinished(() => node.close())
  return node
}

test('a running handler can call its own node while requests from others are refused', async () => {
  const a = await start('a')
  const b = await start('b', [`127.0.0.1:${a.self.address.port}`])
  let goOn: (() => void) | undefined
  b.handle('inner', () => ONE)
  b.handleStream('inner', async function* () {
    yield ONE
  })
  b.handle('outer', async () => {
    await new Promise<void>((resolve) => (goOn = resolve))
    const parts = [await b.request('b', 'inner', ONE)]
    for await (const chunk of b.stream('b', 'inner', (async function* () {})())) parts.push(chunk.slice())
    return Buffer.concat(parts)
  })
  const answer = a.request('b', 'outer', ONE)
  await waitFor(() => goOn !== undefined)
  const left = b.leave()
  let refusal: unknown
  while (refusal === undefined) await a.request('b', 'inner', ONE).catch((error) => (refusal = error))
  expect(`${refusal}`).toContain('it is leaving the cluster')
  goOn!()
  expect([...(await answer)]).toEqual([1, 1])
  await left
})
