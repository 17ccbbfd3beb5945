/** On a real event loop, every kind of delivery lets the loop turn during a burst, and keeps its order. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connectCluster } from '../../../src/node/client/connect-cluster.js'
import { type Cluster, joinCluster, jsonCodec, text, withCodec } from '../../../src/node/index.js'
import { at, NATIVE_MISSING, Nodes } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { ends, gate, WAYS } from '../live-ends.js'

const COUNT = 60
const WORK_MS = 3
const ALL = Array.from({ length: COUNT }, (_, index) => `${index}`)
const TRANSPORTS: readonly ('native' | 'net')[] = NATIVE_MISSING ? ['net'] : ['native', 'net']

const block = (ms: number) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

/** A slow handler that counts its calls in each turn of the event loop. Load can only lower that count. */
function slowHandler() {
  const handled: string[] = []
  let inTurn = 0
  let mostPerTurn = 0
  const work = (bytes: Uint8Array) => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0))
    inTurn += 1
    mostPerTurn = Math.max(mostPerTurn, inTurn)
    handled.push(text(bytes))
    block(WORK_MS)
  }
  const check = async () => {
    await waitFor(() => handled.length >= COUNT)
    expect(handled).toEqual(ALL)
    expect(mostPerTurn).toBeLessThan(COUNT / 2)
  }
  return { work, check }
}

async function join(nodes: Nodes, nodeId: string, seeds: Cluster[] = []): Promise<Cluster> {
  const node = await joinCluster({ ...nodes.options(seeds), nodeId })
  onTestFinished(() => node.close())
  return node
}

type Burst = (from: Cluster, to: Cluster, work: (bytes: Uint8Array) => void) => Promise<void>

const publish = async (from: Cluster) => {
  await waitFor(() => from.topic('news').members().length === 1)
  for (const one of ALL) from.topic('news').publish(one)
}

const BURSTS: Record<string, Burst> = {
  messages: async (from, to, work) => {
    to.handle('note', work)
    for (const one of ALL) from.send(to.self, 'note', one)
  },
  'an async subscriber': (from, to, work) => {
    to.topic('news').subscribe(async (bytes) => work(await bytes))
    return publish(from)
  },
  'a topic iterator': (from, to, work) => {
    void (async () => {
      for await (const bytes of to.topic('news')) work(bytes)
    })()
    return publish(from)
  },
  'a topic iterator that starts late': async (from, to, work) => {
    const messages = to.topic('news').messages()
    to.handle('sync', () => {})
    await publish(from)
    await from.request(to.self, 'sync', '')
    void (async () => {
      for await (const bytes of messages) work(bytes)
    })()
  },
  'the source of a stream': async (from, to, work) => {
    to.handleStream('rows', async function* () {
      for (const one of ALL) {
        work(Buffer.from(one))
        yield one
      }
    })
    for await (const _ of from.stream(to.self, 'rows'));
  },
  'a stream reader that starts late': async (from, to, work) => {
    const { opened, open } = gate()
    to.handleStream('rows', async function* () {
      for (const one of ALL) yield one.padEnd(4200)
      open()
    })
    to.handleStream('empty', async () => {})
    const rows = from.stream(to.self, 'rows')
    await opened
    await from.stream(to.self, 'empty').sent
    for await (const chunk of rows) work(Buffer.from(text(chunk).trimEnd()))
  },
  'the values in one chunk of a stream': async (from, to, work) => {
    withCodec(to, jsonCodec<string>()).handleStream('rows', async function* () {
      yield* ALL
    })
    for await (const one of withCodec(from, jsonCodec<string>()).stream(to.self, 'rows'))
      work(Buffer.from(one))
  },
  'a session': async (from, to, work) => {
    to.handle('job', work)
    const session = await from.session(to.self.nodeId, { reliable: true })
    for (const one of ALL) session.send('job', one)
    await session.flushed()
  },
  'a full mailbox': async (from, to, work) => {
    const { opened, open } = gate()
    const factory = async (id: string) => {
      if (id === 'slow') await opened
      return { handle: id === 'slow' ? work : () => open() }
    }
    to.sharded('carts', { shards: 1, factory })
    const carts = await from.shardedProxy('carts')
    await Promise.all([
      ...ALL.map((one) => carts.entity('slow').request(one)),
      carts.entity('last').request(''),
    ])
  },
}

describe.each([...TRANSPORTS, 'local'] as const)('a burst (%s)', (way) => {
  it.each(Object.keys(BURSTS))('yields for %s', async (kind) => {
    const nodes = new Nodes(way === 'local' ? 'memory' : way)
    const to = await join(nodes, 'to')
    const from = way === 'local' ? to : await join(nodes, 'from', [to])
    const { work, check } = slowHandler()
    await BURSTS[kind]!(from, to, work)
    await check()
  })
})

it.each(TRANSPORTS)('a burst from a client yields (%s)', async (transport) => {
  const nodes = new Nodes(transport)
  const member = await join(nodes, 'member')
  const client = await connectCluster({ name: nodes.name, transport, contacts: [at(member.self.address)] })
  onTestFinished(() => client.close())
  const { work, check } = slowHandler()
  member.handle('note', work)
  for (const one of ALL) client.send('member', 'note', one)
  await check()
})

it.each(WAYS)('responses that arrive while the caller is blocked are no timeouts (%s)', async (way) => {
  const { a, b, to } = await ends(way)
  b.handle('echo', (bytes) => bytes)
  b.handle('last', (bytes) => {
    // By the next immediate, all responses are in the socket.
    setImmediate(() => block(600))
    return bytes
  })
  await a.request(to, 'echo', '')
  const ask = (one: string, topic = 'echo') => a.request(to, topic, one, { timeoutMs: 400 }).then(text)
  expect(await Promise.all([...ALL.map((one) => ask(one)), ask('end', 'last')])).toEqual([...ALL, 'end'])
})

it('a node without a logger warns once about published messages that it loses', async () => {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warnings.mockRestore())
  const node = await join(new Nodes('memory'), 'alone')
  node.topic('rows').subscribe(() => {})
  await waitFor(() => node.topic('rows').members().length === 1)
  for (let row = 0; row < 400; row += 1) node.topic('rows').publish(new Uint8Array(50_000))
  expect(warnings.mock.calls).toMatchObject([
    [expect.stringContaining('drain()'), { code: 'SKEIN_DEAD_LETTER' }],
  ])
})
