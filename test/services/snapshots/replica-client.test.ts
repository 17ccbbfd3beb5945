/** The requests and replies of the replication protocol. */

import { describe, expect, test, vi } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import type { Member } from '../../../src/membership/model/model.js'
import { TopicTable } from '../../../src/messaging/dispatch/topics.js'
import { snapshotHeader } from '../../../src/services/snapshots/format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { ReplicaClient } from '../../../src/services/snapshots/replication/replica-client.js'
import { json, WIRE_TOPICS } from '../../../src/services/snapshots/replication/replica-server.js'
import { witnessSnapshots } from '../../../src/services/snapshots/replication/replicated-snapshots.js'
import { ScriptedLeases } from '../units/scripted-leases.js'
import { failure, gate, lower, member, outcome, settled } from '../units/scripted-node.js'
import { BYTES, type LinkedNode, linked, markOf } from './backends.js'

const [B, MARK] = [member('b'), markOf('a')]
const LOOK = { type: 'look', unit: 'job' } as const

function pair() {
  const nodes = linked('abc')
  return { ...nodes, peers: new ReplicaClient(nodes.a.runtime) }
}

describe('another member', () => {
  test.each(['leaving', 'exiting', 'down', 'removed'] as const)(
    'that is %s is asked, and given nothing',
    (status) => {
      const { a, peers } = pair()
      a.change('c', { status })
      expect([peers.others.length, peers.places]).toEqual([2, [B]])
    },
  )

  test.each<[string, (peers: ReplicaClient) => Promise<unknown>, unknown]>([
    ['lookAt', (peers) => peers.lookAt(B, 'job'), undefined],
    ['newestAt', (peers) => peers.newestAt(B, ['job']), undefined],
    ['readAt', (peers) => peers.readAt(B, 'job', MARK), undefined],
    ['copyTo', (peers) => peers.copyTo({ member: B, canRepair: true }, 'job', MARK, BYTES), false],
    ['sendIndexEntry', (peers) => peers.sendIndexEntry(B, 'job', {}), true],
    ['queryWitnesses', async (peers) => (await peers.queryWitnesses('job'))[0], { member: B, answer: {} }],
  ])('without a disk is detected by %s, and remembered until it is removed', async (_name, ask, result) => {
    const { a, b, peers } = pair()
    const boom = new Error('no failure of messaging')
    b.instead = { look: boom, newest: boom, read: boom, copy: boom, holders: boom }
    await expect(ask(peers)).rejects.toBe(boom)
    b.instead = {}
    b.topics = new TopicTable()
    expect(await ask(peers)).toEqual(result)
    b.heard.length = 0
    await Promise.all([peers.askAll(LOOK), peers.queryWitnesses('job')])
    expect([await peers.readAt(B, 'job', MARK), b.heard]).toEqual([undefined, ['look']])
    a.emit('memberRemoved', { member: B })
    expect(peers.others).toHaveLength(2)
  })

  test.each([
    ['abcdefghi', 2000],
    ['abcdefghijkl', 2150],
  ])('among %s is waited for %i ms', async (nodeIds, waitMs) => {
    const { a, b } = linked(nodeIds)
    b.instead = { look: 'silence' }
    const answers = new ReplicaClient(a.runtime).askAll(LOOK)
    await a.pass(waitMs - 1)
    expect(await outcome(answers)).toBe('pending')
    await a.pass(1)
    expect(await answers).toHaveLength(nodeIds.length - 2)
  })

  test('that fails is left out, and asked again the next time', async () => {
    const { b, peers } = pair()
    b.instead = { look: failure('ERR_SKEIN_REMOTE_ERROR'), holders: failure('ERR_SKEIN_REMOTE_ERROR') }
    expect([await peers.askAll(LOOK), await peers.queryWitnesses('job')].flat()).toHaveLength(2)
    expect([await peers.sendIndexEntry(B, 'job', {}), peers.others.length, b.heard.length]).toEqual([
      true,
      2,
      3,
    ])
  })

  test.each(['unreachable', 'stalled'] as const)(
    'that is %s is waited for no more; others are',
    async (reachability) => {
      const { a, b, c, peers } = pair()
      const ask = (to: Member) => Promise.all([peers.lookAt(to, 'job'), peers.readAt(to, 'job', MARK)])
      await ask(B)
      expect(a.waitMs).toBeUndefined()
      for (const node of [b, c]) node.instead = { look: 'silence', read: 'silence' }
      const asked = [B, member('c')].map(ask)
      a.change('b', { reachability })
      a.emit(reachability)
      expect(await Promise.all(asked.map(outcome))).toEqual([[undefined, 'failed'], 'pending'])
      expect([await outcome(peers.readAt(B, 'job', MARK)), peers.witnesses.length]).toEqual(['failed', 1])
      expect(b.signals.slice(2).map(({ aborted }) => aborted)).toEqual([true, true])
      a.change('b', { reachability: 'reachable' })
      void ask(B)
      expect(b.signals.slice(4).map(({ aborted }) => aborted)).toEqual([false, false])
    },
  )

  test('has more time for more bytes', async () => {
    const { a, b, peers } = pair()
    b.instead = { keep: 'silence', read: 'silence' }
    void peers.readAt(B, 'job', MARK)
    expect(a.waitMs).toBe(224_749)
    const given = peers.write(B, 'keep', [BYTES, new Uint8Array(10_001)])
    expect(a.waitMs).toBe(10_003)
    await a.pass(10_003)
    expect(await outcome(given)).toBeUndefined()
  })

  test.each([
    ['xy', 'unknown'],
    [[MARK], 'unknown'],
    [
      [{}, MARK],
      [undefined, MARK],
    ],
  ])('whose reply to newest is %j yields %j', async (answer, read) => {
    const { b, peers } = pair()
    b.instead['newest'] = json(answer)
    expect(await peers.newestAt(B, ['x', 'y'])).toEqual(read)
  })
})

describe('a member that is asked', () => {
  const stream = (
    node: LinkedNode,
    topic: 'keep' | 'copy' | 'read',
    ...chunks: (Uint8Array | Promise<Uint8Array>)[]
  ) => {
    async function* source() {
      yield* chunks
    }
    return node.receiveStream('a', WIRE_TOPICS[topic], source())
  }

  test.each([
    null,
    { ...LOOK, unit: '' },
    { ...LOOK, type: 'claim', claim: {} },
    { ...LOOK, type: 'other', claim: MARK },
    ...['x', [1], [...'123456789']].map((units) => ({ type: 'newest', units })),
  ])('refuses %j', async (question) => {
    const { b } = pair()
    await expect(b.receive('a', WIRE_TOPICS.ask, json(question))).rejects.toThrow(
      /unit\b|list of units|units.*1/,
    )
    expect(b.disk.records.size).toBe(0)
  })

  test('names the newest of up to eight units', async () => {
    const { b, peers } = pair()
    for (const version of [1, 2]) await b.disk.add('1', markOf('a', 1, version))
    expect(await peers.newestAt(B, [...'12345678'])).toEqual([markOf('a', 1, 2), ...Array(7)])
  })

  test('stops acting as a witness once its disk is closed', async () => {
    const { b, peers } = pair()
    vi.spyOn(b.disk, 'look').mockRejectedValue(failure('ERR_SKEIN_CLOSED'))
    expect(await peers.queryWitnesses('job')).toHaveLength(1)
  })

  test.each([true, false])(
    'accepts only index entries, and returns them (has a disk: %s)',
    async (hasDisk) => {
      const { b, peers } = pair()
      if (!hasDisk) {
        b.topics = new TopicTable()
        witnessSnapshots(b.runtime, b.directory, new ScriptedLeases(b))
      }
      const holders = { key: 'kept/job', version: 1 }
      expect([
        await peers.sendIndexEntry(B, 'job', {}),
        await peers.sendIndexEntry(B, 'job', holders),
      ]).toEqual([false, true])
      expect((await peers.queryWitnesses('job'))[0]?.answer).toMatchObject({ holders })
    },
  )

  test.each(['keep', 'copy'] as const)(
    'to %s stores all metadata, and rejects damaged data',
    async (topic) => {
      const { b } = pair()
      const mark = { ...markOf('b', 4, 3), from: 2, discarded: MARK }
      const header = await snapshotHeader('job', mark, BYTES)
      await expect(stream(b, topic, header, Uint8Array.of(8))).rejects.toThrow('damaged')
      await expect(stream(b, topic, await snapshotHeader('', mark, BYTES), BYTES)).rejects.toThrow(
        InvalidOptionError,
      )
      await stream(b, topic, header, BYTES)
      expect((await b.disk.look('job')).snapshots).toEqual([mark])
    },
  )

  test('bounds the total size of incoming streams, and releases it', async () => {
    const { b } = pair()
    const header = await snapshotHeader('job', MARK, BYTES)
    lower(SNAPSHOT_LIMITS, { incomingBytesMax: header.length + 1 })
    for (const _ of [1, 2]) {
      const rest = gate<Uint8Array>()
      const first = stream(b, 'keep', header, rest.passed)
      await settled()
      await expect(stream(b, 'copy', BYTES, BYTES)).rejects.toThrow('too many')
      rest.open(BYTES)
      await first
    }
  })

  test('limits a read request to the header size', async () => {
    const { b } = pair()
    await expect(stream(b, 'read', new Uint8Array(4096))).rejects.toThrow('malformed request')
    await expect(stream(b, 'read', new Uint8Array(4096), BYTES)).rejects.toMatchObject({
      code: 'ERR_SKEIN_REMOTE_ERROR',
    })
    expect(await stream(b, 'read', json({ unit: 'job', mark: MARK }))).toHaveLength(0)
  })
})

test('a batch of changes reuses only the buffer of one that has been answered', async () => {
  const { a, peers } = pair()
  const request = vi.spyOn(a, 'request').mockResolvedValue(json([{}]))
  const append = (byte: number) => peers.append(B, [Uint8Array.of(byte)])
  for (const byte of [0, 1]) await append(byte)
  request.mockRejectedValueOnce(failure('ERR_SKEIN_TIMEOUT'))
  await Promise.all([append(2), append(3)])
  await Promise.all([append(4), append(5)])
  expect(request.mock.calls.map(([, , batch]) => (batch as Uint8Array).at(-1))).toEqual([0, 2, 2, 3, 4, 5])
})
