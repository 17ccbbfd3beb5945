/** Singletons that are a loop: as the factory itself, and as `run`. */
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import { type Cluster, keepMajority, text } from '../../../src/node/index.js'
import { fenceIn } from '../../../src/services/units/delivery/locate.js'
import { UnitMessages } from '../../../src/services/units/delivery/unit-proxy.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { type Singleton, singleton } from '../../../src/services/units/singleton.js'
import type { UnitContext } from '../../../src/services/units/unit.js'
import { waitFor } from '../../support/wait.js'
import { realNodes } from './real-nodes.js'
import { gate, outcome, settled } from './scripted-node.js'
import { working } from './scripted-service.js'

const start = realNodes('singleton', () => keepMajority({ stableAfterMs: 1000 }))

type Loop = (context: UnitContext) => Promise<void>

describe.each([
  ['the factory', (run: Loop) => run],
  ['run', (run: Loop) => ({ run })],
])('a loop as %s', (_form, define) => {
  test('runs with a higher fencing token on each owner', async () => {
    const a = await start('a')
    const b = await start('b', a)
    const c = await start('c', a)
    const fences: number[] = []
    const offer = (node: Cluster) =>
      node.singleton(
        'poller',
        define(async ({ signal, fence }) => {
          fences.push(fence)
          await once(signal, 'abort')
        }),
      )
    const offers = [a, b, c].map(offer)
    for (const [at, node] of [a, b, c].entries()) {
      await waitFor(() => offers[at]!.isRunning && fenceIn(c.directory.get('unit/poller')) >= fences.at(-1)!)
      expect(offers.filter(({ isRunning }) => isRunning)).toHaveLength(1)
      await node.leave()
    }
    expect(new Set(fences).size).toBe(fences.length)
    expect(fences).toEqual([...fences].sort((one, other) => one - other))
  })

  test('has its token recorded while it runs, and is awaited when it stops', async () => {
    const { work, node, fences, stops } = working()
    const end = gate()
    const job = singleton(
      work,
      'job',
      define(() => end.passed),
    )
    await settled()
    expect([job.isRunning, fences()]).toEqual([true, [node.directory.lastRank]])
    const closed = job.close()
    expect([await outcome(closed), job.isRunning]).toEqual(['pending', false])
    end.open()
    expect([await outcome(closed), stops()]).toEqual([undefined, ['withdrawn']])
  })

  test('restarts with a higher token if it throws, but not if it returns', async () => {
    const { work, node, fences, failures } = working()
    const ends = [gate(), gate()]
    const signals: AbortSignal[] = []
    const job = singleton(
      work,
      'job',
      define(({ signal }) => ends[signals.push(signal) - 1]!.passed),
    )
    await settled()
    ends[0]!.fail(new Error('no database'))
    await settled()
    expect(failures()).toMatchObject([{ unit: 'job', error: { message: 'no database' } }])
    expect([job.isRunning, signals[0]!.aborted]).toEqual([false, true])
    await node.pass(UNIT_LIMITS.retryMs)
    ends[1]!.open()
    await node.pass(UNIT_LIMITS.retryMaxMs)
    expect([job.isRunning, fences()]).toEqual([true, [fences()[0], fences()[0]! + 1]])
  })

  test('does not count as failed if it throws the abort reason', async () => {
    const { work, node, failures } = working()
    const loop: Loop = ({ signal }) => once(signal, 'abort').then(() => signal.throwIfAborted())
    const job = singleton(work, 'job', define(loop))
    await settled()
    await job.close()
    expect([failures(), node.warnings]).toEqual([[], []])
  })
})

describe('a slow factory', () => {
  async function slow() {
    const made = working()
    const factory = gate<Singleton>()
    const job = singleton(made.work, 'job', () => factory.passed)
    await settled()
    const unit = new UnitMessages(made.node.runtime, made.node.directory).unit('job')
    const sent = () => made.node.calls.filter(({ topic }) => topic === 'skein:unit')
    return { ...made, factory, job, unit, sent }
  }

  test('leaves messages buffered at their senders, then receives them in order', async () => {
    const { node, factory, unit, sent, ask, fences } = await slow()
    const early = unit.request('0', { timeoutMs: 50 })
    for (const word of '12') unit.send(word)
    node.clock.runFor(50)
    expect(await outcome(early)).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
    // A request that reaches the owner anyway is declined.
    await expect(ask('job')).rejects.toThrow('its factory has not returned')
    expect(sent()).toEqual([])
    factory.open({ handle: () => 'here' })
    await settled()
    expect(sent().map(({ bytes }) => text(bytes).at(-1))).toEqual(['1', '2'])
    expect([await ask('job'), fences().length]).toEqual(['here', 1])
  })

  test('tells senders why it has failed', async () => {
    const { factory, unit, sent, ask } = await slow()
    unit.send('1')
    factory.fail(new Error('no database'))
    await settled()
    expect(sent()).toHaveLength(1)
    await expect(ask('job')).rejects.toThrow('it could not be started: no database')
  })

  test('has its result stopped if the stop came first', async () => {
    const { factory, job } = await slow()
    const unit = {
      stops: 0,
      stop() {
        this.stops += 1
      },
    }
    const closed = job.close()
    factory.open(unit)
    await closed
    expect(unit.stops).toBe(1)
  })

  test('fails if the work that it returns fails', async () => {
    const { factory, failures } = await slow()
    factory.open({ work: Promise.reject(new Error('later')) })
    await settled()
    expect(failures()).toMatchObject([{ error: { message: 'later' } }])
  })
})

test('a factory that rejects at once has never run', async () => {
  const { work, fences, failures } = working()
  singleton(work, 'job', () => Promise.reject(new Error('at once')))
  await settled()
  expect([fences(), failures().length]).toEqual([[], 1])
})

describe('a definition', () => {
  test('handles requests while its loop runs, and is stopped after the loop', async () => {
    const { work, ask } = working()
    class Poller {
      readonly steps: string[] = []
      async run({ signal }: UnitContext) {
        await once(signal, 'abort')
        this.steps.push('returned')
      }
      handle(bytes: Uint8Array, { name }: UnitContext) {
        return `${name} ${text(bytes)} ${this.steps.length}`
      }
      stop() {
        this.steps.push('stopped')
      }
    }
    const poller = new Poller()
    const job = singleton(work, 'job', poller)
    await settled()
    expect(await ask('job', Buffer.from('has'))).toBe('job has 0')
    await job.close()
    expect(poller.steps).toEqual(['returned', 'stopped'])
  })

  test.each([null, {}, { run: 1 }, { run() {}, stop: 1 }, { run() {}, stopp() {} }])(
    'is refused: %j',
    (given) => expect(() => singleton(working().work, 'job', given as never)).toThrow(InvalidOptionError),
  )
})
