/** Diagnostics that span the incarnations of a node. */
import { expect, it, vi } from 'vitest'
import { CounterSums } from '../../src/cluster/diagnostics/counter-sums.js'
import { HeartbeatRecorder } from '../../src/cluster/diagnostics/heartbeat-recorder.js'

it('heartbeats are recorded on the current transport while a listener exists', () => {
  const calls: string[] = []
  const transport = (name: string) => ({ recordBeats: (on: boolean) => void calls.push(`${name} ${on}`) })
  const record = new HeartbeatRecorder(transport('a'))
  const beat = { type: 'beat', uid: '2', session: 1, sequence: 1, sentMs: 0, arrivedMs: 1 } as const
  for (const _ of [1, 2]) {
    const listener = vi.fn()
    record.moveTo(transport('a'))
    const [first, second] = [record.listen(listener), record.listen(listener)]
    record.note(beat)
    first()
    record.moveTo(transport('b'))
    record.note({ type: 'paused', gapMs: 1 })
    record.note({ type: 'probed', uid: '2', outcome: 'gone' })
    second()
    second()
    record.note(beat)
    expect(listener.mock.calls.map(([{ type }]) => type)).toEqual(['beat', 'beat', 'paused'])
    expect(calls.splice(0)).toEqual(['a true', 'b true', 'b false'])
  }
})

it('keeps the counters of earlier incarnations', () => {
  const sums = new CounterSums()
  sums.add({ lost: 2 })
  expect(sums.with({})).toEqual({ lost: 2 })
})
