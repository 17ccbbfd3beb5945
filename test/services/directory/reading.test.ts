/** Boundary cases of the directory's parsers. */
import { expect, it } from 'vitest'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import { decodeMessage, plainRecord, readRecord } from '../../../src/services/directory/codec.js'
import { fieldsOf, readImpostor, readNodeRecord } from '../../../src/services/directory/known-node.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { carried } from './records.js'

const { versionMax, messageBytesMax, valueBytesMax } = DIRECTORY_LIMITS
const digest = '0'.repeat(16)
const decode = (plain: unknown, length = 0) =>
  decodeMessage(Buffer.from(JSON.stringify(plain).padEnd(length)))
/** With one field at a time of the wrong kind. */
const spoiled = <T extends object>(sound: T) =>
  Object.keys(sound).map((field) => ({ ...sound, [field]: null }))

it('a record may be as long as its bounds say, and no longer', () => {
  const [key, author, value] = [
    'k'.repeat(512),
    'a'.repeat(CORE_LIMITS.nodeIdBytesMax),
    'ü'.repeat(valueBytesMax / 2 - 1),
  ]
  const sound: unknown[] = [key, versionMax, author, value]
  expect(readRecord(sound)?.record).toEqual({ key, version: versionMax, author, value })
  const wrong = [
    ['', 1, 'ü'.repeat(257), 'a\n', '\ud800'],
    [0, -1, 1.5, '1', versionMax + 1],
    ['', `${author}a`],
    [`${value}x`, undefined, 1n],
  ]
  for (const [at, fields] of wrong.entries())
    for (const field of fields) expect(readRecord(sound.with(at, field))).toBeUndefined()
})

it('a tombstone has no value, and an age in whole milliseconds', () => {
  expect(readRecord(plainRecord(carried('k', undefined, 1, 0.4)))).toEqual(carried('k'))
  for (const rest of [[], [1, 0], [null, -1], [null, '0'], [null, 0, 0]])
    expect(readRecord(['k', 1, 'a', ...rest])).toBeUndefined()
})

it.each([
  { type: 'compare', digest, isWhole: true, isAnswer: false },
  {
    type: 'buckets',
    buckets: [
      [0, digest],
      [255, digest],
    ],
    isAnswer: true,
  },
  { type: 'records', digest, records: [], part: 'more' },
])('$type needs each of its fields, and has a bounded length', (sound) => {
  expect([decode(sound, messageBytesMax)?.type, decode(sound, messageBytesMax + 1)]).toEqual([
    sound.type,
    undefined,
  ])
  for (const plain of [null, ...spoiled(sound)]) expect(decode(plain)).toBeUndefined()
})

it('one malformed bucket invalidates the message', () => {
  for (const bucket of [1, [256, digest], [-1, digest], [1, `${digest}0`], [1, '0'], [1, [digest]]])
    expect(decode({ type: 'buckets', buckets: [[0, digest], bucket], isAnswer: true })).toBeUndefined()
})

it('a node record needs all its fields', () => {
  const note = { uid: 'u', address: 'h:1', roles: ['r'], seenAtMs: 1 }
  expect([readNodeRecord({ ...note, more: 1 }), fieldsOf([1]), fieldsOf('text')]).toEqual([note, {}, {}])
  for (const value of [null, ...spoiled(note), { ...note, roles: ['r', 1] }])
    expect(readNodeRecord(value)).toBeUndefined()
})

it('an impostor record needs both nodes', () => {
  const sound = { nodeId: 'n', uid: 'u', address: 'h:1' }
  for (const wrong of [...spoiled(sound), { ...sound, address: 'h' }])
    expect([readImpostor({ node: sound, by: wrong }), readImpostor({ node: wrong, by: sound })]).toEqual([
      undefined,
      undefined,
    ])
})
