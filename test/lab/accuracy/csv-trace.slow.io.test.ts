/** Traces as spreadsheets and other programs write them. */
import { execFileSync } from 'node:child_process'
import { unlinkSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { constants, gzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { traceCsv } from '../../../src/lab/accuracy/trace/encode-trace.js'
import { readTraceFile } from '../../../src/lab/accuracy/trace/trace-file.js'
import { folderForFile } from '../../support/folders.js'

const folder = folderForFile()
const path = join(folder, 'own.csv')

async function read(content: Buffer | string, allowTruncated = false) {
  writeFileSync(path, content)
  const { firstSequence, sentMs, arrivedMs } = (await readTraceFile(path, { allowTruncated })).links[0]!
  return [firstSequence, [...sentMs], [...arrivedMs]]
}

const HEADING = 'seq,send_us,recv_us\n'

test.each([
  ['semicolons', 'seq;send_us;recv_us\n7;0;1000100\n8;20000;\n'],
  ['tabs', 'seq\tsend_us\trecv_us\n7\t0\t1000100\n8\t20000\t\n'],
  ['tabs, the last one trimmed', 'seq\tsend_us\trecv_us\n7\t0\t1000100\n8\t20000\n'],
  ['aligned columns', 'seq  send_us  recv_us\n  7        0  1000100\n  8    20000\n'],
  ['quotes', '"seq","send_us","recv_us"\n"7","0","1000100"\n"8","20000",""\n'],
  ['another order', 'recv_us\tseq\tsend_us\n1000100\t7\t0\n\t8\t20000\n'],
  ['upper case and spaces', 'SEQ, Send (µs) , RECV US\n7, 0, 1000100\n8, 20000, \n'],
  ['an extra column', 'seq,note,send_us,recv_us\n7,"a, ""b""\nc",0,1000100\n8,5" disk,20000,\n'],
  [
    'a title, a remark and empty rows',
    'sep=;\nOur link;;\n\nseq;send_us;recv_us\n7;0;1000100\n;;\n# lost\n8;20000;\n',
  ],
  ['row numbers, fractions and NA', ',seq,send_us,recv_us\n0,7,0,1000100.0\n1,8,20000,NA\n'],
  ['thousands that are no fractions', 'seq;send_us;recv_us\n7;0,00;1.000.100\n8;20 000;\n'],
])('CSV with %s gives the same heartbeats, with gzip too', async (_, text) => {
  const beats = [7, [0, 20], [1000.1, Number.POSITIVE_INFINITY]]
  expect(await read(text)).toEqual(beats)
  expect(await read(gzipSync(text))).toEqual(beats)
})

test('accepts Unix time in microseconds', async () => {
  expect(await read(`${HEADING}1,1790000000000000,1790000000000500\n`)).toEqual([
    1,
    [1.79e12],
    [1.79e12 + 0.5],
  ])
})

test.each([
  ['a heading alone', HEADING, 'a header but no data rows'],
  ['a heading without a line end', HEADING.trim(), 'a header but no data rows'],
  [
    'another unit',
    'seq,send_ms,recv_ms\n1,2,3\n',
    'seq,send_us,recv_us; it begins with "seq,send_ms,recv_ms"',
  ],
  ['a column twice', 'seq,send_us,recv_us,SEQ\n', 'line 1: two columns are named seq'],
  [
    'thousands or a fraction',
    `${HEADING}1,20.000,3\n`,
    'line 2: send_us is "20.000": expected a whole number',
  ],
  ['an exponent', `${HEADING}1,2,1.79E+15\n`, 'line 2: recv_us is "1.79E+15": expected all digits'],
  ['a cell too many', `${HEADING}1,20,000,3\n`, 'line 2: the row has 4 cell(s), but the header has 3'],
  ["a spreadsheet's error", `${HEADING}#REF!,2,3\n`, 'line 2: seq is "#REF!"'],
  ['a cell too few', `${HEADING}1,20\n`, 'line 2: the row has 2 cell(s)'],
  ['an open quote', `${HEADING}1,2,3\n2,"3,4\n`, 'a quote is never closed'],
  ['two links', 'peer,seq,send_us,recv_us\na,1,0,5\nb,1,3,9\n', 'seq 1 has two different send times'],
  ['numbers that begin again', `${HEADING}1,0,5\n2,10,15\n1,90,95\n`, 'seq 1 has two different send times'],
  ['a spreadsheet', 'PK\x03\x04\x14\0', 'it is not UTF-8 text'],
])('%s is refused with the cause and the file, with gzip too', async (_, text, cause) => {
  for (const content of [text, gzipSync(text)]) {
    const error = await read(content).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_TRACE', message: expect.stringContaining(cause) })
    expect(error).toMatchObject({ message: expect.stringContaining(path) })
  }
})

test('counts missing heartbeats of all links against the size limit', async () => {
  const rows = Array.from({ length: 101 }, (_, link) => `${link},1,0,5\n${link},1000000,10,15\n`)
  await expect(read(`link,${HEADING}${rows.join('')}`)).rejects.toThrow('span 101000000 heartbeats')
})

test.skipIf(process.platform === 'win32')('a pipe is read like a file, with gzip too', async () => {
  const pipe = join(folder, 'pipe')
  execFileSync('mkfifo', [pipe])
  // Avoid rmSync: after a stat of a pipe, Node.js stops resolving module symlinks in this process.
  onTestFinished(() => unlinkSync(pipe))
  const text = `${HEADING}1,0,5000\n`
  for (const content of [text, gzipSync(text)]) {
    const [{ links }] = await Promise.all([readTraceFile(pipe), writeFile(pipe, content)])
    expect([...links[0]!.arrivedMs]).toEqual([5])
  }
})

test('an error early in a long gzipped file keeps its message', async () => {
  const text = `${HEADING}1,x,3\n${'2,3,4\n'.repeat(100_000)}`
  await expect(read(gzipSync(text))).rejects.toThrow('line 2: send_us is "x"')
})

test('discards the incomplete last row of a truncated gzip file', async () => {
  const cut = gzipSync(`${HEADING}1,0,1000\n2,20000,21`, { finishFlush: constants.Z_SYNC_FLUSH })
  await expect(read(cut)).rejects.toThrow('can be read with --allow-truncated')
  expect(await read(cut, true)).toEqual([1, [0], [1]])
})

async function linksOf(text: string, oneClock = false) {
  writeFileSync(path, text)
  return (await readTraceFile(path, { oneClock })).links
}

test('separates links, unifies similar intervals and survives an export', async () => {
  const links = await linksOf(
    'subject,seq,send_us,recv_us\n"a,1",1,0,5\nb,1,3,9\n"a,1",2,100000,\nb,2,101003,101010\n',
  )
  expect(links.map(({ subject, intervalMs }) => [subject, intervalMs])).toEqual([
    ['a,1', 101],
    ['b', 101],
  ])
  expect(await linksOf([...traceCsv(links)].join(''))).toEqual(links)
})

test('accepts oneClock unless a heartbeat arrives before it is sent', async () => {
  expect((await linksOf(`${HEADING}1,0,5\n`, true))[0]!.oneClock).toBe(true)
  await expect(linksOf(`${HEADING}1,0,5\n2,9,8\n`, true)).rejects.toThrow('seq 2 arrives before it is sent')
})

test('reads ping replies across a sequence number wraparound', async () => {
  const answer = (time: string, seq: number, rest: string) =>
    `[${time}] 64 bytes from a (::1): icmp_seq=${seq} ttl=64 time=${rest}`
  const lines = [
    'PING a (::1) 56 data bytes',
    answer('10.001500', 65_535, '1.50 ms'),
    answer('10.002000', 65_535, '2.00 ms (DUP!)'),
    '[11.5] no answer yet for icmp_seq=0',
    answer('12,020000', 1, '20,0 ms'),
    '3 packets transmitted, 2 received',
  ]
  expect(await read(lines.join('\r\n'))).toEqual([
    65_535,
    [10_000, 11_000, 12_000],
    [10_001.5, Number.POSITIVE_INFINITY, 12_020],
  ])
  await expect(read('PING a\n64 bytes from a: icmp_seq=1 ttl=64 time=1 ms\n')).rejects.toThrow(
    'Run ping -D on Linux, or ping --apple-time on macOS',
  )
  await expect(read('PING a\n')).rejects.toThrow('no replies or packets')
})

test('each run of ping in a file is a link', async () => {
  const run = (second: number) =>
    `PING a\n${[1, 2].map((seq) => `[${second + seq}.0] 64 bytes from a: icmp_seq=${seq} ttl=64 time=1 ms\n`).join('')}`
  const links = await linksOf(run(10) + run(50))
  expect(links.map(({ arrivedMs }) => [...arrivedMs])).toEqual([
    [11_000, 12_000],
    [51_000, 52_000],
  ])
})

test('reads tshark output with one link per address pair', async () => {
  const links = await linksOf(
    'ip.src\tframe.time_epoch\ticmp.seq\na\t1.000000999\t1\nb\t1.5\t8\na\t3.000\t3\n',
  )
  expect(links.map(({ subject, arrivedMs }) => [subject, ...arrivedMs])).toEqual([
    ['a', 1000, Number.POSITIVE_INFINITY, 3000],
    ['b', 1500],
  ])
  await expect(read(Buffer.from('d4c3b2a10200', 'hex'))).rejects.toThrow('a packet capture. Convert it')
  expect(await read('frame.time_relative\n0.0\n0.25\n')).toEqual([1, [0, 250], [0, 250]])
  await expect(read('frame.time_epoch\ticmp.seq\n1.0\t\n')).rejects.toThrow(
    'line 2: this packet has no sequence number',
  )
})
