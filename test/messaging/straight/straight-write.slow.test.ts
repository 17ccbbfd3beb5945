/** Each condition of the straight write, against the general path. */

import { describe } from 'vitest'
import { IS_ONE_WAY } from '../../../src/messaging/call-options.js'
import { STAGE_BODY_BYTES, STAGE_HEADERS_BYTES } from '../../../src/transport/data/stage.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { pattern } from '../endpoint-world.js'
import { type Rig, TOPIC, testsOf } from './straight-rig.js'

const { takes, declines } = testsOf('write')
const STAGED = { isStaged: true }

/** Leaves messages of these sizes unacknowledged. */
async function sent(rig: Rig, ...sizes: number[]): Promise<void> {
  for (const size of sizes) rig.link.send('echo', new Uint8Array(size))
  await rig.pass(1)
}

/** Answers a request of the peer, which acknowledges nothing. */
async function respond(rig: Rig, response: string | Uint8Array = 'response'): Promise<void> {
  rig.read(rig.request({ topic: TOPIC.hold }))
  await rig.pass(1)
  rig.begin()
  rig.release(response)
  await rig.pass(1)
}

describe('the straight write of a request', () => {
  for (const isStaged of [false, true])
    describe(isStaged ? 'on a staged socket' : 'on a plain socket', () => {
      const setup = { isStaged }
      takes('text', (rig) => rig.ask('a ü € 😀 \ud800'), setup)
      takes('the longest text', (rig) => rig.ask('€'.repeat(STAGE_BODY_BYTES / 3)), setup)
      takes('the most bytes', (rig) => rig.ask(pattern(STAGE_BODY_BYTES)), setup)
      takes('no bytes', (rig) => rig.ask(new Uint8Array(0)), setup)
      takes('headers', (rig) => rig.ask('x', { headers: { name: 'ü' } }), setup)
      takes('empty headers', (rig) => rig.ask('x', { headers: {} }), setup)
      takes('another known topic', (rig) => rig.ask('x', { timeoutMs: 1 }, 'sync'), setup)
      takes(
        'a signal',
        async (rig) => {
          const controller = new AbortController()
          rig.ask('x', { signal: controller.signal })
          await rig.pass(1)
          controller.abort()
        },
        setup,
      )
      // The request has 21 bytes, and the ack behind it 36.
      for (const room of [0, 10, 21, 22, 56, 57])
        takes(
          `a socket with room for ${room} bytes`,
          async (rig) => {
            rig.read(rig.message())
            await rig.pass(1)
            rig.sockets.ordinary.room = room
            rig.ask()
            await rig.pass(1)
            rig.noteState()
            rig.sockets.ordinary.room = Number.POSITIVE_INFINITY
            rig.sockets.ordinary.handler.onWritable()
          },
          setup,
        )
    })

  takes(
    'calls to units, whose ids are even',
    async (rig) => {
      for (let count = 0; count < 2; count += 1) {
        rig.ask('x', { [IS_ONE_WAY]: false })
        await rig.pass(1)
        rig.read(rig.response(), rig.ack())
      }
    },
    {},
    2,
  )
  takes('one with the ack of a request, which is not late', async (rig) => {
    rig.read(rig.request({ topic: TOPIC.hold }))
    await rig.pass(1)
    rig.ask()
  })
  takes('one without an ack, while acks are withheld', (rig) => {
    const { received, frames } = rig.lane.incoming
    rig.lane.acknowledgeUpTo(received, frames)
    rig.read(rig.message())
    rig.ask()
  })

  describe('with unusual arguments', () => {
    declines('an unknown topic', (rig) => rig.ask('x', undefined, 'new'))
    declines('another typed array', (rig) => rig.ask(Uint16Array.of(300, 400)))
    declines('a payload of the wrong type', (rig) => rig.ask(5))
    declines('too many bytes', (rig) => rig.ask(pattern(STAGE_BODY_BYTES + 100)))
    declines('text that may be too long', (rig) => rig.ask('€'.repeat(STAGE_BODY_BYTES / 3 + 1)))
    declines('a large message', (rig) => rig.ask(pattern(1025)), { options: { largeMessageBytes: 1024 } })
    declines('long headers', (rig) =>
      rig.ask('x', { headers: { name: '€'.repeat(STAGE_HEADERS_BYTES / 3 + 20) } }),
    )
    declines('invalid headers', (rig) => rig.ask('x', { headers: { name: 5 as never } }))
    declines('the large lane', (rig) => rig.ask('x', { lane: 'large' }))
    declines('a one-way message to a unit', (rig) => rig.ask('x', { [IS_ONE_WAY]: true }))
    declines('an aborted signal', (rig) => rig.ask('x', { signal: AbortSignal.abort() }))
    for (const timeoutMs of [0, 1.5, 2 ** 31, 5n as never])
      declines(`the timeout ${timeoutMs}`, (rig) => rig.ask('x', { timeoutMs }))
  })

  describe('in an unusual state', () => {
    declines(
      'a peer without an ordinary lane',
      async (rig) => {
        rig.endpoint.plane.end(rig.link.association, 'peerReset')
        rig.ask('x', { lane: 'large', timeoutMs: 1 })
        await rig.pass(20)
        rig.ask()
      },
      STAGED,
    )
    declines('a lane without a socket', (rig) => {
      rig.sockets.ordinary.handler.onEnd('reset')
      rig.ask()
    })
    declines("a new socket, before the peer's resume", async (rig) => {
      rig.connect()
      rig.ask()
      await rig.pass(1)
      rig.resume()
    })
  })

  describe('beside a backlog or a limit', () => {
    declines('an unsent message', (rig) => {
      rig.link.send('echo', 'first')
      rig.ask()
    })
    declines('a partly written ack', async (rig) => {
      rig.sockets.ordinary.room = 10
      rig.lane.repeatAck()
      rig.sockets.ordinary.room = Number.POSITIVE_INFINITY
      rig.ask()
    })
    declines('a full send window', async (rig) => {
      rig.lane.outbox.windowBytes = 100
      await sent(rig, 80)
      rig.ask()
    })
    declines(
      'an outbox without room for the bytes',
      async (rig) => {
        await sent(rig, 960)
        rig.ask()
      },
      { options: { outboxBytesMax: 1000 } },
    )
    declines(
      'an outbox without room for a frame',
      async (rig) => {
        await sent(rig, ...Array(16).fill(0))
        rig.ask()
      },
      { options: { outboxMessagesMax: 16 } },
    )
    declines('a tight memory budget', async (rig) => {
      await sent(rig, ...Array(9).fill(60_000))
      rig.budget.add(rig.budget.bytesMax)
      rig.ask()
    })
    declines('a lane that was warned of its share', async (rig) => {
      rig.budget.add(rig.budget.bytesMax)
      await sent(rig, ...Array(9).fill(60_000))
      rig.budget.add(-rig.budget.bytesMax)
      rig.read(rig.ack())
      rig.ask()
      // Only a lane that is still warned would be refused now.
      await rig.pass(1)
      rig.note('is warned', rig.link.outboxes.shares?.ordinary.isWarned)
    })
  })

  describe('that the link may refuse', () => {
    declines('a peer that is cut off', (rig) => {
      rig.link.onCutOff()
      rig.ask()
    })
    declines('a closing node, on its lane to itself', async (rig) => {
      rig.endpoint.plane.introduce(rig.peer.hello)
      await sent(rig, 1)
      rig.close()
      rig.ask()
    })
    declines(
      'a full request table',
      async (rig) => {
        for (let count = 0; count < 3; count += 1) rig.ask()
        await rig.pass(1)
        rig.begin()
        rig.ask()
        await rig.pass(1)
        while (rig.asked.length > 0) rig.read(rig.response())
      },
      STAGED,
    )
  })

  describe('that others may follow', () => {
    const askThenSend = (rig: Rig) => {
      rig.begin()
      rig.ask()
      rig.link.send('echo', 'shares the write')
    }
    takes('only the first one of a task on a plain socket', (rig) => [1, 2, 3].map(() => rig.ask()))
    takes('the next ones on a staged socket', (rig) => [1, 2, 3].map(() => rig.ask()), STAGED, 3)
    declines('one beside a pending request', async (rig) => {
      rig.ask()
      await rig.pass(1)
      askThenSend(rig)
    })
    declines('the first one after a burst', async (rig) => {
      rig.ask()
      rig.ask()
      await rig.pass(1)
      rig.read(rig.response(), rig.response(), rig.ack())
      askThenSend(rig)
    })
    declines('one that a handler makes', (rig) => {
      rig.api.handle('typed', () => askThenSend(rig))
      rig.read(rig.message({ topic: TOPIC.typed }))
    })
    declines(
      'one that results from a batch',
      (rig) => {
        rig.read(rig.message(), rig.message())
        askThenSend(rig)
      },
      STAGED,
    )
    declines(
      'one while the backlog is open',
      (rig) => {
        rig.endpoint.backlog.continueLater(() => {})
        askThenSend(rig)
      },
      STAGED,
    )
  })
})

describe('the straight write of a response', () => {
  const { unawaitedFramesMax, unawaitedBytesMax } = DATA_LIMITS
  takes('one with a late ack', (rig) => respond(rig))
  takes('one of a synchronous handler', (rig) => rig.read(rig.request({ topic: TOPIC.sync })), STAGED)
  takes('one from a small outbox, without a late ack', (rig) => respond(rig), {
    options: { outboxMessagesMax: 128 },
  })
  takes('one whose request is acknowledged already', async (rig) => {
    rig.read(rig.request({ topic: TOPIC.hold }))
    await rig.pass(100)
    rig.read(rig.message())
    rig.release()
  })
  takes('one behind a message that awaits its ack', async (rig) => {
    await sent(rig, 1)
    await respond(rig)
  })
  takes('one more than may await no ack', async (rig) => {
    for (let count = 0; count <= unawaitedFramesMax; count += 1) await respond(rig)
  })
  declines('text that may be too long to await no ack', async (rig) => {
    await respond(rig, pattern(unawaitedBytesMax / 2))
    await respond(rig, 'x'.repeat(unawaitedBytesMax / 4))
  })
  declines('one beside a running handler', async (rig) => {
    rig.read(rig.request({ topic: TOPIC.hold }))
    await respond(rig)
  })
  declines(
    'one of a handler that has closed the node',
    async (rig) => {
      await sent(rig, 1)
      rig.api.handle('typed', () => rig.close())
      rig.read(rig.request({ topic: TOPIC.typed }))
    },
    STAGED,
  )
})
