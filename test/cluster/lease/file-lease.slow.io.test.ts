import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { appendFile, open } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, it } from 'vitest'
import { type MachineClock, machineClock } from '../../../src/base/platform/host-clock.js'
import { fileLease, fileLeaseBy } from '../../../src/cluster/lease/file-lease.js'
import {
  appendRecord,
  LEASE_LOG_BYTES_LONG,
  LEASE_LOG_BYTES_MAX,
} from '../../../src/cluster/lease/lease-log.js'
import { folderForTest } from '../../support/folders.js'

let folder: string
let path: string

beforeEach(() => {
  folder = folderForTest()
  path = join(folder, 'lease')
})

/** A manual clock. A different `boot` simulates a reboot or another machine. */
function testClock(at = { monotonicMs: 1_000_000, wallMs: 5_000_000 }, boot = 'boot') {
  const now = () => ({ ...at, boot })
  const clock: MachineClock = {
    now,
    translate: (moment) =>
      moment.boot === boot ? moment.monotonicMs : at.monotonicMs - (at.wallMs - moment.wallMs),
  }
  const pass = (ms: number) => {
    at.monotonicMs += ms
    at.wallMs += ms
  }
  return { at, clock, pass }
}

const ignore = () => {}

describe('a file lease', () => {
  it('has one holder at a time, and increasing tokens', async () => {
    const { clock, pass } = testClock()
    const lease = fileLeaseBy(clock, path, { ttlMs: 1000 })
    expect(await lease.acquire('a', ignore)).toEqual({ granted: true, token: 1 })
    expect(await lease.acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
    pass(999)
    expect(await lease.renew(1)).toBe(true)
    pass(999)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
    pass(1)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: true, token: 2 })
    expect(await lease.renew(1)).toBe(false)
    await lease.release(1)
    expect(await lease.renew(2)).toBe(true)
    await lease.release(2)
    expect(await lease.acquire('a', ignore)).toEqual({ granted: true, token: 3 })
  })

  it('ignores wall clock changes, and outlives a reboot by at most its TTL', async () => {
    const { at, clock } = testClock()
    await fileLeaseBy(clock, path, { ttlMs: 1000 }).acquire('a', ignore)
    at.wallMs += 3_600_000
    expect(await fileLeaseBy(clock, path).acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
    at.wallMs -= 3_600_000
    const restarted = testClock({ monotonicMs: 50, wallMs: at.wallMs + 900 }, 'next boot')
    const lease = fileLeaseBy(restarted.clock, path)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
    restarted.pass(100)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: true, token: 2 })
  })

  it('refuses a damaged file and says what to do, whatever is wrong with it', async () => {
    const lease = fileLease(path)
    await lease.acquire('a', ignore)
    const intact = readFileSync(path, 'utf8')
    const changed = intact.replace('"holder":"a"', '"holder":"b"')
    expect(changed).not.toBe(intact)
    for (const text of ['hello', changed, `${intact}{}\n`, 'x'.repeat(LEASE_LOG_BYTES_MAX + 1)]) {
      writeFileSync(path, text)
      for (const ask of [() => lease.acquire('b', ignore), () => lease.renew(0)])
        await expect(ask()).rejects.toMatchObject({
          code: 'ERR_SKEIN_LEASE_DAMAGED',
          message: expect.stringContaining(`${path} is damaged or is not a lease file`),
        })
      expect(readFileSync(path, 'utf8')).toBe(text)
    }
  })

  it('skips torn records', async () => {
    const lease = fileLease(path)
    await lease.acquire('a', ignore)
    const intact = readFileSync(path, 'utf8')
    const record = intact.trim()
    for (const torn of [
      record.slice(0, 5),
      record.slice(0, -1),
      `${record.slice(0, 40)}\0\0\0`,
      '\0'.repeat(99),
    ]) {
      writeFileSync(path, `${intact}\n${torn}`)
      expect(await lease.acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
      await lease.release(1)
      expect(await lease.acquire('b', ignore)).toEqual({ granted: true, token: 2 })
    }
  })

  it('is refused when the disk is full', async () => {
    const full = await open('/dev/full', 'a')
    try {
      const request = { op: 'release', token: 1, at: machineClock().now() } as const
      await expect(appendRecord(full, request)).rejects.toMatchObject({ code: 'ENOSPC' })
    } finally {
      await full.close()
    }
  })

  it('keeps its file short, and its tokens rising', async () => {
    const { clock } = testClock()
    const lease = fileLeaseBy(clock, path, { ttlMs: 1000 })
    await lease.acquire('a', ignore)
    const renewal = readFileSync(path, 'utf8')
    await lease.release(1)
    await appendFile(path, renewal.repeat(Math.ceil(LEASE_LOG_BYTES_LONG / renewal.length)))
    const { token } = (await lease.acquire('a', ignore)) as { token: number }
    expect(token).toBeGreaterThan(100)
    expect(statSync(path).size).toBeLessThan(1000)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: false, holder: 'a' })
    expect(await lease.renew(token)).toBe(true)
    await lease.release(token)
    expect(await lease.acquire('b', ignore)).toEqual({ granted: true, token: token + 1 })
  })
})

const MODULE = fileURLToPath(new URL('../../../dist/cluster/lease/file-lease.js', import.meta.url))

/** A process that runs `body` with `lease`, `path` and `print`, over the built package. */
function contender(body: string, ttlMs: number) {
  if (!existsSync(MODULE)) throw new Error('dist is missing: run "node scripts/build.mjs" first')
  const code = `
    import { closeSync, openSync, unlinkSync } from 'node:fs'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { fileLease } from ${JSON.stringify(MODULE)}
    const path = ${JSON.stringify(path)}
    const lease = fileLease(path, { ttlMs: ${ttlMs} })
    const print = (line) => process.stdout.write(line + '\\n')
    ${body}`
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let output = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  const ended = once(child, 'close').then(([exit]) => ({ exit: exit as number | null, lines: output.trim() }))
  return { child, ended }
}

describe('between processes', () => {
  it('is exclusive and never repeats a token', async () => {
    // Each holder creates a marker file exclusively, which detects overlapping holders.
    const body = `
      for (let grants = 0; grants < 25; ) {
        const reply = await lease.acquire(String(process.pid), () => {})
        if (!reply.granted) { await sleep(Math.random() * 4); continue }
        closeSync(openSync(path + '.witness', 'wx'))
        print(reply.token)
        await sleep(Math.random() * 2)
        unlinkSync(path + '.witness')
        await lease.release(reply.token)
        grants++
      }`
    const ends = await Promise.all(Array.from({ length: 4 }, () => contender(body, 60_000).ended))
    expect(ends.map((end) => end.exit)).toEqual([0, 0, 0, 0])
    const tokens = ends.flatMap((end) => end.lines.split('\n').map(Number))
    expect(new Set(tokens).size).toBe(100)
    for (const { lines } of ends) {
      const own = lines.split('\n').map(Number)
      expect(own).toEqual(own.toSorted((a, b) => a - b))
    }
  })

  it('the grant of a killed holder expires', async () => {
    const { child, ended } = contender(
      `print(JSON.stringify(await lease.acquire('gone', () => {}))); await sleep(60_000)`,
      1500,
    )
    await once(child.stdout, 'data')
    child.kill('SIGKILL')
    await ended
    const lease = fileLease(path, { ttlMs: 1500 })
    const replies = [await lease.acquire('next', ignore)]
    while (replies.at(-1)?.granted === false) replies.push(await lease.acquire('next', ignore))
    expect(replies[0]).toEqual({ granted: false, holder: 'gone' })
    expect(replies.at(-1)).toEqual({ granted: true, token: 2 })
  })
})
