/** Nothing leaves a unit's handler through skein before its save. */
import { describe, expect, it } from 'vitest'
import { sendPacket } from '../../../../src/integrations/frameworks/packets.js'
import { message } from '../../../../src/node/index.js'
import { app, type Handler, KINDS } from '../state/app.js'

const note = message<string, void>('note')

/** Each function sends its own name. */
async function withReceivers(kind: (typeof KINDS)[number] = 'sharded') {
  const all = await app({ state: { n: 0 }, ...(kind === 'sharded' && { alarm() {} }) }, kind)
  const [node] = all.test.nodes
  const heard: string[] = []
  const hear = (text: string) => void heard.push(text)
  node.handle(note, hear)
  node.handleStream('feed', async () => hear('stream'))
  const [topic, router, session] = [node.topic(note), node.router(), await node.session(node.self)]
  topic.subscribe(hear)
  const unit = node.singleton('other', { handle: (bytes) => hear(Buffer.from(bytes).toString()) })
  const sends = {
    node: () => node.send(node.self, note, 'node'),
    peer: () => node.peer(node.self).send(note, 'peer'),
    all: () => node.sendToAll(note, 'all', { includeSelf: true }),
    router: () => router.send(note, 'router'),
    topic: () => topic.publish('topic'),
    session: () => session.send(note, 'session'),
    unit: () => unit.send('unit'),
  }
  const requests = {
    node: () => node.request(node.self, note, 'node'),
    all: () => node.requestAll(note, 'all').collect(),
    router: () => router.request(note, 'router'),
    stream: () => node.stream(node.self, 'feed').sent,
    unit: () => unit.request('unit'),
  }
  await all.call(async (state) => ++state.n)
  await all.test.advanceUntil(unit.request('ready'))
  heard.length = 0
  const sendAll = () => Object.values(sends).map((send) => send())
  return { ...all, node, heard, sends, requests, sendAll, session, unit }
}

describe.each(KINDS)('the messages of a handler (%s)', (kind) => {
  it('wait for its save, also after an await', async () => {
    const { begin, test, node, heard, sends, sendAll } = await withReceivers(kind)
    test.failDisk(node, 'hung')
    const response = begin(async (state) => {
      await test.sleep(5)
      sendAll()
      state.n = 2
    })
    await test.advance(500)
    expect(heard).toEqual([])
    test.repairDisk(node)
    await test.advanceUntil(response)
    await test.advance(500)
    expect(heard.sort()).toEqual(Object.keys(sends).sort())
  })

  it.each(['throws', 'cannot save'])('are dropped if it %s', async (how) => {
    const { call, read, test, node, heard, sendAll } = await withReceivers(kind)
    if (how === 'cannot save') test.failDisk(node, 'full')
    const failing = call(async (state) => {
      state.n = 2
      sendAll()
      await test.sleep(5)
      if (how === 'throws') throw new Error('declined')
    })
    await expect(failing).rejects.toThrow()
    test.repairDisk(node)
    await test.advance(11_000)
    expect([heard, await read()]).toEqual([[], { n: 1 }])
  })
})

it('a request waits for earlier commits, and only one to a unit for the changes so far', async () => {
  const { begin, call, read, deploy, test, node, heard, requests, sends } = await withReceivers()
  const askAll: Handler = async (state) => {
    state.n = 9
    sends.node()
    await Promise.all(Object.values(requests).map((request) => request()))
    throw new Error('declined')
  }
  test.failDisk(node, 'hung')
  const failing = begin(askAll).catch((error) => error.cause.message)
  await test.advance(500)
  expect(heard.splice(0).sort()).toEqual(['all', 'node', 'router', 'stream'])
  test.repairDisk(node)
  expect([await test.advanceUntil(failing), heard.splice(0)]).toEqual(['declined', ['unit']])
  await call((state) => ++state.n)
  test.failDisk(node, 'hung')
  const both = Promise.allSettled([begin((state) => ++state.n), begin(askAll)])
  await test.advance(500)
  expect(heard).toEqual([])
  test.repairDisk(node)
  await test.advanceUntil(both)
  await deploy()
  expect([heard.sort(), await read()]).toEqual([Object.keys(requests).sort(), { n: 3 }])
})

it('a request to a unit does not leave if its changes are undone first', async () => {
  const { call, test, heard, requests } = await withReceivers()
  const failing = call((state) => {
    state.n = 2
    void requests.unit()
    throw new Error('declined')
  })
  await expect(failing).rejects.toThrow('declined')
  await test.advance(100)
  expect(heard).toEqual([])
})

it('the timeout of a request includes its wait for the save', async () => {
  const { begin, test, node, heard, unit } = await withReceivers()
  test.failDisk(node, 'hung')
  let failure: unknown
  const response = begin(async (state) => {
    state.n = 2
    failure = await unit.request('late', { timeoutMs: 100 }).catch((error) => error)
  })
  await test.advance(200)
  expect(failure).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT', maybeHandled: false })
  test.repairDisk(node)
  await test.advanceUntil(response)
  expect(heard).toEqual([])
})

it('calls to one recipient keep their order and their values', async () => {
  const { call, heard, unit, session } = await withReceivers()
  await call(async (state) => {
    state.n = 2
    const bytes = Buffer.from('first')
    unit.send(bytes)
    bytes.fill(0)
    await unit.request('second')
    session.send(note, 'third')
    await session.flushed()
  })
  expect(heard).toEqual(['first', 'second', 'third'])
})

describe('a handler that awaits drain()', () => {
  const SENDERS = ['node', 'peer', 'router', 'topic', 'session'] as const

  /** `sendMany` numbers its messages, and obeys the back-pressure as the manual shows. */
  async function withSender(name: (typeof SENDERS)[number]) {
    const all = await withReceivers()
    const { node } = all
    const session = await node.session(node.self, { messagesMax: 8 })
    const [peer, router, topic] = [node.peer(node.self), node.router(), node.topic(note)]
    const send = {
      node: (text: string) => node.send(node.self, note, text),
      peer: (text: string) => peer.send(note, text),
      router: (text: string) => router.send(note, text),
      topic: (text: string) => topic.publish(text) > 0 && !topic.writableNeedDrain,
      session: (text: string) => session.send(note, text),
    }[name]
    const sender = { node: peer, peer, router, topic, session }[name]
    async function sendMany(count: number) {
      for (let index = 0; index < count; index++) if (!send(`${index}`.padEnd(50_000))) await sender.drain()
    }
    return { ...all, sender, sendMany }
  }

  it.each(SENDERS)('sends more than an outbox holds, in order (%s)', async (name) => {
    const { call, test, heard, sendMany } = await withSender(name)
    await call(async (state) => {
      state.n = 2
      await sendMany(400)
    })
    await test.advance(1000)
    expect(heard.map(Number)).toEqual(Array.from({ length: 400 }, (_, index) => index))
  })

  it.each(SENDERS)('sends nothing if it cannot save (%s)', async (name) => {
    const { call, test, node, heard, sendMany } = await withSender(name)
    test.failDisk(node, 'full')
    const failing = call(async (state) => {
      state.n = 2
      await sendMany(100)
    })
    await expect(failing).rejects.toThrow()
    await test.advance(1000)
    expect(heard).toEqual([])
  })

  it('and throws loses its change, and all messages but the full batches', async () => {
    const { call, read, test, heard, sends, sender, sendMany } = await withSender('peer')
    const failing = call(async (state) => {
      state.n = 2
      sends.topic()
      await sendMany(8)
      await sender.drain()
      throw new Error('declined')
    })
    await expect(failing).rejects.toThrow('declined')
    await test.advance(1000)
    expect([heard.map(Number), await read()]).toEqual([[0, 1, 2, 3, 4, 5], { n: 1 }])
  })
})

it('the packets of a framework belong to no message', async () => {
  const { call, test, node } = await withReceivers()
  let received = 0
  node.handle('packet', () => void received++)
  const failing = call((state) => {
    state.n = 2
    for (let index = 0; index < 8; index++)
      void sendPacket(node, node.self.uid, 'packet', new Uint8Array(50_000))
    throw new Error('declined')
  })
  await expect(failing).rejects.toThrow('declined')
  await test.advance(100)
  expect(received).toBe(8)
})

it('a save() releases the messages before it', async () => {
  const { call, read, test, heard, sends } = await withReceivers()
  const failing = call((state, { save }) => {
    state.n = 2
    sends.node()
    void save()
    state.n = 3
    sends.topic()
    throw new Error('declined')
  })
  await expect(failing).rejects.toThrow('declined')
  await test.advance(100)
  expect([heard, await read()]).toEqual([['node'], { n: 2 }])
})

it('neither a read-only handler nor a timer that outlives its handler waits', async () => {
  const { begin, callReadOnly, test, node, heard, sends } = await withReceivers()
  test.failDisk(node, 'hung')
  const waitForEffect = async () => {
    sends.node()
    await test.sleep(50)
    return heard
  }
  expect(await callReadOnly(waitForEffect)).toEqual(['node'])
  const response = begin((state) => {
    sends.topic()
    void test.sleep(50).then(sends.router)
    state.n = 2
  })
  await test.advance(500)
  expect(heard).toEqual(['node', 'router'])
  test.repairDisk(node)
  await test.advanceUntil(response)
})

it('a message is checked when it is sent, and waits if its last member goes before the commit', async () => {
  const { begin, call, test, node, heard } = await withReceivers()
  const router = node.router('depot')
  const addDepot = () =>
    test.add({ roles: ['depot'], setup: (added) => void added.handle(note, (text) => void heard.push(text)) })
  await expect(call(() => node.send(node.self, '', 'x'))).rejects.toThrow('topic')
  await expect(call(() => router.send(note, 'refused'))).rejects.toThrow('no member')
  const depot = await addDepot()
  await test.advanceUntil(() => router.members().length === 1)
  const response = begin(async () => {
    router.send(note, 'parcel')
    await depot.shutdown()
  })
  await test.advanceUntil(response)
  await addDepot()
  await test.advanceUntil(() => heard.length > 0)
  expect(heard).toEqual(['parcel'])
})

it('a committed message waits for room in a full outbox, and further ones are refused meanwhile', async () => {
  const { begin, test, node, heard } = await withReceivers()
  const session = await node.session(node.self, { messagesMax: 2 })
  const sendMany = (count: number) =>
    begin(() => {
      for (let index = 0; index < count; index++) session.send(note, `${index}`)
    })
  await test.advanceUntil(sendMany(20))
  await test.advanceUntil(() => heard.length > 2)
  await expect(test.advanceUntil(sendMany(1))).rejects.toMatchObject({
    cause: { code: 'ERR_SKEIN_OUTBOX_FULL' },
  })
  await test.advanceUntil(() => heard.length === 20)
  expect(heard.map(Number)).toEqual([...heard.keys()])
})

it('the rest of a failed Promise.all gets its response, but neither changes the state nor sends', async () => {
  const { call, read, test, node, heard, sends, warnings } = await withReceivers()
  const letters: string[] = []
  node.on('deadLetter', ({ reason }) => letters.push(reason))
  node.handle('slow', () => test.sleep(50))
  const failing = call(async (state) => {
    const reserve = async () => {
      sends.node()
      await node.request(node.self, 'slow', '')
      state.n += 10
      sends.topic()
    }
    await Promise.all([reserve(), test.sleep(10).then(() => Promise.reject(new Error('declined')))])
  })
  await expect(failing).rejects.toThrow('declined')
  warnings.length = 0
  await test.advance(100)
  await call(() => {})
  expect([heard, await read(), letters, warnings]).toEqual([[], { n: 1 }, ['undone', 'undone'], []])
})
