/** `messageBytesMax` bounds every value that a node sends or accepts. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, dispatch, jsonCodec, message, on, withCodec } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const LIMIT = 128 * 1024
/** The length of the request and of the response. */
type Lengths = readonly [number, number]
type Input = { readonly text: string; readonly wanted: number }

const one = message<Input, string>('one')
const server = message<Input, string>('server', { stream: 'server' })
const bidi = message<Input, string>('bidi', { stream: 'bidi' })

async function first(values: AsyncIterable<unknown>): Promise<unknown> {
  for await (const value of values) return value
}

async function* only<T>(value: T) {
  yield value
}

const CALLS: Record<string, (from: Cluster, to: Cluster, input: Input) => Promise<unknown>> = {
  request: (from, to, input) => from.request(to.self, one, input),
  unit: (from, _, input) => from.unit('unit').request(one, input),
  'server stream': (from, to, input) => first(from.stream(to.self, server, input)),
  'bidi stream': (from, to, input) => first(from.stream(to.self, bidi, [input])),
  'undeclared stream': (from, to, input) => first(from.stream(to.self, one, [input])),
  "peer's stream": (from, to, input) => first(from.peer(to.self).stream(server, input)),
  "router's stream": (from, _, input) => first(from.router({ role: 'service' }).stream(server, input)),
  withCodec: (from, to, input) => first(withCodec(from, jsonCodec()).stream(to.self, 'coded', only(input))),
}

async function start(limited: 'caller' | 'service') {
  const roles = ['caller', 'service']
  const test = await testCluster(2, (at) => ({
    roles: [roles[at]!],
    messaging: roles[at] === limited ? { messageBytesMax: LIMIT } : {},
  }))
  onTestFinished(() => test.close())
  const [caller, service] = test.nodes
  const received: number[] = []
  const answer = ({ text, wanted }: Input) => {
    received.push(text.length)
    return 'x'.repeat(wanted)
  }
  async function* answerEach(inputs: AsyncIterable<unknown>) {
    for await (const input of inputs) yield answer(input as Input)
  }
  service.handle(one, answer)
  service.handleStream(server, (input) => [answer(input)])
  service.handleStream(bidi, answerEach)
  service.handleStream(one, answerEach)
  withCodec(service, jsonCodec()).handleStream('coded', answerEach)
  service.singleton('unit', { state: {}, handle: dispatch(on(one, answer)) })
  service.topic(one).subscribe(answer)
  await test.advance(5000)
  return { test, caller, service, received }
}

describe.each(['caller', 'service'] as const)('with the limit at the %s', (limited) => {
  it.each(Object.keys(CALLS))('%s refuses a longer request or response', async (name) => {
    const { test, caller, service, received } = await start(limited)
    const call = ([length, wanted]: Lengths) =>
      test.advanceUntil(CALLS[name]!(caller, service, { text: 'x'.repeat(length), wanted }))
    await expect(call([LIMIT, 1])).rejects.toThrow('messageBytesMax')
    expect(received).toEqual([])
    await expect(call([1, LIMIT])).rejects.toThrow('messageBytesMax')
    expect(await call([LIMIT - 100, LIMIT - 100])).toHaveLength(LIMIT - 100)
  })

  it('no longer publication or session message is handled', async () => {
    const { test, caller, service, received } = await start(limited)
    const session = await test.advanceUntil(caller.session(service.self))
    const input = { text: 'x'.repeat(LIMIT), wanted: 0 }
    for (const send of [() => caller.topic(one).publish(input), () => session.send(one, input)]) {
      if (limited === 'caller')
        expect(send).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_FRAME_TOO_LARGE' }))
      else send()
    }
    await test.advance(5000)
    expect(received).toEqual([])
  })
})
