/** The sender's state machine: its frames and their timing. */
import { describe, expect, it } from 'vitest'
import { type Ack, readFrame } from '../../../src/services/sessions/frames.js'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { Outgoing, type OutgoingSettings } from '../../../src/services/sessions/outgoing.js'
import type { OutgoingEffect, OutgoingInput } from '../../../src/services/sessions/outgoing-io.js'
import { SessionSegments } from '../../../src/services/sessions/segments.js'
import { SessionOutbox } from '../../../src/services/sessions/session-outbox.js'
import { ackOf, limitTo, SESSION } from './lone-node.js'

function lineOf(effect: OutgoingEffect): string {
  if (effect.type === 'undelivered')
    return `${effect.loss} ${effect.messages.map(({ sequence }) => sequence)}`
  if (effect.type === 'ended') return `ended ${effect.loss}${effect.isKept ? ', kept' : ''}`
  if (effect.type !== 'send') return effect.type
  const frame = readFrame(effect.frame)!
  if (frame.kind === 'hello') return `hello ${effect.to} from ${frame.base}`
  if (frame.kind !== 'batch') return `${frame.kind} ${effect.to} ${frame.epoch}`
  return `${frame.count === 0 ? `ask ${frame.base}-` : 'batch '}${frame.first} #${frame.transmission}`
}

const peer = (uid = 'b'): OutgoingInput => ({ type: 'peer', uid })
const welcome = (epoch = 1, handled = 0, from = 'b'): OutgoingInput => ({
  type: 'welcome',
  from,
  epoch,
  handled,
})
const ack = (fields: Partial<Ack>, from = 'b'): OutgoingInput => ({ type: 'ack', from, ack: ackOf(fields) })
const unknown = (epoch: number, from = 'b'): OutgoingInput => ({ type: 'unknown', from, epoch })
const removed = (uid: string): OutgoingInput => ({ type: 'removed', uid, cause: 'left' })
const CLOSE: OutgoingInput = { type: 'close', loss: 'closed' }
/** The overhead of a batch's first entry. */
const AROUND = 6

function unmet(settings: Partial<OutgoingSettings> = {}) {
  const outbox = new SessionOutbox(new SessionSegments())
  const machine = new Outgoing(
    {
      session: SESSION,
      isDurable: false,
      outlivesSender: false,
      onNewIncarnation: 'redirect',
      ageMsMax: undefined,
      boundTo: undefined,
      ...settings,
    },
    outbox,
  )
  const at = (nowMs: number, ...inputs: OutgoingInput[]) => machine.handle(inputs, nowMs).map(lineOf)
  const send = (length = 1, nowMs = 0) => {
    outbox.append('t', new Uint8Array(length), nowMs)
    return at(nowMs)
  }
  return { outbox, machine, at, send }
}

/** A session to `b` with this many one-message batches in flight. */
function sending(batches: number, settings: Partial<OutgoingSettings> = {}) {
  const end = unmet(settings)
  end.at(0, peer())
  end.at(0, welcome())
  for (let batch = 0; batch < batches; batch += 1) end.send()
  return end
}

describe('the retransmission timer', () => {
  it('repeats the hello with capped exponential back-off', () => {
    const { at, machine } = unmet()
    at(0, peer())
    let nowMs = 0
    for (const pauseMs of [200, 400, 800, 1600, 3200, 5000, 5000]) {
      nowMs += pauseMs
      expect([machine.nextDeadline(), at(nowMs - 1), at(nowMs)]).toEqual([nowMs, [], ['hello b from 1']])
    }
    expect([at(nowMs + 1, peer()), machine.nextDeadline()]).toEqual([['hello b from 1'], nowMs + 201])
  })

  it('is off while nothing is in flight', () => {
    const { at, machine } = sending(0)
    expect([at(1, peer()), machine.nextDeadline()]).toEqual([[], undefined])
  })

  it('counts from the first batch, and longer for a long one', () => {
    const { send, machine } = sending(0)
    send(100_000)
    send(1, 50)
    expect(machine.nextDeadline()).toBe(111)
  })

  it('resends the oldest missing batch, or else a probe', () => {
    const { at } = sending(3)
    at(0, ack({ arrived: 1 }))
    expect(at(101)).toEqual(['batch 2 #4'])
    at(101, ack({ arrived: 3 }))
    expect(at(202)).toEqual(['ask 1-4 #5'])
  })

  it('is reset by progress, not by a duplicate ack', () => {
    const { at, machine } = sending(2)
    const words = [{ arrived: 1 }, { arrived: 1 }, { arrived: 1, handled: 1 }, { arrived: 2, handled: 2 }]
    const deadlines = words.map((word, place) => {
      at(10 * (place + 1), ack(word))
      return machine.nextDeadline()
    })
    expect(deadlines).toEqual([111, 111, 131, undefined])
  })

  it('is stopped by any ack once all messages are dropped', () => {
    const { at, machine } = sending(1)
    machine.dropOldest()
    expect([at(1), at(2, ack({})), machine.nextDeadline()]).toEqual([
      ['outboxFull 1', 'progress'],
      [],
      undefined,
    ])
  })
})

it.each([
  ['a welcome of somebody else', welcome(2, 1, 'c')],
  ['the same welcome again', welcome()],
  ['an acknowledgement of somebody else', ack({ handled: 1, arrived: 1 }, 'c')],
  ['an acknowledgement of another epoch', ack({ handled: 1, arrived: 1, epoch: 2 })],
  ['a transmission that was not made yet', ack({ transmission: 2 })],
  ['the transmission of the missing batch itself', ack({ transmission: 1 })],
  ['that somebody else does not know it', unknown(1, 'c')],
  ['that another epoch is not known', unknown(2)],
  ['a late refusal of its greeting', unknown(0)],
  ['the removal of somebody else', removed('c')],
])('%s changes nothing', (_, input) => {
  const { at } = sending(1, { onNewIncarnation: 'fail' })
  expect([at(1, input), at(101)]).toEqual([[], ['batch 1 #2']])
})

describe('a gap', () => {
  it('is filled at once, and once', () => {
    const { at } = sending(6)
    const word = ack({
      arrived: 1,
      ranges: [
        [3, 3],
        [5, 5],
      ],
      transmission: 6,
    })
    expect([at(1, word), at(2, word)]).toEqual([['batch 2 #7', 'batch 4 #8'], []])
  })

  it.each([
    [0, ['batch 1 #3']],
    [1, []],
  ])('is not assumed if a large message was overtaken: %i bytes above a batch', (more, again) => {
    const { at, send } = sending(0)
    send(SESSION_LIMITS.batchBytesMax - AROUND + more)
    send()
    expect(at(1, ack({ ranges: [[2, 2]], transmission: 2 }))).toEqual(again)
  })
})

it('rejected messages are reported once, and confirmed to the receiver', () => {
  const { at } = sending(5)
  const word = ack({ handled: 4, arrived: 4, refused: [2, 3] })
  expect(at(1, word)).toEqual(['progress', 'unhandled 2,3', 'progress', 'progress', 'ask 5-6 #6'])
  expect(at(2, word)).toEqual([])
  expect(at(3, ack({ handled: 5, arrived: 5, refused: [5, 5] }))).toEqual([
    'unhandled 5',
    'progress',
    'ask 6-6 #7',
  ])
})

describe('the window', () => {
  it('is bounded in bytes, and reopens after an ack or a welcome', () => {
    limitTo({ windowBytes: 200 })
    const { at, send } = sending(0)
    expect([1, 2, 3].map(() => send(100 - AROUND))).toEqual([['batch 1 #1'], ['batch 2 #2'], []])
    expect(at(0, ack({ handled: 1, arrived: 1 }))).toEqual(['progress', 'batch 3 #3'])
    expect(send(300)).toEqual([])
    expect(at(0, welcome(2, 1))).toEqual(['batch 2 #4', 'batch 3 #5'])
    expect(at(0, welcome(3, 3))).toEqual(['progress', 'batch 4 #6'])
  })

  it('is bounded in batches, and advances when one is dropped', () => {
    limitTo({ windowBatches: 2 })
    const { at, send, machine } = sending(2)
    expect(send()).toEqual([])
    machine.dropOldest()
    expect(at(0)).toEqual(['batch 3 #3', 'outboxFull 1', 'progress'])
  })

  it('excludes batches sent only to the previous receiver', () => {
    const { at } = sending(3)
    limitTo({ windowBatches: 1 })
    expect(at(0, welcome(2))).toEqual(['batch 1 #4'])
    expect(at(0, ack({ epoch: 2, handled: 1, arrived: 1 }))).toEqual(['progress', 'batch 2 #5'])
    expect(at(0, welcome(3, 3))).toEqual(['progress'])
  })
})

describe('a receiver', () => {
  it('that is new gets all unacknowledged batches, from transmission 1', () => {
    const { at, machine } = sending(2)
    at(0, ack({ handled: 1, arrived: 2 }))
    expect([at(0, peer('c')), machine.boundTo]).toEqual([['hello c from 2'], 'c'])
    expect([at(0, welcome(1, 1, 'c')), at(101)]).toEqual([['batch 2 #1'], ['batch 2 #2']])
  })

  it('that has lost the session gets a new hello', () => {
    expect(sending(1).at(1, unknown(1))).toEqual(['hello b from 1'])
  })

  it.each([
    [unknown(1), 'replaced'],
    [peer('c'), 'replaced'],
    [removed('b'), 'left'],
  ])('ends a session that is to fail by %j', (input, loss) => {
    const { at, machine } = sending(1, { onNewIncarnation: 'fail' })
    expect(at(500, input, CLOSE)).toEqual([`${loss} 1`, 'end b 1', `ended ${loss}`])
    expect([machine.isOver, machine.nextDeadline()]).toEqual([true, undefined])
  })

  it("must be the one from before the sender's restart", () => {
    const setPeer = (input: OutgoingInput) => unmet({ onNewIncarnation: 'fail', boundTo: 'b' }).at(0, input)
    expect([peer(), peer('c'), removed('b')].map(setPeer)).toEqual([
      ['hello b from 1'],
      ['ended replaced'],
      ['ended left'],
    ])
  })

  it("gets a new hello from the sender's next incarnation", () => {
    const { at, send } = sending(1)
    expect([at(0, { type: 'renamed' }), send(1, 500), at(500, peer())]).toEqual([[], [], ['hello b from 1']])
  })

  it('gets an end frame on a move if it had answered, and is unbound', () => {
    const { at } = sending(1, { onNewIncarnation: 'fail' })
    expect([at(0, { type: 'moved' }), at(0, peer('c')), at(0, { type: 'moved' })]).toEqual([
      ['end b 1'],
      ['hello c from 1'],
      [],
    ])
  })

  it('may be ahead by dropped messages, but not by unsent ones', () => {
    const answers = [1, 2].map((handled) => {
      const { at, send, machine } = unmet()
      send()
      send()
      machine.dropOldest()
      at(0, peer())
      return at(0, welcome(1, handled))
    })
    expect(answers).toEqual([['batch 1 #1'], ['refused 2', 'ended refused']])
  })

  it('that has the session with another node ends it', () => {
    expect(unmet().at(0, peer(), unknown(0))).toEqual(['ended refused'])
  })

  it('gets a hello when the transmission counter restarts, unless removed', () => {
    limitTo({ transmissionsMax: 2 })
    const { at } = sending(2)
    expect([at(0), at(0, welcome(1, 1))]).toEqual([['hello b from 1'], ['progress', 'batch 2 #1']])
    expect(sending(2).at(0, removed('b'))).toEqual([])
  })
})

it('batches expire one by one, and the next is sent', () => {
  const { at, send, machine } = sending(1, { ageMsMax: 20 })
  send(1, 5)
  expect([machine.nextDeadline(), at(21), at(22)]).toEqual([22, [], ['expired 1', 'progress']])
  expect([machine.nextDeadline(), send(1, 23)]).toEqual([27, ['batch 3 #3']])
})

it('one write runs at a time, and only persisted batches are sent', () => {
  const { at, send } = sending(0, { isDurable: true })
  expect([send(), send()]).toEqual([['store'], []])
  expect(at(0, { type: 'stored', upTo: 1 })).toEqual(['store', 'batch 1 #1'])
  expect(at(0, { type: 'stored', upTo: 2 })).toEqual(['batch 2 #2'])
  send()
  expect(at(0, CLOSE)).toEqual(['closed 3', 'ended closed, kept'])
})
