import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeMessage, encodeMessage } from '../../../src/services/directory/codec.js'
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { BUCKETS, isName, jsonOf } from '../../../src/services/directory/record.js'
import { Replica } from '../../../src/services/directory/replica.js'
import type { DirectoryMessage, WireRecord } from '../../../src/services/directory/replica-io.js'

const { keyBytesMax, valueBytesMax, messageBytesMax, chunkBytes } = DIRECTORY_LIMITS

const hash = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n })
const name = fc
  .oneof(fc.string({ unit: 'binary', minLength: 1, maxLength: 20 }), fc.constant('unit/x'))
  .filter((text) => isName(text, 255))
const version = fc.integer({ min: 1, max: DIRECTORY_LIMITS.versionMax })

const record: fc.Arbitrary<WireRecord> = fc
  .tuple(name, version, name, fc.option(fc.jsonValue()), fc.nat())
  .map(([key, version, author, given, removedForMs]) => {
    const json = given === null ? undefined : jsonOf(given)
    if (json === undefined)
      return { record: { key, version, author, value: undefined }, text: '', removedForMs }
    return { record: { key, version, author, value: json.value }, text: json.text, removedForMs: 0 }
  })

const message: fc.Arbitrary<DirectoryMessage> = fc.oneof(
  fc.record({
    type: fc.constant('compare' as const),
    digest: hash,
    isWhole: fc.boolean(),
    isAnswer: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('buckets' as const),
    buckets: fc.array(fc.tuple(fc.nat(BUCKETS - 1), hash)).map((all) => new Map(all)),
    isAnswer: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('records' as const),
    digest: hash,
    records: fc.array(record, { maxLength: 5 }),
    part: fc.constantFrom('news' as const, 'more' as const, 'last' as const),
  }),
)

describe('messages of the directory', () => {
  it('round-trip', () => {
    fc.assert(
      fc.property(message, (sent) => {
        expect(decodeMessage(encodeMessage(sent))).toEqual(sent)
      }),
      { numRuns: 500 },
    )
  })

  it('decode to a valid message or undefined when corrupted', () => {
    let accepted = 0
    fc.assert(
      fc.property(
        message,
        fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 3 }),
        (sent, flips) => {
          const bytes = Uint8Array.from(encodeMessage(sent))
          for (const [at, byte] of flips) bytes[at % bytes.length] = byte
          const read = decodeMessage(bytes)
          if (read === undefined) return
          accepted += 1
          expect(decodeMessage(encodeMessage(read))).toEqual(read)
          const replica = new Replica({ self: '1', author: 'a', random: () => 0 })
          replica.handle([{ type: 'message', from: '2', message: read }], 0)
        },
      ),
      { numRuns: 2000 },
    )
    expect(accepted).toBeGreaterThan(0)
  })

  it('are rejected when malformed', () => {
    const records = (...plain: unknown[]) => ({
      type: 'records',
      digest: '0'.repeat(16),
      records: [plain],
      part: 'last',
    })
    const nonsense = [
      null,
      [],
      { type: 'compare', digest: 'x', isWhole: true, isAnswer: true },
      { type: 'buckets', buckets: [[BUCKETS, '0'.repeat(16)]], isAnswer: true },
      records('k', 0, 'a', 1),
      records('k', 1.5, 'a', 1),
      records('k', DIRECTORY_LIMITS.versionMax + 1, 'a', 1),
      records('', 1, 'a', 1),
      records('k\n', 1, 'a', 1),
      records('k'.repeat(keyBytesMax + 1), 1, 'a', 1),
      records('k', 1, 'a'.repeat(256), 1),
      records('k', 1, 'a', 'v'.repeat(valueBytesMax - 1)),
      records('k', 1, 'a', 1, 5),
      records('k', 1, 'a', null, -1),
    ]
    const read = nonsense.map((plain) => decodeMessage(Buffer.from(JSON.stringify(plain))))
    expect(read).toEqual(nonsense.map(() => undefined))
    expect(decodeMessage(Buffer.from(`"${'['.repeat(messageBytesMax)}`))).toBeUndefined()
    // Nested too deeply to be serialised again.
    expect(
      decodeMessage(
        Buffer.from(
          JSON.stringify(records('k', 1, 'a', 0)).replace(
            ',0]',
            `,${'['.repeat(30_000)}${']'.repeat(30_000)}]`,
          ),
        ),
      ),
    ).toBeUndefined()
  })
})

describe('the bounds of the directory', () => {
  /** A value whose JSON has so many bytes. */
  const longValue = (bytes: number): JsonValue => 'v'.repeat(bytes - 2)

  it('replicates a maximum-size value within the message limit', () => {
    expect(jsonOf(longValue(valueBytesMax + 1))).toBeUndefined()
    const replica = new Replica({ self: '1', author: '"'.repeat(255), random: () => 0 })
    replica.handle(
      [
        { type: 'joined', isAlone: true },
        { type: 'members', others: ['2'] },
      ],
      0,
    )
    for (let i = 0; i < 20; i++) {
      const json = jsonOf(longValue(i % 2 === 0 ? valueBytesMax : chunkBytes / 10))
      if (json === undefined) throw new Error('a value of the longest kind was refused')
      replica.handle(
        [{ type: 'write', key: `${'"'.repeat(keyBytesMax - 2)}${String(i).padStart(2, '0')}`, ...json }],
        0,
      )
    }
    const sent = replica
      .handle([], 10)
      .flatMap((effect) => (effect.type === 'send' ? encodeMessage(effect.message) : []))
    expect(Math.max(...sent.map(({ length }) => length))).toBeLessThanOrEqual(messageBytesMax)
    const records = sent.flatMap((bytes) => {
      const read = decodeMessage(bytes)
      return read?.type === 'records' ? read.records : []
    })
    expect(records).toHaveLength(20)
  })

  it('limits local writes, and allows replicated ones to overshoot', () => {
    const replica = new Replica({ self: '1', author: 'a', random: () => 0 })
    const json = jsonOf(longValue(valueBytesMax))
    if (json === undefined) throw new Error('a value of the longest kind was refused')
    let count = 0
    while (replica.hasRoom(`k${count}`, json.text)) {
      replica.handle([{ type: 'write', key: `k${count}`, ...json }], 0)
      count += 1
    }
    expect(count).toBe(Math.floor(DIRECTORY_LIMITS.bytesMax / (valueBytesMax + 16)))
    expect(replica.hasRoom('k0', json.text)).toBe(true)
    const theirs: WireRecord = {
      record: { key: 'theirs', version: 1, author: 'b', value: json.value },
      text: json.text,
      removedForMs: 0,
    }
    const message: DirectoryMessage = { type: 'records', digest: 0n, records: [theirs], part: 'news' }
    replica.handle([{ type: 'message', from: '2', message }], 0)
    expect(replica.get('theirs')).toBeDefined()
  })
})
