import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import type { BeatEvent } from '../../../src/cluster/diagnostics/heartbeat-recorder.js'
import { type BeatBatch, TraceRecorder } from '../../../src/lab/accuracy/trace/encode-trace.js'
import { readTraceFile, TraceWriter } from '../../../src/lab/accuracy/trace/trace-file.js'
import { folderForTest } from '../../support/folders.js'

const HEADER = { title: 'test', recordedBy: 'skein', recordedAt: '2026-01-01T00:00:00Z' }

let folder: string

beforeEach(() => {
  folder = folderForTest()
})

function beat(uid: string, session: number, sequence: number, arrivedMs: number): BeatEvent {
  return { type: 'beat', uid, session, sequence, sentMs: arrivedMs - 1, arrivedMs }
}

async function recorded(...batches: Partial<BeatBatch>[]) {
  const path = join(folder, 'beats.trace')
  const writer = await TraceWriter.create(path, HEADER)
  const recorder = new TraceRecorder(writer)
  for (const batch of batches)
    recorder.note({
      observer: 'me',
      intervalMs: 1000,
      subjects: { u1: 'one', u2: 'two' },
      events: [],
      ...batch,
    })
  await writer.close()
  const { links } = await readTraceFile(path)
  return { recorder, links }
}

test('starts a new link for each connection', async () => {
  const events = [beat('u1', 1, 7, 10), beat('u2', 1, 1, 20), beat('u1', 1, 8, 1010), beat('u1', 2, 1, 5000)]
  const { recorder, links } = await recorded({ events })
  expect(
    links.map(({ subject, firstSequence, arrivedMs }) => [subject, firstSequence, ...arrivedMs]),
  ).toEqual([
    ['one', 7, 10, 1010],
    ['two', 1, 20],
    ['one', 1, 5000],
  ])
  expect([recorder.beats, recorder.subjects]).toEqual([4, 2])
})

test('starts a new link when the interval changes', async () => {
  const { links } = await recorded(
    { events: [beat('u1', 1, 1, 10)] },
    { events: [beat('u1', 1, 2, 1010)], intervalMs: 200 },
  )
  expect(links.map(({ intervalMs }) => intervalMs)).toEqual([1000, 200])
})

test('a pause of the observer ends with the next heartbeat that it reads', async () => {
  const events: BeatEvent[] = [beat('u1', 1, 1, 10), { type: 'paused', gapMs: 700 }, beat('u1', 1, 2, 1200)]
  const { links } = await recorded({ events })
  expect(links[0]?.pausesMs).toEqual(Float64Array.of(500, 1200))
})

test('names a removed member by its uid', async () => {
  const { links } = await recorded({ events: [beat('u9', 1, 1, 10)] })
  expect(links[0]?.subject).toBe('u9')
})
