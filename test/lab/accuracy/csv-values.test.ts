/** CSV values are either read as their author meant them or rejected with the cause. */
import { describe, expect, it } from 'vitest'
import { TraceDecoder } from '../../../src/lab/accuracy/trace/decode-trace.js'

const LOST = Number.POSITIVE_INFINITY
const HEADER = 'seq,send_us,recv_us'

function decode(...lines: string[]) {
  const decoder = new TraceDecoder()
  decoder.push(Buffer.from(lines.join('\n')))
  return decoder.finish(false)
}

describe('one-way CSV', () => {
  const rows = Array.from({ length: 12 }, (_, i) => [995 + i, 2e6 * (i + 1), 2e6 * (i + 1) + 400, 2000])
  const header = `${HEADER},interval_ms`
  const plain = rows.map(String)

  it.each([
    [',', ','],
    [';', '.'],
    ['\t', ','],
    [';', '\u202f'],
    [' ', '\u00a0'],
    [',', "'"],
  ])('with separator %j reads %j between thousands in every column', (separator, group) => {
    const cell = (value: number) => value.toLocaleString('en').replaceAll(',', group)
    const lines = rows.map((row) =>
      row.map((value) => (separator === group ? `"${cell(value)}"` : cell(value))).join(separator),
    )
    expect(decode(header.replaceAll(',', separator), ...lines)).toEqual(decode(header, ...plain))
  })

  it.each(['0', '-1', '-999', 'timeout'])('reads an arrival of %s as a loss', (marker) => {
    const [link] = decode(HEADER, `1,1000,${marker}`, '2,2000,2500', `3,3000,${marker}`, '4,4000,4500').links
    expect([...link!.arrivedMs]).toEqual([LOST, 2.5, LOST, 4.5])
  })

  it('keeps an arrival of 0 that is the origin of the clock', () => {
    expect([...decode(HEADER, '1,5000,0', '2,6000,900', '3,7000,2100').links[0]!.arrivedMs]).toEqual([
      0, 0.9, 2.1,
    ])
  })

  it('keeps the times of a negative clock', () => {
    expect([...decode(HEADER, '1,0,-2000', '2,1000,-900', '3,2500,500').links[0]!.arrivedMs]).toEqual([
      -2, -0.9, 0.5,
    ])
  })

  it.each([
    ['Total,1,2,', 'line 14: "Total" marks a totals row'],
    ['12006,156000000,156004800,', 'the last row is a totals row'],
    ['1007,26000000,26000400,2 s', 'interval_ms is "2 s"'],
    ['1007,26000000,26000400,500', 'interval_ms changes'],
    ['1007,0,0,2000', 'send_us falls to 0 or less at seq 1007'],
  ])('rejects the row %s', (row, cause) => {
    expect(() => decode(header, ...plain, row)).toThrow(cause)
  })

  const sum = '12006,156000000,156004800,2000'
  it.each([
    ['data row 1 is a totals row', [header, sum, ...plain]],
    ['data row 13 is a totals row', [header, ...plain, sum, '1000,13000000,13000400,2000']],
    ['the header follows data rows', [...plain.slice(0, 2), header, ...plain.slice(2)]],
    ['send_us is 0 or less', [HEADER, '1,-1,-1', '2,900000,900005', '3,901000,901005', '4,902000,902005']],
  ])('reports that %s', (cause, lines) => {
    expect(() => decode(...lines)).toThrow(cause)
  })

  it('does not mistake links with the same send times for totals', () => {
    const lines = [0, 1, 2].flatMap((seq) =>
      rows.map((_, link) => `${link},${seq},${1e6 * seq},${1e6 * seq + 5}`),
    )
    expect(decode(`link,${HEADER}`, ...lines).links).toHaveLength(12)
  })

  it('rejects an interval that contradicts the send times', () => {
    expect(() => decode(header, '1,0,5,2.000', '2,2000000,2000005,2.000')).toThrow('interval_ms is 2, but')
  })
})

describe('a round trip of 0', () => {
  const file = (rtts: readonly unknown[]) =>
    Buffer.from(['time_s,rtt_ms', ...rtts.map((rtt, i) => `${1_770_000_000 + i},${rtt}`)].join('\n'))
  function lost(rtts: readonly unknown[], meaning?: 'answer' | 'loss'): number {
    const decoder = new TraceDecoder(meaning)
    decoder.push(file(rtts))
    return decoder.finish(false).links[0]!.arrivedMs.filter((ms) => ms === LOST).length
  }

  it.each([
    ['most values are 0', [0, 0, 1, 0, 3, 0, 0], 0],
    ['all values are 0', [0, 0, 0, 0], 0],
    ['the others are as small', [1, 2, 0, 1, 1, 0, 2], 0],
    ['whole numbers have a decimal place', ['1.0', '0.0', '2.0', '1.0'], 0],
    ['losses are written in another way', [3, 0, '', 4, -1, 3], 2],
    ['the others are far from it', [21, 0, 24, 20, 0, 22], 2],
    ['the others are small, but precise', [0.412, 0, 0.398, 0.405], 1],
  ])('follows the file if %s', (_, rtts, losses) => {
    expect(lost(rtts)).toBe(losses)
  })

  it.each([
    ['the others are neither near nor far', [4, 0, 5, 4, 6], 1],
    ['the others are far, but few', [0, 0, 40, 0, 0, 25], 4],
    ['the clock has coarse ticks', [15, 16, 0, 31, 16], 1],
    ['the zeros form one long run', [1, 2, 1, 1, 0, 0, 0, 0, 0, 1, 2, 1], 5],
  ])('needs the flag if %s', (_, rtts, zeros) => {
    expect(() => lost(rtts)).toThrow('Pass --zero-rtt answer or --zero-rtt loss')
    expect([lost(rtts, 'answer'), lost(rtts, 'loss')]).toEqual([0, zeros])
  })
})

describe('a refusal', () => {
  it.each([
    ['all rows', ['1,14,5', '2,14,6'], 'two probes have the same timestamp'],
    ['one row', ['1,Tue,5'], 'at line 2'],
  ])('of %s names the column that was taken for the time', (_, rows, cause) => {
    expect(() => decode('tx,date,rtt', ...rows)).toThrow(
      new RegExp(`${cause}.* Read the column date as the time.* Read the column rtt as milliseconds`),
    )
  })
})

describe('round-trip CSV', () => {
  const START_MS = Date.UTC(2026, 0, 1)

  it.each<[string, (ms: number) => unknown]>([
    ['seconds', (ms) => ms / 1000],
    ['milliseconds', (ms) => ms],
    ['microseconds', (ms) => ms * 1000],
    ['nanoseconds', (ms) => `${ms}000000`],
    ['ISO 8601', (ms) => new Date(ms).toISOString()],
    ['a time zone', (ms) => new Date(ms + 3_600_000).toISOString().replace('T', ' ').replace('Z', '+01')],
  ])('reads timestamps in %s, with marked and missing probes as losses', (_, format) => {
    const probes = [
      [0, '1.250'],
      [500, '-1'],
      [1000, '0'],
      [1500, ''],
      [2500, '"1,200.5"'],
    ] as const
    const { links, timing } = decode(
      'Timestamp,RTT (ms)',
      ...probes.map(([ms, rtt]) => `${format(START_MS + ms)},${rtt}`).reverse(),
    )
    expect([timing, links[0]!.intervalMs]).toEqual(['round trips', 500])
    expect([...links[0]!.arrivedMs].map((ms) => ms - START_MS)).toEqual([
      1.25,
      LOST,
      LOST,
      LOST,
      LOST,
      3700.5,
    ])
  })

  const probes = (row: (i: number) => string) => Array.from({ length: 30 }, (_, i) => row(i + 1))
  it.each([
    ['rtt_ms is "1.200"', 'timestamp;rtt_ms', probes((i) => `${i};${i === 2 ? '1.200' : 900}`)],
    ['an earlier rtt_ms is "1.200"', 'timestamp;rtt_ms', ['1;1.200', '2;900,5']],
    ['timestamp_ms is "1,000"', 'timestamp_ms\trtt_ms', probes((i) => `${i},000\t7`)],
    ['If "1,200" is one number', 'timestamp,rtt_ms,note', ['1,900,', '2,1,200,']],
    ['timestamp is 0 or less', 'timestamp,rtt_ms', probes((i) => (i === 9 ? '-1,-1' : `${500 + i},7`))],
    ['the average of the others', 'timestamp,rtt_ms', [...probes((i) => `${i},7`), '15.5,7']],
    ['unit of timestamp is unclear', 'timestamp,rtt_ms', probes((i) => `${46_000 + i / 86_400},7`)],
  ])('rejects a file with the cause: %s', (cause, header, lines) => {
    expect(() => decode(header, ...lines)).toThrow(cause)
  })

  const timed = (seconds: readonly number[], format: (ms: number) => unknown) =>
    decode('time,rtt_ms', ...seconds.map((s) => `${format(START_MS + 1000 * s)},7`))
  const every = (seconds: number) => Array.from({ length: 200 }, (_, i) => 0.4 + i * seconds)
  const wholeSeconds = (ms: number) => Math.floor(ms / 1000)
  const lossesOf = ({ links }: ReturnType<typeof decode>) =>
    links[0]!.arrivedMs.filter((ms) => ms === LOST).length

  it.each<[number, (ms: number) => unknown]>([
    [1.06, wholeSeconds],
    [1.6, wholeSeconds],
    [2.2, (ms) => new Date(ms).toISOString().slice(0, 19)],
    [0.13, (ms) => (ms / 1000).toFixed(1)],
  ])('sees neither losses nor jitter in the rounded times of probes %d s apart', (seconds, format) => {
    const trace = timed(every(seconds), format)
    const { sentMs } = trace.links[0]!
    expect([lossesOf(trace), trace.assumptions]).toEqual([0, [expect.stringContaining('resolution')]])
    for (let i = 1; i < sentMs.length; i++)
      expect((sentMs[i]! - sentMs[i - 1]!) / 1000 / seconds).toBeCloseTo(1, 1)
  })

  it('counts the missing rows that rounding cannot explain', () => {
    expect(lossesOf(timed(every(1.06).toSpliced(100, 4), wholeSeconds))).toBe(4)
    expect(lossesOf(timed(every(1).toSpliced(100, 1), (ms) => `${wholeSeconds(ms)}.000`))).toBe(1)
  })

  it.each([120, 30 * 86_400])('closes a break of %i s between recordings', (breakSeconds) => {
    const { links, assumptions } = timed(
      every(1).map((s, i) => (i < 80 ? s : s + breakSeconds)),
      String,
    )
    expect(links).toEqual(timed(every(1), String).links)
    expect(assumptions).toEqual([expect.stringContaining('breaks')])
  })

  it('reads three decimals as a fraction if the only integers mark losses', () => {
    const { links } = decode('timestamp;rtt_ms', ...probes((i) => `${i};${i < 30 ? -1 : '1,250'}`))
    expect(links[0]!.arrivedMs.at(-1)).toBe(30_001.25)
  })

  it('reads a round trip with an exponent', () => {
    expect([...decode('timestamp,rtt_ms', '1,1.25E+01', '2,5e-1').links[0]!.arrivedMs]).toEqual([
      1012.5, 2000.5,
    ])
  })

  it.each([
    ['time,rtt', '1,12.5', '2,timeout', '3,20'],
    ['\ufeffRTT;Time\r', '12,5;1\r', ';2\r', '20;3\r'],
    ['RTT over time', 'time rtt', '1 12.5', '2 -1', '3 20'],
    ['Time (ms),RTT (µs)', '1000,12500', '2000,', '3000,20000'],
    ['ts,rtt_s', '1,0.0125', '2,', '3,0.02'],
    ['time,timestamp,rtt,rtt_ms', '9,1,9,12.5', '9,2,9,', '9,3,9,20'],
  ])('reads other names and units: %j', (...lines) => {
    expect([...decode(...lines).links[0]!.arrivedMs]).toEqual([1012.5, LOST, 3020])
  })

  it('states the unit that it assumes for rtt, and rejects an implausible one', () => {
    expect(decode('time,rtt', '1,5', '2,5').assumptions).toEqual([expect.stringContaining('as milliseconds')])
    expect(decode('time,rtt_ms', '1,5000', '2,5000').assumptions).toBeUndefined()
    expect(() => decode('time,rtt', '1,12500', '2,20000')).toThrow('Name the column rtt_ms or rtt_us')
    expect(() => decode('time,rtt', '0,5', '200,5')).toThrow('Name the column time_s, time_ms')
  })

  it('separates targets and reads decimal commas', () => {
    const { links } = decode(
      'host;timestamp_ms;rtt_ms',
      'db 1;0;1,5',
      'web;0;2',
      'db\u00a01;100;1,250',
      'web;100;3',
    )
    expect(links.map(({ arrivedMs }) => [...arrivedMs])).toEqual([
      [1.5, 101.25],
      [2, 103],
    ])
  })

  it.each([
    ['0,5\n1,"1,200"', 'line 3: rtt_ms is "1,200"'],
    ['0,5\n200,5', 'the unit of timestamp is unclear'],
    ['1,5\n1,6\n2,5', 'the same timestamp'],
    ['01/02/2026 10:00,5', 'expected Unix time or ISO 8601'],
    ['2026-02-30T10:00:00Z,5', 'expected Unix time or ISO 8601'],
  ])('rejects the ambiguous rows %j', (rows, cause) => {
    expect(() => decode('timestamp,rtt_ms', rows)).toThrow(cause)
  })
})

it('does not mistake an oddly written ping reply for a loss', () => {
  const reply = '[1.5] 64 bytes from a: icmp_seq=1 ttl=64 time='
  expect(decode('PING a', `${reply}2\u00a0ms`)).toEqual(decode('PING a', `${reply}2 ms`))
  expect(() => decode('PING a', `${reply}1,200.5 ms`)).toThrow('cannot parse the ping reply')
})
