/** Each condition under which a routed request, its options and a typed handler take the straight path. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { hasOnlyTimeout } from '../../../src/messaging/call-options.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import { requestChannel } from '../../../src/messaging/requests/request-tracing.js'
import { RoutedRequest } from '../../../src/messaging/routing/routed-request.js'
import { requestForFramework } from '../../../src/messaging/routing/router.js'
import { checkRouterRequest } from '../../../src/messaging/routing/router-options.js'
import { TypeHealth } from '../../../src/messaging/routing/type-health.js'
import { DataKind, FailureCode } from '../../../src/wire/data-frame.js'
import { textOf } from '../endpoint-world.js'
import { Rig, TOPIC, TYPED, testsOf } from './straight-rig.js'
import { withStraightPath } from './straight-support.js'

/** A schema that accepts only the number 2, and changes it. */
const TWO = {
  '~standard': {
    version: 1 as const,
    validate: (value: unknown) => (value === 2 ? { value: 'two' } : { issues: [{ message: 'not 2' }] }),
  },
}
const CHECKED = message('typed', { input: TWO, output: TWO })
const LATER = message('typed', {
  output: {
    '~standard': { version: 1, validate: async (value: unknown) => TWO['~standard'].validate(value) },
  },
})
const TYPES = { bytes: 'typed', JSON: TYPED, 'a schema': CHECKED, 'an async schema': LATER }

async function answered(rig: Rig, outcome: Promise<unknown>, body = '2'): Promise<void> {
  rig.track(outcome)
  await rig.pass(1)
  rig.read(rig.response({ body }), rig.ack())
  await rig.pass(1)
}

/** The peer refuses the first attempt, and answers the second. */
async function retried(rig: Rig, outcome: Promise<unknown>): Promise<void> {
  await rig.pass(1)
  const body = Uint8Array.of(FailureCode.busy, 0)
  rig.read(rig.frame(DataKind.failure, { correlation: rig.asked.shift()!, body }), rig.ack())
  await answered(rig, outcome)
}

const measure = (rig: Rig) => rig.endpoint.topics.meter.start(rig.world.clock)

const intercept = (rig: Rig) =>
  rig.api.use((call, next) => {
    rig.note('intercepted', call)
    return next()
  })

describe('the straight path of a router', () => {
  const { takes, declines } = testsOf('route')

  for (const isMeasured of [false, true])
    for (const [name, type] of Object.entries(TYPES))
      describe(`with ${name}${isMeasured ? ' and metrics' : ''}`, () => {
        const request = (rig: Rig) => {
          if (isMeasured) measure(rig)
          const outcome = rig.router.request(type as string, '1')
          outcome.catch(() => {})
          return outcome
        }
        takes('a call', (rig) => answered(rig, request(rig)))
        takes('a call with an unexpected response', (rig) => answered(rig, request(rig), '3'))
        takes('a call with an unreadable response', (rig) => answered(rig, request(rig), '{'))
        takes('a call that is retried', (rig) => retried(rig, request(rig)))
      })

  it.each([
    ['plain JSON', TYPED, 2],
    ['a schema', CHECKED, 'two'],
  ])('starts no loop of attempts for a success with %s', (_, type, value) =>
    withStraightPath(true, async (passes) => {
      const rig = new Rig({}, passes)
      await rig.warmUp()
      const run = vi.spyOn(RoutedRequest.prototype, 'run')
      try {
        await answered(rig, rig.router.request(type as typeof TYPED, 1))
        expect(rig.log.at(-1)).toEqual([expect.any(Number), 'resolved', value])
        expect(run).not.toHaveBeenCalled()
      } finally {
        run.mockRestore()
      }
    }),
  )
  it.each([CHECKED, LATER])('counts no success for a response that schema %# refuses', (type) =>
    withStraightPath(true, async (passes) => {
      const rig = new Rig({}, passes)
      await rig.warmUp()
      const note = vi.spyOn(TypeHealth.prototype, 'note')
      onTestFinished(() => note.mockRestore())
      await answered(rig, rig.router.request(type as typeof TYPED, 1), '3')
      expect(note.mock.calls.map(([, outcome]) => outcome)).toEqual(['errors'])
    }),
  )
  it("decodes the response to a framework's call", () =>
    withStraightPath(true, async (passes) => {
      const rig = new Rig({}, passes)
      await rig.warmUp()
      await answered(rig, requestForFramework(rig.router, 'echo', '1', {}, { type: 'type', read: textOf }))
      expect(rig.log.at(-1)).toEqual([expect.any(Number), 'resolved', '2'])
    }))
  takes('a key', (rig) => answered(rig, rig.router.request(TYPED, 1, { key: 'key' })))
  takes('a call that times out', (rig) => rig.track(rig.router.request(TYPED, 1, { timeoutMs: 20 })))
  takes('a call that the link refuses', (rig) =>
    rig.track(rig.router.request(TYPED, 1, { signal: AbortSignal.abort() })),
  )
  declines('another codec', (rig) => {
    const output = { name: 'text', encode: () => new Uint8Array(0), decode: textOf }
    return answered(rig, rig.router.request(message('typed', { output }), 1))
  })
  declines('the call of a framework', (rig) =>
    answered(rig, requestForFramework(rig.router, 'echo', '1', {}, { type: 'type', read: textOf })),
  )
  declines('a link that has ended', (rig) => {
    rig.endpoint.plane.end(rig.link.association, 'peerReset')
    rig.track(rig.router.request('echo', '1'))
  })
  declines('a node that refuses to give the link', (rig) => {
    rig.linkError = new SkeinError('ERR_SKEIN_CLOSED', 'closed')
    rig.track(rig.router.request('echo', '1'))
  })
  declines('an intercepted call', (rig) => {
    intercept(rig)
    return answered(rig, rig.router.request(TYPED, 1))
  })
  declines('a traced call', async (rig) => {
    const subscriber = { start: () => rig.note('traced') }
    requestChannel.subscribe(subscriber as never)
    try {
      await answered(rig, rig.router.request(TYPED, 1))
    } finally {
      requestChannel.unsubscribe(subscriber as never)
    }
  })
})

describe('the straight path of a typed handler', () => {
  const { takes, declines } = testsOf('value')
  const ask = (rig: Rig, body = '2') => rig.read(rig.request({ topic: TOPIC.typed, body }))
  const HANDLERS: Record<string, (value: unknown) => unknown> = {
    'a result': (value) => [value],
    'a later result': async (value) => [value],
    'no result': () => undefined,
    null: () => null,
    'a result that JSON cannot represent': () => 1n,
    'a later result that JSON cannot represent': async () => 1n,
    'an exception': () => JSON.parse(''),
    'a rejection': async () => JSON.parse(''),
  }

  for (const [name, handler] of Object.entries(HANDLERS))
    takes(name, (rig) => {
      measure(rig)
      rig.api.handle(TYPED, handler)
      ask(rig)
    })
  for (const body of ['2', '3', ''])
    takes(`the input '${body}' for a schema`, (rig) => {
      rig.api.handle(CHECKED, (value) => value)
      ask(rig, body)
    })
  takes('one of a reserved topic, which is not measured', (rig) => {
    measure(rig)
    rig.api.handle(message('skein:own'), () => 1)
    rig.read(rig.frame(DataKind.topic, { topic: TOPIC.typed, body: 'skein:own' }))
    ask(rig)
  })
  declines('unreadable JSON', (rig) => {
    rig.api.handle(TYPED, () => 1)
    ask(rig, '{')
  })
  declines('an intercepted handler', (rig) => {
    rig.api.handle(TYPED, () => 1)
    intercept(rig)
    ask(rig)
  })
  declines('a handler with a queue', (rig) => {
    rig.api.handle(TYPED, () => new Promise(() => rig.note('started')), { concurrency: 1 })
    ask(rig)
    ask(rig)
  })
  declines('a handler that was replaced by one for bytes', (rig) => {
    const remove = rig.api.handle(TYPED, () => 1)
    rig.read(rig.frame(DataKind.topic, { topic: TOPIC.typed, body: 'typed' }))
    remove()
    rig.api.handle('typed', () => 'bytes')
    ask(rig)
  })
})

describe('hasOnlyTimeout', () => {
  /** Like the getter of a class, which `for…in` does not see. */
  const hidden = (name: string, value: unknown) => Object.defineProperty({}, name, { value })

  it.each([{}, { timeoutMs: undefined }, { timeoutMs: 1 }, { timeoutMs: 2 ** 31 - 1 }])(
    'accepts %o',
    (options) => {
      expect(hasOnlyTimeout(options)).toBe(true)
      expect(() => checkRouterRequest(options, 'topic')).not.toThrow()
    },
  )

  it.each([
    ['a function', () => {}],
    ['a date', new Date(0)],
    ['a misspelled name', { timeoutMS: 1 }],
    ['a hidden lane', hidden('lane', 'wide')],
    ['a hidden signal', hidden('signal', 1)],
    ['a hidden attemptTimeoutMs', hidden('attemptTimeoutMs', 0)],
    ['a bigint', { timeoutMs: 5n }],
    ['a negative timeout', { timeoutMs: -1 }],
  ])('leaves %s to the check, which refuses it', (_, options) => {
    expect(hasOnlyTimeout(options as never)).toBe(false)
    expect(() => checkRouterRequest(options as never, 'topic')).toThrow(SkeinError)
  })

  it.each([0, 1.5, 2 ** 31, Number.POSITIVE_INFINITY])('leaves the timeout %d to the check', (timeoutMs) => {
    expect(hasOnlyTimeout({ timeoutMs })).toBe(false)
  })

  it('leaves null to the check', () => expect(hasOnlyTimeout(null as never)).toBe(false))
})
