/** `freezeToleranceMs` on both engines, in virtual time. */
import { describe, expect, it } from 'vitest'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../../src/transport/defaults.js'
import { ENGINES } from '../sim/engines.js'
import { counter, eventsOf, startNode } from './contract/harness.js'
import { memoryHarness } from './contract/memory-harness.js'

const TOLERANCE_MS = 20_000
/** Slightly more than the timeout of a link that is a minute old. */
const TIMEOUT_MS = 3400

describe.each(ENGINES)('a freeze tolerance on the %s engine', (engine) => {
  /** Only the observer has the option. */
  async function watching(freezeToleranceMs = TOLERANCE_MS, latencyMs = 1) {
    const harness = memoryHarness(1, [engine])
    const { network, clock } = harness
    const heartbeat = { ...HEARTBEAT_DEFAULTS, freezeToleranceMs }
    const observer = await startNode(harness, [], { heartbeat, dial: DIAL_DEFAULTS })
    const { uid, address } = await startNode(harness, [])
    network.setLatency('any', 'any', { minMs: latencyMs, maxMs: latencyMs })
    observer.transport.watch(uid, address)
    clock.runFor(60_100)
    /** Lets time pass, and returns the observer's reports in that time. */
    const reportsIn = (ms: number) => {
      const from = observer.events.length
      clock.runFor(ms)
      return observer.events.slice(from).flatMap((event): string[] => {
        if (event.type === 'stalled') return [event.stalled ? 'stalled' : 'recovered']
        return event.type === 'suspicion' ? [event.suspected ? event.cause : 'trusted'] : []
      })
    }
    return { harness, network, observer, address, reportsIn }
  }

  it.each([1, 150])(
    'reports freezes as stalls, and does not learn them, at a latency of %i ms',
    async (ms) => {
      const { network, observer, address, reportsIn } = await watching(TOLERANCE_MS, ms)
      expect(counter(observer, 'dials')).toBe(1)
      for (const forMs of [5000, 9000, 18_000]) {
        network.pause(address)
        expect(reportsIn(TIMEOUT_MS + ms)).toEqual(['stalled'])
        expect(reportsIn(forMs - TIMEOUT_MS)).toEqual([])
        network.resume(address)
        expect(reportsIn(5000)).toEqual(['recovered'])
      }
      const { mistakes, shadows, suspectAfterMs } = observer.transport.peers()[0]!.detection
      expect([mistakes, shadows.find(({ factor }) => factor === 1)!.mistakes]).toEqual([0, 0])
      expect(suspectAfterMs).toBeLessThan(TIMEOUT_MS)
    },
  )

  it('ends after that much silence', async () => {
    const { network, observer, address, reportsIn } = await watching()
    network.pause(address)
    expect(reportsIn(2 * TOLERANCE_MS)).toEqual(['stalled', 'silence'])
    expect(eventsOf(observer, 'suspicion')[0]!.silentMs).toBeCloseTo(TOLERANCE_MS, -1)
    network.resume(address)
    expect(reportsIn(2000).sort()).toEqual(['recovered', 'trusted'])
  })

  it.each([0, 1000])('of %i ms, below the timeout, changes nothing', async (toleranceMs) => {
    const { network, address, reportsIn } = await watching(toleranceMs)
    network.pause(address)
    expect([reportsIn(2900), reportsIn(500)]).toEqual([[], ['silence']])
  })

  it('does not delay the detection of a power loss', async () => {
    const silentMs = async (toleranceMs: number) => {
      const { network, observer, address, reportsIn } = await watching(toleranceMs)
      network.cut(address, 'any')
      expect(reportsIn(TIMEOUT_MS)).toEqual(['silence'])
      return eventsOf(observer, 'suspicion')[0]!.silentMs
    }
    expect(await silentMs(TOLERANCE_MS)).toBeCloseTo(await silentMs(0), -1)
  })

  it.each([4000, 5500, 8200, 11_000])(
    'detects a power loss %i ms into a freeze within a timeout',
    async (ms) => {
      const { network, address, reportsIn } = await watching()
      network.pause(address)
      expect(reportsIn(ms)).toEqual(['stalled'])
      network.cut(address, 'any')
      expect(reportsIn(TIMEOUT_MS)).toEqual(['silence'])
    },
  )

  it.each([
    ['nothing', 'gone', 1200],
    ['a new node', 'gone', 1200],
    ['a mute listener', 'silence', TIMEOUT_MS],
  ])('ends when the frozen peer is killed, and %s takes its address', async (successor, cause, withinMs) => {
    const { harness, network, address, reportsIn } = await watching()
    network.pause(address)
    reportsIn(4000)
    network.crash(address)
    if (successor === 'a new node') await startNode(harness, [], { listen: address })
    if (successor === 'a mute listener') network.addHost(address, () => {}).pause()
    expect(reportsIn(withinMs)).toEqual([cause])
  })

  it('does not apply while the accept backlog is full', async () => {
    const { harness, network, address, reportsIn } = await watching()
    network.pause(address)
    for (let dial = 0; dial < 4096; dial++) harness.dialRaw(address)
    expect(reportsIn(TIMEOUT_MS)).toEqual(['silence'])
  })

  it('keeps the start of a stall that became a freeze', async () => {
    const { network, address, reportsIn } = await watching()
    network.blockLoop(address)
    expect(reportsIn(8000)).toEqual(['stalled'])
    network.pause(address)
    expect(reportsIn(8000)).toEqual([])
  })

  it('holds if the observer pauses during a check', async () => {
    const { network, observer, address, reportsIn } = await watching()
    network.pause(address)
    reportsIn(2900)
    expect(counter(observer, 'dials')).toBe(2)
    network.pause(observer.address)
    reportsIn(3000)
    network.resume(observer.address)
    expect(reportsIn(8000)).toEqual(['stalled'])
  })
})
