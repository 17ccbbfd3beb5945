/** The log summarises errors that reached their caller, and hides no other error. */
import { expect, onTestFinished, test } from 'vitest'
import { dispatch, message, on } from '../../src/node/index.js'
import { testCluster } from '../support/test-cluster.js'

const bid = message<string, void>('bid')

function refuse(bidder: string): never {
  if (bidder === 'bug') throw new Error('no database')
  throw new Error(`the bid of ${bidder} is too low`)
}

async function auction() {
  const lines: string[] = []
  const note = (_facts: object, line: string) => void lines.push(line)
  const run = await testCluster({ nodes: 2, logger: { debug() {}, info() {}, warn: note, error: note } })
  onTestFinished(() => run.close())
  const [worker, gateway] = run.nodes
  worker.handle(bid, refuse)
  const lots = worker.sharded('lots', { shards: 2, state: {}, handle: dispatch(on(bid, refuse)) })
  const callers = {
    entity: (bidder: string) => lots.entity(bidder).request(bid, bidder),
    member: (bidder: string) => gateway.request(worker.self, bid, bidder),
    all: (bidder: string) => gateway.requestAll(bid, bidder),
    send: (bidder: string) => gateway.send(worker.self, bid, bidder),
  }
  const call = async (kind: keyof typeof callers, bidders: readonly string[]) => {
    await run.advanceUntil(Promise.allSettled(bidders.map(async (bidder) => callers[kind](bidder))))
    await run.advance(11_000)
    return lines.splice(0).filter((line) => line.startsWith('the handler'))
  }
  return { worker, call }
}

const USERS = Array.from({ length: 20 }, (_, index) => `user-${index}`)

test.each(['entity', 'member', 'all'] as const)(
  'refusals give two lines and every event: %s',
  async (kind) => {
    const { worker, call } = await auction()
    expect(await call(kind, USERS)).toEqual([
      expect.stringMatching(/failed for .* is too low/),
      expect.stringMatching(/failed 19 more time.* is too low/),
    ])
    expect(await call(kind, USERS)).toEqual([])
    expect(worker.counters()['events.handlerFailed']).toBe(40)
  },
)

test('a new error gets its own line among refusals that all differ', async () => {
  const lines = await (await auction()).call('member', [...'abcdefghijklm', 'bug'])
  expect(lines.slice(5)).toEqual([
    expect.stringMatching(/failed for .*no database/),
    expect.stringContaining('8 more'),
  ])
})

test('each error of a one-way message is logged', async () => {
  expect(await (await auction()).call('send', USERS)).toHaveLength(USERS.length)
})
