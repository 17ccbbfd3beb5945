import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import fc from 'fast-check'
import { beforeEach, describe, expect, test } from 'vitest'
import { isSkeinError } from '../../../src/base/errors.js'
import { TraceDecoder } from '../../../src/lab/accuracy/trace/decode-trace.js'
import { TraceEncoder } from '../../../src/lab/accuracy/trace/encode-trace.js'
import { TRACE_LIMITS } from '../../../src/lab/accuracy/trace/limits.js'
import type { Trace } from '../../../src/lab/accuracy/trace/trace.js'
import { readTraceFile, TraceWriter } from '../../../src/lab/accuracy/trace/trace-file.js'
import { folderForTest } from '../../support/folders.js'

const HEADER = { title: 'test', recordedBy: 'skein', recordedAt: '2026-01-01T00:00:00Z' }
const LINK = { observer: 'a', subject: 'b', intervalMs: 100, oneClock: true }
const LOST = Number.POSITIVE_INFINITY

let folder: string
let path: string

beforeEach(() => {
  folder = folderForTest()
  path = join(folder, 'test.trace.gz')
})

function decode(text: string, allowTruncated = false): Trace {
  const decoder = new TraceDecoder()
  decoder.push(Buffer.from(text))
  return decoder.finish(allowTruncated)
}

async function writeTwoLinks(): Promise<void> {
  const writer = await TraceWriter.create(path, HEADER)
  const first = writer.addLink(LINK)
  writer.beat(first, 7, 1_000_000, 1_000_250)
  const second = writer.addLink({ ...LINK, subject: 'c' })
  writer.beat(second, 1, 5_000_000_000, 40)
  writer.beat(first, 8, 1_100_000)
  await writer.flush()
  writer.pause('a', 1_150_000, 1_190_000)
  writer.beat(first, 10, 1_300_000, 1_300_100)
  await writer.close()
}

describe('a trace file', () => {
  test('round-trips links, heartbeats, losses and pauses', async () => {
    await writeTwoLinks()
    const { title, links } = await readTraceFile(path)
    expect(title).toBe('test')
    expect(links.map(({ subject }) => subject)).toEqual(['b', 'c'])
    expect(links[0]).toEqual({
      ...LINK,
      firstSequence: 7,
      sentMs: Float64Array.of(1000, 1100, 1200, 1300),
      arrivedMs: Float64Array.of(1000.25, LOST, LOST, 1300.1),
      pausesMs: Float64Array.of(1150, 1190),
    })
    expect(links[1]?.arrivedMs).toEqual(Float64Array.of(0.04))
  })

  test('reports truncation, and is readable with allowTruncated', async () => {
    await writeTwoLinks()
    const whole = await readFile(path)
    await writeFile(path, whole.subarray(0, whole.length - 5))
    await expect(readTraceFile(path)).rejects.toThrow(/truncated after \d heartbeats/)
    expect((await readTraceFile(path, { allowTruncated: true })).links[0]?.sentMs.length).toBeGreaterThan(1)
  })

  test('counts as truncated without its end marker', async () => {
    await writeTwoLinks()
    const lines = gunzipSync(await readFile(path))
      .toString()
      .split('\n')
    await writeFile(path, gzipSync(lines.slice(0, 4).join('\n')))
    await expect(readTraceFile(path)).rejects.toMatchObject({ code: 'ERR_SKEIN_TRACE' })
    expect((await readTraceFile(path, { allowTruncated: true })).links[0]?.sentMs).toEqual(
      Float64Array.of(1000),
    )
  })

  test('with a damaged byte is refused', async () => {
    await writeTwoLinks()
    const bytes = await readFile(path)
    bytes[30] = bytes[30]! ^ 0xff
    await writeFile(path, bytes)
    await expect(readTraceFile(path)).rejects.toMatchObject({ code: 'ERR_SKEIN_TRACE' })
  })

  test('is never overwritten', async () => {
    await appendFile(path, 'mine')
    await expect(TraceWriter.create(path, HEADER)).rejects.toMatchObject({ code: 'ERR_SKEIN_TRACE' })
    expect(await readFile(path, 'utf8')).toBe('mine')
  })

  test('that does not exist is a coded error', async () => {
    await expect(readTraceFile(join(folder, 'none'))).rejects.toMatchObject({ code: 'ERR_SKEIN_TRACE' })
  })

  test('bounds its write backlog and keeps the accepted data', async () => {
    const writer = await TraceWriter.create(path, HEADER)
    const link = writer.addLink(LINK)
    let taken = 0
    const writeForEver = () => {
      for (; taken < 10_000_000; taken += 1) writer.beat(link, 1000 * taken, 1e9 * (taken % 2), 7e14)
    }
    expect(writeForEver).toThrow(/too slow/)
    await expect(writer.close()).rejects.toMatchObject({ code: 'ERR_SKEIN_TRACE' })
    const text = gunzipSync(await readFile(path))
    expect(text.length).toBeGreaterThan(TRACE_LIMITS.pendingBytesMax - 512 * 1024)
    expect(text.length).toBeLessThanOrEqual(TRACE_LIMITS.pendingBytesMax)
  })

  test('may be plain CSV of one link, whose interval is the mean one', async () => {
    await writeFile(path, 'seq,send_us,recv_us\r\n0,0,100\r\n1,20000,\r\n2,40000,40090\r\n3,60000,60090')
    const { links } = await readTraceFile(path)
    expect(links[0]).toMatchObject({ intervalMs: 20, arrivedMs: Float64Array.of(0.1, LOST, 40.09, 60.09) })
  })
})

test('merges overlapping pauses', () => {
  const encoder = new TraceEncoder()
  const pauses = [
    [10, 20],
    [15, 40],
    [30, 35],
    [50, 60],
  ].map(([from, until]) => encoder.pause('a', from! * 1000, until! * 1000))
  const text = encoder.header(HEADER) + encoder.link(LINK) + pauses.join('') + encoder.end()
  expect(decode(text).links[0]?.pausesMs).toEqual(Float64Array.of(10, 40, 50, 60))
})

describe('heartbeats of one link', () => {
  test('are sorted, and the earliest duplicate counts', () => {
    const { links } = decode('seq,send_us,recv_us\n3,3000,3500\n1,1000,4000\n3,3000,3100\n2,2000,9000\n')
    expect(links[0]).toMatchObject({
      firstSequence: 1,
      sentMs: Float64Array.of(1, 2, 3),
      arrivedMs: Float64Array.of(4, 9, 3.1),
    })
  })

  test('are rejected if a gap exceeds the limit', () => {
    const rows = (gap: number) => `seq,send_us,recv_us\n0,0,0\n${gap + 1},1000,1000\n`
    expect(decode(rows(TRACE_LIMITS.gapBeatsMax)).links[0]?.sentMs.length).toBe(TRACE_LIMITS.gapBeatsMax + 2)
    expect(() => decode(rows(TRACE_LIMITS.gapBeatsMax + 1))).toThrow(/too many for packet loss/)
  })
})

describe('bounds', () => {
  const encoder = new TraceEncoder()
  const header = encoder.header(HEADER)

  test('of one line', () => {
    const observer = (length: number) => 'a'.repeat(length)
    const lineOf = (length: number) => encoder.pause(observer(length), 1, 2)
    const room = TRACE_LIMITS.lineBytesMax + 1 - lineOf(0).length
    expect(() => decode(header + lineOf(room), true)).not.toThrow()
    expect(() => decode(header + lineOf(room + 1), true)).toThrow(/longer than/)
  })

  test('of the number of links', () => {
    const links = new TraceEncoder()
    const text = header + Array.from({ length: TRACE_LIMITS.linksMax }, () => links.link(LINK)).join('')
    expect(decode(text, true).links.length).toBe(TRACE_LIMITS.linksMax)
    expect(() => decode(text + links.link(LINK), true)).toThrow(/more than 20000 links/)
  })

  test('of the number of pauses', () => {
    const pause = encoder.pause('a', 1, 2)
    const text = header + pause.repeat(TRACE_LIMITS.pausesMax)
    expect(() => decode(text, true)).not.toThrow()
    expect(() => decode(text + pause, true)).toThrow(/more than 100000 pauses/)
  })
})

test('round-trips arbitrary heartbeats with any chunk size', () => {
  const time = fc.integer({ min: -1e12, max: 1e12 })
  const beats = fc.array(fc.tuple(time, fc.option(time, { nil: undefined })), { minLength: 1, maxLength: 50 })
  fc.assert(
    fc.property(beats, fc.integer({ min: 1, max: 40 }), (rows, pieceBytes) => {
      const encoder = new TraceEncoder()
      const head = encoder.header(HEADER) + encoder.link(LINK)
      const body = rows.map(([sent, arrived], index) => encoder.beat(0, index, sent, arrived)).join('')
      const bytes = Buffer.from(head + body + encoder.end())
      const decoder = new TraceDecoder()
      for (let at = 0; at < bytes.length; at += pieceBytes) decoder.push(bytes.subarray(at, at + pieceBytes))
      const link = decoder.finish(false).links[0]
      expect([...(link?.sentMs ?? [])]).toEqual(rows.map(([sent]) => sent / 1000))
      expect([...(link?.arrivedMs ?? [])]).toEqual(rows.map(([, arrived]) => (arrived ?? LOST) / 1000))
    }),
  )
})

test('arbitrary input yields a trace or a coded error', () => {
  const encoder = new TraceEncoder()
  const good =
    encoder.header(HEADER) + encoder.link(LINK) + encoder.beat(0, 1, 5, 9) + encoder.pause('a', 1, 2)
  const junk = fc.oneof(
    fc.string(),
    fc.constantFrom('{"link":1}', '{"end":true}', '0,1,2', '0,1,-,3', '9,1,1,1', '{'),
  )
  fc.assert(
    fc.property(fc.boolean(), fc.array(junk), (isBegun, lines) => {
      try {
        decode((isBegun ? good : '') + lines.join('\n'), true)
      } catch (error) {
        expect(isSkeinError(error)).toBe(true)
      }
    }),
  )
})
