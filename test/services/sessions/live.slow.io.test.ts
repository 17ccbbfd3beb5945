/** Sessions between real nodes: retransmission, restarts and loss reports. */
import { afterEach, describe, expect, it } from 'vitest'
import type { DeadLetter } from '../../../src/messaging/messaging.js'
import { type Cluster, type JoinOptions, joinCluster, manual } from '../../../src/node/index.js'
import { memoryNetwork } from '../../../src/node/subpaths/testing.js'
import { NATIVE_MISSING, QUICK } from '../../cluster/support.js'
import { folderForFile } from '../../support/folders.js'
import { waitFor } from '../../support/wait.js'
import { numbered, numberOf, upTo } from './world.js'

const open: Cluster[] = []

afterEach(async () => {
  await Promise.all(open.splice(0).map((node) => node.close()))
})

async function join(options: Partial<JoinOptions>): Promise<Cluster> {
  const node = await joinCluster({
    name: `sessions-${process.pid}`,
    listen: '127.0.0.1:0',
    downing: manual(),
    ...QUICK,
    ...options,
  })
  open.push(node)
  return node
}

function recorded(node: Cluster): { seen: number[]; letters: DeadLetter[] } {
  const record = { seen: [] as number[], letters: [] as DeadLetter[] }
  node.handle('work', (bytes) => void record.seen.push(numberOf(bytes)))
  node.on('deadLetter', (letter) => record.letters.push(letter))
  return record
}

describe('a live session', () => {
  it('survives the end of its association without dead letters', async () => {
    const network = memoryNetwork()
    const options = { transport: network.transport, messaging: { unreachableTimeoutMs: 100 } }
    const a = await join({ nodeId: 'a', listen: '10.0.0.1:1', ...options })
    const second = { nodeId: 'b', seeds: ['10.0.0.1:1'], ...options }
    const b = await join({ listen: '10.0.0.2:1', ...second })
    const { seen } = recorded(b)
    const { letters } = recorded(a)
    const session = await a.session('b')
    session.send('work', numbered(0))
    await session.flushed()

    network.crash(b.self.address)
    // The crashed node cannot be closed.
    open.splice(open.indexOf(b), 1)
    for (let number = 1; number < 500; number += 1) session.send('work', numbered(number))
    // The dead letter of this plain message shows that the association has ended.
    a.send('b', 'work', numbered(500))
    await waitFor(() => letters.length > 0)
    const again = recorded(await join({ listen: '10.0.0.3:1', ...second }))
    await session.flushed()
    expect([...seen, ...again.seen]).toEqual(upTo(500))
    expect(letters.map(({ topic, reason }) => ({ topic, reason }))).toEqual([
      { topic: 'work', reason: 'unreachable' },
    ])
  })

  it.skipIf(NATIVE_MISSING)("resumes with the receiver's next incarnation at any address", async () => {
    const a = await join({ nodeId: 'a', transport: 'native' })
    const seeds = [a.self.address]
    const b = await join({ nodeId: 'b', transport: 'native', seeds })
    const { seen } = recorded(b)
    const session = await a.session(b.self, { reliable: true })
    for (let number = 0; number < 100; number += 1) session.send('work', numbered(number))
    await session.flushed()
    await b.close()
    for (let number = 100; number < 200; number += 1) session.send('work', numbered(number))
    const again = recorded(await join({ nodeId: 'b', transport: 'native', seeds }))
    await session.flushed()
    expect([...seen, ...again.seen]).toEqual(upTo(200))
  })

  it('resumes from disk after the sender restarts', async () => {
    const dataDir = folderForFile()
    try {
      const b = await join({ nodeId: 'b' })
      const seeds = [b.self.address]
      const { seen } = recorded(b)
      const options = { durable: 'jobs' }
      const a = await join({ nodeId: 'a', seeds, dataDir })
      const first = await a.session('b', options)
      for (let number = 0; number < 100; number += 1) first.send('work', numbered(number))
      await first.flushed()
      const away = await a.session('c', { durable: 'later' })
      for (let number = 100; number < 200; number += 1) away.send('work', numbered(number))
      await away.stored()
      await a.close()

      const again = await join({ nodeId: 'a', seeds, dataDir })
      const second = await again.session('b', options)
      expect([second.id, second.sequence, second.waiting.messages]).toEqual([first.id, 100, 0])
      const other = await again.session('c', { durable: 'later' })
      expect(other.waiting.messages).toBe(100)
      const c = recorded(await join({ nodeId: 'c', seeds }))
      second.send('work', numbered(100))
      await Promise.all([second.flushed(), other.flushed()])
      expect([seen, c.seen]).toEqual([upTo(101), upTo(200).slice(100)])
    } finally {
      await Promise.all(open.splice(0).map((node) => node.close()))
    }
  })

  it('is fully persisted when its node has closed', async () => {
    const dataDir = folderForFile()
    try {
      const a = await join({ nodeId: 'a', dataDir })
      const names = ['jobs', 'closed before']
      const sessions = await Promise.all(names.map((durable) => a.session('nobody', { durable })))
      for (const session of sessions) session.send('work', new Uint8Array(2_000_000))
      // While that is written.
      await new Promise(setImmediate)
      for (const session of sessions) session.send('work', numbered(0))
      void sessions[1]!.close()
      await a.close()
      await expect(a.session('nobody')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
      const again = await join({ nodeId: 'a', dataDir })
      for (const durable of names)
        expect((await again.session('nobody', { durable })).sequence, durable).toBe(2)
    } finally {
      await Promise.all(open.splice(0).map((node) => node.close()))
    }
  })

  it('reports dropped messages as dead letters', async () => {
    const network = memoryNetwork()
    const a = await join({ nodeId: 'a', listen: '10.0.0.1:1', transport: network.transport })
    const { letters } = recorded(a)
    const session = await a.session('nobody', { messagesMax: 2, overflow: 'dropOldest' })
    for (let number = 0; number < 5; number += 1) session.send('work', numbered(number))
    await waitFor(() => letters.length === 3)
    expect(letters[0]).toMatchObject({ reason: 'outboxFull', topic: 'work', peer: { nodeId: 'nobody' } })
    expect(a.counters()).toMatchObject({ 'deadLetters.outboxFull': 3, sessionMessagesLost: 3 })
  })
})
