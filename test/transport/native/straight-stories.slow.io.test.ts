/**
 * Drawn overlapping calls have the same results with the straight path on and off, on the addon's real sockets. The
 * faults strike in a handler or continuation, and so mostly in the middle of a split read.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createRandom, pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import { createTransport } from '../../../src/node/create-transport.js'
import { Lane } from '../../../src/transport/data/lane.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { summary, withStraightPath } from '../../messaging/straight/straight-support.js'
import { TEST_SEED } from '../../support/seed.js'
import { Authority } from '../tls-certificates.js'

const TLS = new Authority('stories').issue({ hosts: ['127.0.0.1'] })
const STEPS = 60
const USUAL = ['sync', 'async', 'late']
const FAULTS = ['throws', 'rejects', 'pauses', 'detaches', 'destroys']
const PATIENT = { timeoutMs: 120_000 }

type Transport = Awaited<ReturnType<typeof createTransport>>

class Story {
  /** The lane of the latest read. */
  lane!: Lane<unknown>
  /** The numbers of the calls, as the handler has seen them, and the outcome of each. */
  readonly handled: number[] = []
  readonly outcomes: Promise<unknown>[] = []
  private closed: Promise<void> | undefined

  constructor(
    private readonly random: Random,
    private readonly caller: Transport,
    private readonly callee: Transport,
  ) {
    callee.handle('work', (bytes, { headers }) => {
      const text = `${Buffer.from(bytes)}`
      const [number, behaviour] = text.split(' ')
      this.handled.push(Number(number))
      return this.behave(behaviour!, `${headers['name']} ${text}`, bytes)
    })
  }

  async run(): Promise<void> {
    const { random } = this
    await this.call('sync', 0)
    for (let step = 0; step < STEPS; step += 1) {
      if (step === STEPS / 2) await this.fillSocket()
      const calls = Array.from({ length: pick(random, [1, 2, 2, 3, 3, 4, 6, 20]) }, () => {
        const size = random() < 0.9 ? randomInteger(random, 0, 40) : pick(random, [1000, 2000, 4000, 9000])
        const afterwards = random() < 0.05 ? pick(random, ['pauses', 'destroys']) : 'sync'
        const call = this.call(pick(random, random() < 0.85 ? USUAL : FAULTS), size)
        return call.then(() => this.behave(afterwards, ''))
      })
      await Promise.all(calls)
    }
    await this.closeInSplit()
  }

  private call(behaviour: string, size: number): Promise<unknown> {
    const text = `${this.outcomes.length} ${behaviour} `.padEnd(size, 'x')
    const options = this.random() < 0.3 ? { ...PATIENT, headers: { name: text.slice(0, 4) } } : PATIENT
    const outcome = this.caller
      .request(this.callee.address, 'work', Buffer.from(text), options)
      .then(summary, ({ code, maybeHandled }) => ({ code, maybeHandled }))
    this.outcomes.push(outcome)
    return outcome
  }

  private behave(behaviour: string, response: string, bytes?: Uint8Array): string | Promise<string> {
    const { lane } = this
    if (behaviour === 'async') return Promise.resolve(response)
    if (behaviour === 'late') return nextTurn(response)
    if (behaviour === 'throws') throw new RangeError('thrown')
    if (behaviour === 'rejects') return Promise.reject(new RangeError('rejected'))
    if (behaviour === 'detaches') detach(bytes!)
    if (behaviour === 'destroys') lane.onEnd('reset')
    if (behaviour === 'closes') this.closed = this.callee.close()
    if (behaviour === 'pauses') {
      lane.socket?.setReading(false)
      setImmediate(() => lane.socket?.setReading(true))
    }
    return response
  }

  /** The event loop does not turn, so the callee reads nothing. */
  private async fillSocket(): Promise<void> {
    await this.call('sync', 0)
    for (let task = 0; task < 160; task += 1) {
      for (let count = 0; count < 4; count += 1) void this.call('sync', 7000)
      await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)))
    }
    await Promise.all(this.outcomes)
  }

  private async closeInSplit(): Promise<void> {
    await this.call('sync', 0)
    const calls = ['sync', 'closes', 'sync'].map((behaviour) => this.call(behaviour, 0))
    await Promise.all(calls)
    await this.closed
  }
}

/** A byte stream detaches the buffer of a chunk, or throws where Node.js protects it. */
function detach(bytes: Uint8Array): void {
  try {
    new ReadableStream({ type: 'bytes', start: (stream) => stream.enqueue(bytes as Uint8Array<ArrayBuffer>) })
  } catch {}
}

function runStory(seed: number, carrier: string, isOn: boolean) {
  return withStraightPath(isOn, async (passes) => {
    const tls = carrier === 'tls' ? TLS : undefined
    const options = {
      listen: '127.0.0.1:0',
      transport: 'native',
      unixSockets: carrier === 'unix',
      tls,
    } as const
    const [caller, callee] = await Promise.all([createTransport(options), createTransport(options)])
    onTestFinished(async () => void (await Promise.all([caller.close(), callee.close()])))
    const story = new Story(createRandom(seed), caller, callee)
    const rejected: unknown[] = []
    for (const node of [caller, callee]) node.on('laneRejected', (event) => rejected.push(event))
    callee.on('handlerFailed', () => {})
    const { onRead } = Lane.prototype
    const reads = vi.spyOn(Lane.prototype, 'onRead').mockImplementation(function (
      this: Lane<unknown>,
      ...given
    ) {
      story.lane = this
      return onRead.apply(this, given)
    })
    const writables = vi.spyOn(Lane.prototype, 'onWritable')
    try {
      await story.run()
      // A machine can have TCP buffers above the lane's send window.
      if (carrier === 'unix') expect(writables, 'a full socket').toHaveBeenCalled()
    } finally {
      for (const spy of [reads, writables]) spy.mockRestore()
    }
    expect(rejected).toEqual([])
    return { handled: story.handled, outcomes: await Promise.all(story.outcomes), passes }
  })
}

describe.skipIf(NATIVE_MISSING).each(['tcp', 'unix', 'tls'])('drawn overlapping calls over %s', (carrier) => {
  it.each([1, 2].map((index) => 100 * (TEST_SEED - 1) + index))(
    'have the same results on both paths, with seed %i',
    async (seed) => {
      const general = await runStory(seed, carrier, false)
      const straight = await runStory(seed, carrier, true)
      expect(straight.outcomes).toEqual(general.outcomes)
      // Each call but the one after the close runs once, in order.
      for (const { handled } of [general, straight])
        expect(handled).toEqual([...general.outcomes.keys()].slice(0, -1))
      expect(Math.min(straight.passes.read, straight.passes.write)).toBeGreaterThan(2 * STEPS)
    },
  )
})
