import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, it } from 'vitest'
import { folderForTest } from '../support/folders.js'
import { environment, SkeinProcess } from './process.js'

const VECTORS = fileURLToPath(new URL('../membership/downing/vectors.json', import.meta.url))

let folder: string

beforeEach(() => {
  folder = folderForTest()
})

async function decide(content: unknown, ...flags: string[]) {
  const path = join(folder, 'situations.json')
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
  const skein = new SkeinProcess(['decide', '--vectors', path, ...flags])
  const code = await skein.ended
  return { code, lines: skein.lines, stderr: skein.stderr.join('\n') }
}

const GOOD = {
  id: 'good',
  strategy: 'keepMajority',
  self: 'A',
  members: [
    { id: 'A', status: 'Up' },
    { id: 'B', status: 'Up' },
    { id: 'C', status: 'Up' },
  ],
  unreachableRecords: [['A', 'C']],
}
const ANSWER = /^good: DownUnreachable: down C \(.*2 on this side, 1 on the other\)$/

describe('skein decide', () => {
  it('prints one line for each situation, and one for each tick that acts', async () => {
    const skein = new SkeinProcess(['decide', '--vectors', VECTORS, '--json'])
    expect(await skein.ended).toBe(0)
    expect(skein.json.every((line) => 'decision' in line)).toBe(true)
    const first = skein.json[0] ?? {}
    expect(Object.keys(first)).toEqual(['id', 'decision', 'down', 'evidence'])
    expect(first).toMatchObject({ id: 'SQ-01a', decision: 'DownUnreachable', down: ['B', 'D'] })
    expect(skein.json.filter((line) => line['id'] === 'TL-04')).toMatchObject([
      { decision: 'DownUnreachable', down: ['B'], evidence: { t: 2001 } },
    ])
  })

  it('accepts abbreviated situations, and prints text', async () => {
    const { code, lines } = await decide({ vectors: [GOOD] })
    expect([code, ...lines]).toEqual([0, expect.stringMatching(ANSWER)])
  })

  it.each([
    [{ ...GOOD, strategy: 'keepEverybody' }, /strategy is "keepEverybody": expected one of staticQuorum/],
    [{ ...GOOD, strategy: 'static-quorum' }, /settings.quorumSize is missing: expected an integer from 1/],
    [{ ...GOOD, self: 'Z' }, /self is "Z": expected the id of a member: A, B, C/],
    [{ ...GOOD, members: 'A B' }, /members is "A B": expected a list/],
    [{ ...GOOD, members: [{ id: 'A', status: 'Upp' }] }, /members\[0\].status is "Upp": expected one of/],
    [{ ...GOOD, members: [...GOOD.members, ...GOOD.members] }, /members is "A": expected a unique id/],
    [{ ...GOOD, unreachableRecords: [['A']] }, /unreachableRecords\[0\]\[1\] is missing/],
    ['nothing', /is "nothing": expected an object/],
    [{ ...GOOD, id: undefined }, /id is missing/],
  ])('reports an invalid situation with its path, and evaluates the others (%#)', async (bad, what) => {
    const { code, lines } = await decide({ vectors: [bad, GOOD] })
    expect(code).toBe(1)
    expect(lines).toHaveLength(2)
    expect(lines[0]).toMatch(what)
    expect(lines[0]).toContain('invalid: vectors[0]')
    expect(lines[1]).toMatch(ANSWER)
  })

  it('reports an invalid timeline event', async () => {
    const timeline = { ...GOOD, id: 'late', events: [{ t: 0, type: 'MemberUp', ids: ['Q'] }] }
    const { code, lines } = await decide({ vectors: [GOOD], timelines: [timeline] }, '--json')
    expect(code).toBe(1)
    expect(JSON.parse(lines[1] ?? '')).toEqual({
      id: 'late',
      error: 'timelines[0].events[0].ids[0] is "Q": expected the id of a member: A, B, C',
    })
  })

  it.each([
    ['{ not json', /situations.json cannot be used: it is not JSON/],
    ['[]', /the file is \[\]: expected an object/],
    ['{}', /neither "vectors" nor "timelines"/],
    ['{"vectors":7}', /vectors is 7: expected a list/],
  ])('reports an invalid file in one line: %s', async (content, what) => {
    const { code, lines, stderr } = await decide(content)
    expect([code, lines]).toEqual([1, []])
    expect(stderr).toMatch(what)
  })

  it('quotes only the beginning of a deeply nested value, and goes on', async () => {
    const nested = '['.repeat(100_000) + ']'.repeat(100_000)
    const { code, lines } = await decide(`{"vectors":[${nested},${JSON.stringify(GOOD)}]}`)
    expect([code, ...lines]).toEqual([
      1,
      `vectors[0]: invalid: vectors[0] is ${'['.repeat(80)}...: expected an object`,
      expect.stringMatching(ANSWER),
    ])
  })

  it('reports a missing file', async () => {
    const skein = new SkeinProcess(['decide', '--vectors', join(folder, 'none')])
    expect(await skein.ended).toBe(1)
    expect(skein.stderr.join()).toMatch(/none cannot be used: ENOENT/)
  })
})

describe('a file whose values exceed the heap', () => {
  async function run(flags: readonly string[], content: object) {
    const path = join(folder, 'large.json')
    writeFileSync(path, JSON.stringify(content, null, 1).replace(/^ +/gm, ''))
    const env = { ...environment(), NODE_OPTIONS: '--max-old-space-size=64' }
    const skein = new SkeinProcess([...flags, path], { env })
    return { code: await skein.ended, lines: skein.lines.length, stderr: skein.stderr.join('\n') }
  }
  const vectors = Array(1500).fill({ ...GOOD, notes: Array(1000).fill({}) })

  it.each(['decide --vectors', 'simulate --plan'])('is refused by %s', async (command) => {
    const { stderr } = await run(command.split(' '), { vectors })
    expect(stderr).toMatch(/large\.json.*allows 2097152 bytes of JSON.*--max-old-space-size=\d+/s)
  })

  it('is answered just below the limit, even if it has only empty objects', async () => {
    expect(await run(['decide', '--vectors'], { vectors: vectors.slice(0, 480) })).toMatchObject({
      code: 0,
      lines: 480,
    })
  })
})
