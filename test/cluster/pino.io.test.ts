/** The `logger` option accepts a pino logger without an adapter. */
import { Writable } from 'node:stream'
import { pino } from 'pino'
import { afterEach, expect, it } from 'vitest'
import type { Membership } from '../../src/cluster/membership.js'
import { waitFor } from '../support/wait.js'
import { Nodes, nextUncaught } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

type Line = Readonly<Record<string, unknown>>

/** Lines as they come out at the other end of a pipe. */
function jsonLines() {
  const lines: Line[] = []
  const stream = new Writable({
    write(chunk, _encoding, done) {
      for (const line of String(chunk).trimEnd().split('\n')) lines.push(JSON.parse(line) as Line)
      done()
    },
  })
  const find = (msg: string) => lines.find((line) => String(line['msg']).includes(msg))
  return { stream, find }
}

it('writes a line of JSON for each event, with its level, the node and the bindings of a child', async () => {
  const { stream, find } = jsonLines()
  const logger = pino({ level: 'info' }, stream).child({ service: 'orders' })
  nodes = new Nodes('memory')
  const node = await nodes.join({ nodeId: 'n1', logger })
  await waitFor(() => find('n1') !== undefined && find('is the leader') !== undefined)
  const facts = { service: 'orders', cluster: nodes.name, nodeId: 'n1', uid: node.self.uid }
  expect(find('is up')).toMatchObject({ ...facts, level: 30, event: { type: 'memberUp' } })
})

it('writes the stacks of errors that handlers and listeners throw', async () => {
  const { stream, find } = jsonLines()
  nodes = new Nodes('memory')
  const [a, b] = (await nodes.form(2, { logger: pino(stream) })) as [Membership, Membership]
  b.handle('order', () => {
    throw new RangeError('no such order')
  })
  await expect(a.request(b.self, 'order', new Uint8Array(0))).rejects.toThrow('no such order')
  const thrown = {
    type: 'RangeError',
    message: 'no such order',
    stack: expect.stringContaining('pino.io.test'),
  }
  expect(find('the handler of "order" failed')).toMatchObject({ level: 40, err: thrown })

  a.once('broadcast', () => {
    throw new TypeError('a bug')
  })
  const uncaught = nextUncaught()
  a.broadcast('news', new Uint8Array(0))
  await uncaught
  expect(find('a listener of broadcast threw')).toMatchObject({
    level: 50,
    err: { type: 'TypeError', message: 'a bug', stack: expect.stringContaining('pino.io.test') },
  })
})
