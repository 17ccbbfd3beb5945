import { expect, onTestFinished, test, vi } from 'vitest'
import { logEntries } from '../../../../src/operate/management/dashboard/view/log-entries.js'
import { aMember } from '../../../support/members.js'

test('the event list shows the first redial and summarises the rest, also after a node restart', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const lines: string[] = []
  const note = logEntries(({ type, text }) => lines.push(type === 'summary' ? text : type))
  const address = { host: '127.0.0.1', port: 1 }
  for (let run = 0; run < 2; run++) {
    for (let attempts = 1; attempts <= 50; attempts++)
      note({ type: 'gated', address, reason: 'refused', attempts, retryInMs: 50 }, 0)
    vi.advanceTimersByTime(30_000)
    expect(lines.splice(0).slice(run)).toEqual(['gated', expect.stringContaining('49 more')])
    note({ type: 'closed', reason: 'left', detail: '' }, 0)
  }
})

test('the event list summarises the refusals of entities, and shows a bug among them', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const lines: string[] = []
  const note = logEntries(({ text }) => lines.push(text))
  for (let id = 0; id < 50; id++) {
    const error = id === 30 ? 'TypeError: a bug' : `Error: bid ${id} is too low`
    note({ type: 'handlerFailed', topic: `skein:unit/lots#1/${id}`, from: aMember(1), error }, 0)
  }
  vi.advanceTimersByTime(10_000)
  expect(lines).toEqual(['bid 0', 'a bug', '48 more'].map((text) => expect.stringContaining(text)))
})
