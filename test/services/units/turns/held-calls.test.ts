/** Nothing leaves a unit's handler through skein before its save. */
import { describe, expect, it } from 'vitest'
import { message } from '../../../../src/index.js'
import { app, KINDS } from '../state/app.js'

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
  // The handler of `app` is a plain function, which shows here that it is asynchronous.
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

it('a request saves first, and a later throw still undoes the change', async () => {
  const { begin, read, deploy, test, node, heard, requests, sends } = await withReceivers()
  test.failDisk(node, 'hung')
  const response = begin(async (state) => {
    state.n = 2
    sends.topic()
    await Promise.all(Object.values(requests).map((request) => request()))
    throw new Error('declined')
  }).catch((error) => error.cause.message)
  await test.advance(500)
  expect(heard).toEqual([])
  test.repairDisk(node)
  expect(await test.advanceUntil(response)).toBe('declined')
  await test.advance(100)
  expect(heard.sort()).toEqual(Object.keys(requests).sort())
  await deploy()
  expect(await read()).toEqual({ n: 1 })
})

it('the timeout of a request includes its wait for the save', async () => {
  const { begin, test, node, heard } = await withReceivers()
  test.failDisk(node, 'hung')
  let failure: unknown
  const response = begin(async (state) => {
    state.n = 2
    failure = await node.request(node.self, note, 'late', { timeoutMs: 100 }).catch((error) => error)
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

it('neither an unchanged state nor a timer that outlives its handler waits for the disk', async () => {
  const { begin, test, node, heard, sends, requests } = await withReceivers()
  test.failDisk(node, 'hung')
  const response = begin(async (state) => {
    await requests.node()
    sends.topic()
    await test.sleep(50)
    void test.sleep(50).then(sends.router)
    state.n = 2
  })
  await test.advance(500)
  expect(heard).toEqual(['node', 'topic', 'router'])
  test.repairDisk(node)
  await test.advanceUntil(response)
})

it('an invalid message throws in its handler, and a later refusal is a dead letter', async () => {
  const { call, test, node } = await withReceivers()
  const letters: unknown[] = []
  node.on('deadLetter', ({ topic, reason }) => letters.push([topic, reason]))
  await expect(call(() => node.send(node.self, '', 'x'))).rejects.toThrow('topic')
  const router = node.router('nobody')
  await call(() => router.send(note, 'lost'))
  await test.advance(100)
  expect(letters).toEqual([['note', 'unreachable']])
})

it('the rest of a failed Promise.all neither changes the state nor sends', async () => {
  const { call, read, test, node, heard, sends } = await withReceivers()
  node.handle('slow', () => test.sleep(50))
  let failure: unknown
  const failing = call(async (state) => {
    const reserve = async () => {
      failure = await node.request(node.self, 'slow', '').catch((error) => error)
      state.n += 10
      sends.topic()
    }
    await Promise.all([reserve(), test.sleep(10).then(() => Promise.reject(new Error('declined')))])
  })
  await expect(failing).rejects.toThrow('declined')
  await test.advance(100)
  await call(() => {})
  expect([heard, await read()]).toEqual([[], { n: 1 }])
  expect(failure).toMatchObject({ code: 'ERR_SKEIN_ABORTED', maybeHandled: true })
})
