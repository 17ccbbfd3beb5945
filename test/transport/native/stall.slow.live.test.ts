import { type ChildProcess, spawn } from 'node:child_process'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { counter, eventsOf, freshUid, startNode } from '../contract/harness.js'
import { type Bench, BINARY, fixture, jsonLines, makeBench } from './support.js'

describe.skipIf(NATIVE_MISSING)('an unresponsive process', () => {
  let bench: Bench
  let child: ChildProcess | undefined

  beforeEach(() => {
    bench = makeBench()
  })
  afterEach(async () => {
    child?.kill('SIGKILL')
    child = undefined
    await bench.dispose()
  })

  function spawnSubject(...args: string[]): Record<string, unknown>[] {
    child = spawn(process.execPath, [fixture('subject.mjs'), BINARY, ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    return jsonLines(child)
  }

  /** Starts a local observer and a watched peer in a child process. */
  async function observe(watchBack: boolean) {
    const heartbeat = { intervalMs: 50, acceptablePauseMs: 2000, stalledAfterMs: 300 }
    const observer = await startNode(bench.harness, bench.open, { cluster: 'raw', heartbeat })
    const uid = freshUid()
    const lines = spawnSubject(uid, ...(watchBack ? [observer.uid, String(observer.address.port)] : []))
    await waitFor(() => lines.length > 0, { what: 'the subject to start' })
    const port = Number(lines[0]!['port'])
    observer.transport.watch(uid, { host: '127.0.0.1', port })
    await waitFor(() => counter(observer, 'beatsIn') > 3, { what: 'beats' })
    return { observer, uid, lines }
  }

  it('is stalled but not suspected while its event loop is blocked', async () => {
    const { observer, uid } = await observe(false)
    const before = counter(observer, 'beatsIn')
    child!.stdin!.write('2500\n')
    await waitFor(() => eventsOf(observer, 'stalled').length === 1, { what: 'stalled' })
    expect(eventsOf(observer, 'stalled')[0]).toMatchObject({ uid, stalled: true })
    expect(observer.transport.peers()[0]!.loopAgeMs).toBeGreaterThanOrEqual(300)
    await waitFor(() => eventsOf(observer, 'stalled').length === 2, { what: 'the end of the stall' })
    expect(eventsOf(observer, 'stalled')[1]).toMatchObject({ uid, stalled: false })
    expect(eventsOf(observer, 'suspicion')).toEqual([])
    expect(eventsOf(observer, 'linkDown')).toEqual([])
    expect(counter(observer, 'beatsIn')).toBeGreaterThan(before + 10)
  })

  it('reports its pause after SIGCONT, and suspects no peer', async () => {
    const { observer, uid, lines } = await observe(true)
    const seen = (type: string) => lines.filter((line) => line['type'] === type)
    await waitFor(() => seen('linkUp').length > 0, { what: 'its own link' })
    child!.kill('SIGSTOP')
    await waitFor(() => eventsOf(observer, 'suspicion').length === 1, {
      what: 'the observer to suspect it',
      timeoutMs: 20_000,
    })
    expect(eventsOf(observer, 'suspicion')[0]).toMatchObject({ uid, suspected: true, cause: 'silence' })
    child!.kill('SIGCONT')
    await waitFor(() => eventsOf(observer, 'suspicion').length === 2, {
      what: 'the observer to trust it again',
    })
    expect(eventsOf(observer, 'suspicion')[1]).toMatchObject({ uid, suspected: false })
    await waitFor(() => seen('paused').length > 0, { what: 'it to notice its own pause' })
    // Allow enough time for a false suspicion.
    const before = counter(observer, 'beatsIn')
    await waitFor(() => counter(observer, 'beatsIn') > before + 10, { what: 'it to go on beating' })
    expect(seen('suspicion')).toEqual([])
    // A process pause is not an event loop stall.
    expect(eventsOf(observer, 'stalled').filter((event) => event.stalled)).toEqual([])
  })

  it('that is killed is reported as gone well before the heartbeat timeout', async () => {
    const { observer, uid } = await observe(false)
    child!.kill('SIGKILL')
    await waitFor(() => eventsOf(observer, 'suspicion').length === 1, { what: 'the verdict' })
    expect(eventsOf(observer, 'suspicion')[0]).toMatchObject({ uid, suspected: true, cause: 'gone' })
    expect(eventsOf(observer, 'suspicion')[0]!.silentMs).toBeLessThan(2000)
  })
})
