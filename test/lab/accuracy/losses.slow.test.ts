/** A trace has the losses that its file states. Inferred losses are marked, and doubtful ones have a reason. */
import { describe, expect, it } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { TraceDecoder } from '../../../src/lab/accuracy/trace/decode-trace.js'

const START_MS = Date.UTC(2026, 0, 1)

function read(...lines: (string | readonly string[])[]) {
  const decoder = new TraceDecoder()
  decoder.push(Buffer.from(lines.flat().join('\n')))
  const { links, assumptions = [], doubts = [] } = decoder.finish(false)
  return {
    lost: links.map(({ arrivedMs }) => arrivedMs.filter((ms) => !Number.isFinite(ms)).length),
    inferred: links.reduce((sum, { inferredLosses = 0 }) => sum + inferredLosses, 0),
    intervalMs: Math.round(links[0]!.intervalMs),
    assumed: assumptions.join(' '),
    doubt: doubts.join(' '),
  }
}

const range = (count: number) => Array.from({ length: count }, (_, i) => i)
const saying = (text: string) => expect.stringContaining(text)

describe('round-trip CSV', () => {
  /** Six of 300 probes have no row. */
  const answered = range(300).filter((i) => i % 50 !== 25)
  const at = (ms: number) => (START_MS + ms).toFixed(2)

  it('marks the losses that follow only from gaps', () => {
    const rows = answered.map((i) => `${at(200 * i)},20`)
    expect(read('time,rtt_ms', rows)).toMatchObject({ lost: [6], inferred: 6, doubt: '' })
  })

  it.each<[string, (i: number) => number, number]>([
    ['count up', (i) => i + 1, 6],
    ['wrap around', (i) => (65_400 + i) % 65_536, 6],
    ['start again', (i) => i % 100, 6],
  ])('takes the losses from sequence numbers that %s, however irregular the times are', (_, seq, lost) => {
    const random = createRandom(1)
    const rows = answered.map((i) => `${at(200 * i + 180 * random())},${seq(i)},20`)
    expect(read('time,icmp_seq,rtt_ms', rows)).toMatchObject({ lost: [lost], inferred: 0, doubt: '' })
  })

  it('counts a long outage that the sequence numbers confirm, and no pause that they do not', () => {
    const rows = (skipped: number) =>
      range(40).map((i) => `${at(1000 * (i < 20 ? i : i + 30))},${i < 20 ? i : i + skipped},5`)
    expect(read('time,seq,rtt_ms', rows(30)).lost).toEqual([30])
    expect(read('time,seq,rtt_ms', rows(0))).toMatchObject({
      lost: [0],
      assumed: saying('pauses of the sender'),
    })
  })

  it('ignores a sequence number that counts nothing', () => {
    const rows = answered.map((i) => `${at(200 * i)},1,20`)
    expect(read('time,seq,rtt_ms', rows)).toMatchObject({
      inferred: 6,
      assumed: saying('Ignored the sequence'),
    })
  })

  it('recognises the times of replies', () => {
    const random = createRandom(2)
    const rows = answered.map((i) => [i, Math.round(30 + 400 * random())] as const)
    const result = read(
      'time,rtt_ms',
      rows.map(([i, rtt]) => `${at(100 * i + rtt)},${rtt}`),
    )
    expect(result).toMatchObject({ lost: [6], intervalMs: 100, assumed: saying('of the replies'), doubt: '' })
  })

  it('infers no further losses from a loop that waits for its timeouts', () => {
    let nowMs = 0
    const rows = range(200).map((i) => {
      const row = `${at(nowMs)},${i % 40 === 20 ? 'timeout' : 20}`
      nowMs += 1000 + (i % 40 === 20 ? 3000 : 20)
      return row
    })
    expect(read('time,rtt_ms', rows)).toMatchObject({ lost: [5], inferred: 0, assumed: saying('waits') })
  })

  it('counts a probe whose status is a timeout', () => {
    const rows = range(50).map((i) => `${at(1000 * i)},${i === 7 ? '900,timeout' : '20,ok'}`)
    expect(read('time,rtt_ms,Status', rows)).toMatchObject({ lost: [1], assumed: saying('column status') })
  })

  const series = (offsetsMs: readonly number[], cells: (n: number, i: number) => string) =>
    offsetsMs.flatMap((ms, n) => answered.map((i) => `${at(ms + 300 * i)},20${cells(n, i)}`))

  it.each<[string, number[], (n: number, i: number) => string]>([
    ['carrier', [0, 30, 70], (n) => `,${n}`],
    ['carrier', [0, 0, 0], (n) => `,${n}`],
    ['carrier', [0, 100, 200], (n) => `,net-${n}`],
    ['ttl,carrier', [0, 30, 70], (n, i) => `,${50 + (i % 7 === 0 ? 1 : 0)},${n}`],
    ['from,to', [0, 10, 30, 70], (n) => `,${n >> 1},${n & 1}`],
  ])('separates series by the columns %s, at offsets of %j ms', (columns, offsetsMs, cells) => {
    expect(read(`time,rtt_ms,${columns}`, series(offsetsMs, cells))).toMatchObject({
      lost: offsetsMs.map(() => 6),
      intervalMs: 300,
      assumed: saying('several series'),
      doubt: '',
    })
  })

  it('does not split one series by a column that merely varies', () => {
    const rows = series([0], (_, i) => `,${i % 3},cell-${i % 11 === 0 ? 'a' : 'b'}`)
    expect(read('time,rtt_ms,slot,cell', rows)).toMatchObject({
      lost: [6],
      assumed: saying('columns slot, cell'),
    })
  })

  const random = createRandom(3)
  it.each([
    ['several series', 'time,rtt_ms', series([0, 30, 70], () => '')],
    [
      'batches of probes',
      'time,rtt_ms',
      range(100).map((i) => `${at(1000 * i + 20_000 * Math.floor(i / 10))},20`),
    ],
    ['several series', 'time,rtt_ms', range(100).map((i) => `${at(100 * i + 60 * (i % 2))},20`)],
    ['too irregular', 'time,rtt_ms', range(300).map((i) => `${at(200 * i + 160 * random())},20`)],
    [
      'the column run changes',
      'time,rtt_ms,run',
      range(200).map((i) => `${at(1000 * (i < 99 ? i : i + 20))},20,${i < 99}`),
    ],
  ])('doubts its inference, and says: %s', (reason, header, rows) => {
    expect(read(header, rows).doubt).toContain(reason)
  })
})

describe('ping', () => {
  const HOST = '192.0.2.7'
  const epoch = (ms: number) => `[${(ms / 1000).toFixed(6)}] `
  const english = (seq: number, host = HOST) => `64 bytes from ${host}: icmp_seq=${seq} ttl=57 time=20.5 ms`
  const title = (host = HOST) => `PING ${host} (${host}) 56(84) bytes of data.`
  const summary = (sent: number, received: number) =>
    `${sent} packets transmitted, ${received} received, 9% packet loss`
  const replies = (numbers: readonly number[], reply = english, stamp = epoch, fromMs = START_MS) =>
    numbers.map((seq) => stamp(fromMs + 1000 * seq) + reply(seq))
  /** Of 20 probes, the first two, one in the middle and the last four are lost. */
  const answered = range(17).filter((seq) => seq > 2 && seq !== 9)

  it.each<[string, string, (seq: number) => string, string]>([
    ['English', title(), english, summary(20, 13)],
    [
      'German',
      title(),
      (n) => `64 Bytes von a.test (${HOST}): icmp_seq=${n} ttl=57 Zeit=20,5 ms`,
      '20 Pakete übertragen, 13 empfangen, +1 Fehler, 35% Paketverlust',
    ],
    [
      'French',
      title(),
      (n) => `64 octets de ${HOST}\u00a0: icmp_seq=${n} ttl=57 temps=20.5 ms`,
      '20 paquets transmis, 13 reçus, 35 % paquets perdus',
    ],
    [
      'Czech',
      title(),
      (n) => `64 bajtů z ${HOST}: pořadí=${n} TTL=57 čas=20,5 ms`,
      '20 paketů odesláno, 13 přijato, 35% ztráta',
    ],
    [
      'Ukrainian',
      `ПІНГ ${HOST} (${HOST}) 56(84) байтів`,
      (n) => `64 байтів від ${HOST}: icmp_seq=${n} ttl=57 час=20.5 мс`,
      'Надіслано 20 пакетів, отримано 13, втрачено 35%',
    ],
    [
      'Japanese',
      title(),
      (n) => `64 バイト応答 送信元 ${HOST}: icmp_seq=${n} ttl=57 時間=20.5ミリ秒`,
      '送信パケット数 20, 受信パケット数 13, パケット損失 35%',
    ],
    [
      'Chinese',
      title(),
      (n) => `64 字节，来自 ${HOST}: icmp_seq=${n} ttl=57 时间=20.5 毫秒`,
      '已发送 20 个包， 已接收 13 个包, 35% 包丢失',
    ],
    [
      'the BusyBox form',
      `PING ${HOST} (${HOST}): 56 data bytes`,
      (n) => `64 bytes from ${HOST}: seq=${n - 1} ttl=57 time=20.500 ms`,
      summary(20, 13),
    ],
    [
      'IPv6',
      'PING a.test(a.test (2001:db8::7)) 56 data bytes',
      (n) => english(n, 'a.test (2001:db8::7)'),
      summary(20, 13),
    ],
  ])('in %s has the losses of its summary', (_, first, reply, last) => {
    expect(read(first, replies(answered, reply), last)).toMatchObject({
      lost: [7],
      intervalMs: 1000,
      assumed: '',
      doubt: '',
    })
  })

  it.each<(ms: number) => string>([
    (ms) => `[${new Date(ms).toISOString().replace('T', ' ').slice(0, -1)}] `,
    (ms) => `${new Date(ms).toISOString()} `,
    (ms) => `${(ms / 1000).toFixed(3)}: `,
  ])('reads the times that a pipe has added (form %#)', (stamp) => {
    const [first, last] = [title(), summary(20, 13)].map((line) => stamp(START_MS) + line)
    expect(read(first!, replies(answered, english, stamp), last!).lost).toEqual([7])
  })

  it('refuses times that it cannot use, and names the command for each system', () => {
    for (const stamp of ['', 'Thu Jan  1 00:00:00 UTC 2026: ', '[2026-01-01 00:00:00] ', '12:00:00 '])
      expect(() => read(title(), stamp + english(1))).toThrow(/-D on Linux.*--apple-time on macOS/)
  })

  describe.each([
    [`PING a.test (${HOST}): 56 data bytes`, (n: number) => english(n - 1)],
    [
      'PING6(56=40+8+8 bytes) 2001:db8::1 --> 2001:db8::7',
      (n: number) => `16 bytes from 2001:db8::7, icmp_seq=${n - 1} hlim=57 time=20.500 ms`,
    ],
  ])('on macOS, under %s,', (first, reply) => {
    const timeOfDay = (ms: number) => `${new Date(ms).toISOString().slice(11, 23)}000 `
    const last = '20 packets transmitted, 13 packets received, 35.0% packet loss'
    const output = (fromMs: number) => [
      first,
      ...range(20).flatMap((n) =>
        answered.includes(n + 1)
          ? replies([n + 1], reply, timeOfDay, fromMs)
          : `Request timeout for icmp_seq ${n}`,
      ),
      last,
    ]

    it.each([
      ['at noon', START_MS + 43_200_000],
      ['across midnight', START_MS - 6000],
      ['with a loss at midnight', START_MS - 9000],
      ['from midnight', START_MS - 3000],
    ])('reads a run %s', (_, fromMs) => {
      const decoder = new TraceDecoder()
      decoder.push(Buffer.from(output(fromMs).join('\n')))
      const sentMs = Array.from(decoder.finish(false).links[0]!.sentMs)
      expect(sentMs.map((ms) => Math.round(ms - sentMs[0]!))).toEqual(range(20).map((n) => 1000 * n))
      expect(read(output(fromMs))).toMatchObject({ lost: [7], assumed: '', doubt: '' })
    })

    it('reads a later run that starts earlier in the day', () => {
      expect(read(output(START_MS + 50e6), output(START_MS + 30e6)).lost).toEqual([7, 7])
    })
  })

  it('counts a run without any reply, and no duplicate', () => {
    const duplicate = `${replies([16])[0]} (DUP!)`
    const result = read(title(), replies(answered), duplicate, summary(20, 13), title(), summary(20, 0))
    expect(result).toMatchObject({ lost: [7, 20], doubt: '' })
  })

  it('without a summary, counts up to the last unanswered request, and says what it cannot know', () => {
    const timeout = `${epoch(START_MS + 19_000)}no answer yet for icmp_seq=18`
    expect(read(title(), replies(answered), timeout)).toMatchObject({
      lost: [5],
      assumed: saying('no summary'),
    })
  })

  it('separates runs without titles, and runs that write at once', () => {
    expect(read(replies(answered), replies(answered, english, epoch, START_MS + 60_000)).lost).toEqual([1, 1])
    const other = replies(range(21).slice(1), (seq) => english(seq, '192.0.2.8'))
    const mixed = [...replies(answered), ...other].sort()
    expect(read(title(), title('192.0.2.8'), mixed, summary(20, 13), summary(20, 20)).lost).toEqual([0, 7])
  })

  it('keeps the interval of a run in which ping has paused', () => {
    const late = replies([18, 19], english, epoch, START_MS + 30_000)
    expect(read(title(), replies(answered), late, summary(19, 15)).intervalMs).toBe(1000)
  })

  it('doubts a file that lacks replies which ping has counted', () => {
    expect(read(title(), replies(answered), summary(20, 20)).doubt).toContain("ping's own summary")
  })
})

it('says that a capture without sequence numbers shows no losses', () => {
  expect(read('frame.time_epoch', '1.0', '2.0').assumed).toContain('no sequence numbers')
})
