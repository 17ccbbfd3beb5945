/** Each condition of the straight read, against the general path. */
import { describe } from 'vitest'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { DataFlag, DataKind, KIND_AT, Lane } from '../../../src/wire/data-frame.js'
import { type Rig, TOPIC, testsOf } from './straight-rig.js'

const { takes, declines } = testsOf('read')

/** Leaves one request of the endpoint pending. */
async function asked(rig: Rig): Promise<void> {
  rig.ask()
  await rig.pass(1)
}

describe('the straight read', () => {
  for (const isStaged of [false, true])
    describe(isStaged ? 'on a staged socket' : 'on a plain socket', () => {
      const setup = { isStaged }
      takes('a request', (rig) => rig.read(rig.request()), setup)
      takes(
        'a request for a synchronous handler',
        (rig) => rig.read(rig.request({ topic: TOPIC.sync })),
        setup,
      )
      takes('a request that stays unanswered', (rig) => rig.read(rig.request({ topic: TOPIC.hold })), setup)
      takes(
        'a request with headers and an ack',
        (rig) => rig.read(rig.headers(), rig.request(), rig.ack()),
        setup,
      )
      takes(
        'a request with unreadable headers',
        (rig) => rig.read(rig.headers({ body: '[' }), rig.request()),
        setup,
      )
      takes(
        'a request whose headers came earlier',
        (rig) => {
          rig.read(rig.headers())
          rig.read(rig.request())
        },
        setup,
      )
      for (const flag of ['none', 'lateAcks'] as const)
        takes(
          `a response with an ack (${flag})`,
          async (rig) => {
            await asked(rig)
            rig.read(rig.response(), rig.ack(DataFlag[flag]))
          },
          setup,
        )
    })

  describe('with unexpected bytes', () => {
    declines('less than a header', (rig) => rig.read(rig.request().subarray(0, 10)))
    declines('a part of a frame', (rig) => rig.read(rig.request({ body: 'abc' }).subarray(0, -1)))
    declines('two requests', (rig) => rig.read(rig.request(), rig.request()))
    declines('a frame that is too large', (rig) =>
      rig.read(rig.request({ body: new Uint8Array(DATA_LIMITS.frameBodyBytesMax + 1) })),
    )
    declines('a frame that is too short, and overlaps an ack', (rig) =>
      rig.read(rig.request({ length: 8, correlation: 32, body: '' }), rig.ack().subarray(KIND_AT)),
    )
    declines('a message', (rig) => rig.read(rig.message()))
    declines('a response with flags', async (rig) => {
      await asked(rig)
      rig.read(rig.response({ flags: 1 }))
    })
    declines('a frame of the other lane', (rig) => rig.read(rig.request({ lane: Lane.large })))
    declines('a wrong sequence number', (rig) => rig.read(rig.request({ sequence: 99 })))
    declines('a request without a topic', (rig) => rig.read(rig.request({ topic: 0 })))
    declines('an unknown topic number', (rig) => rig.read(rig.request({ topic: TOPIC.typed + 1 })))

    declines('headers alone', (rig) => rig.read(rig.headers()))
    declines('headers with a wrong sequence number', (rig) =>
      rig.read(rig.headers({ sequence: 99 }), rig.request()),
    )
    declines('headers with an unknown topic number', (rig) =>
      rig.read(rig.headers({ topic: 99 }), rig.request()),
    )
    declines('headers that are too short, and overlap the request', (rig) => {
      // The length of the request doubles as the sequence number of the headers.
      while (rig.lane.incoming.expected < 17) rig.read(rig.message())
      rig.read(rig.headers({ length: 12 }).subarray(0, 16), rig.request())
    })

    declines('the ack of a closing peer', (rig) => rig.read(rig.request(), rig.ack(DataFlag.last)))
    declines('a message that has the size and body of an ack', (rig) =>
      rig.read(rig.request(), rig.message({ body: rig.ack().subarray(20) })),
    )
    declines('an ack with a wrong length', (rig) => rig.read(rig.request(), rig.ack().fill(33, 0, 1)))
    declines('an ack of more than was sent', (rig) => rig.read(rig.request(), rig.ack(DataFlag.none, 20)))
  })

  describe('in an unusual state', () => {
    declines('an ordinary frame on the large lane', (rig) => {
      rig.connect('large')
      rig.resume('large')
      rig.readOn('large', rig.frame(DataKind.topic, { lane: Lane.large, topic: 1, body: 'echo' }))
      rig.readOn('large', rig.request({ sequence: 2 }))
    })
    declines("a request before the peer's resume", (rig) => {
      rig.connect()
      rig.read(rig.request())
    })
    declines('a request on a muted lane', (rig) => {
      rig.lane.isMuted = true
      rig.read(rig.request())
    })
    declines('an ack that opens the send window', async (rig) => {
      rig.lane.outbox.windowBytes = 1
      await asked(rig)
      const ack = rig.ack()
      rig.link.send('echo', 'waits')
      await rig.pass(1)
      rig.read(rig.response(), ack)
    })
    declines('a request that skips the frames which the peer must repeat', (rig) => {
      const { received, frames } = rig.lane.incoming
      rig.lane.acknowledgeUpTo(received, frames)
      rig.read(rig.message())
      rig.connect()
      rig.resume()
      rig.read(rig.request())
    })
    declines('a request that makes an ack due at once', (rig) => {
      const body = new Uint8Array(DATA_LIMITS.ackEveryBytes / 4 - 21)
      for (let count = 0; count < 4; count += 1) rig.read(rig.message({ body }))
      rig.read(rig.request({ topic: TOPIC.hold }))
    })
    declines('a response behind waiting messages', async (rig) => {
      await asked(rig)
      rig.read(...[1, 2, 3].map(() => rig.message({ topic: TOPIC.slow })))
      rig.read(rig.response(), rig.ack())
    })
    declines(
      'an ack for which a request on the large lane waits',
      async (rig) => {
        rig.connect('large')
        rig.resume('large')
        for (let count = 0; count < 8; count += 1) rig.link.send('echo', '')
        await asked(rig)
        const large = { lane: Lane.large, topic: 1 }
        rig.readOn('large', rig.frame(DataKind.topic, { ...large, body: 'hold' }), rig.request(large))
        await rig.pass(1)
        rig.read(rig.response(), rig.ack())
      },
      { options: { outboxMessagesMax: 16 } },
    )
    declines('an ack for which a drain waits', async (rig) => {
      await asked(rig)
      while (rig.link.send('echo', new Uint8Array(60_000)));
      await rig.pass(1)
      rig.track(rig.link.drain())
      rig.read(rig.response(), rig.ack())
    })
    declines('an ack for which the closing node waits, on its lane to itself', async (rig) => {
      rig.endpoint.plane.introduce(rig.peer.hello)
      await asked(rig)
      rig.close()
      rig.read(rig.response(), rig.ack())
    })
  })

  describe('of a request that must wait', () => {
    const readEach = (rig: Rig, count: number, topic: number) => {
      for (let index = 0; index < count; index += 1) rig.read(rig.request({ topic }))
    }
    takes('one after the time of the turn is spent', (rig) => readEach(rig, 2, TOPIC.slow), {}, 2)
    takes('one behind the work of other lanes', (rig) => {
      rig.endpoint.backlog.continueLater(() => rig.note('other work'))
      rig.read(rig.request())
    })
    takes('one after a full batch of async handlers', (rig) => readEach(rig, 9, TOPIC.hold), {}, 9)
    takes(
      'one whose response would find no room',
      async (rig) => {
        for (let count = 0; count < 8; count += 1) rig.link.send('echo', '')
        await rig.pass(1)
        rig.read(rig.request())
      },
      { options: { outboxMessagesMax: 16 } },
    )
  })
})
