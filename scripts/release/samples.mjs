// Records what the services of a release send and store while they run `exercise`. Each format needs a round trip
// in test/package/released/formats. A format whose name ends in Hex is binary.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { exercise } from './workload.mjs'

/** The formats of each topic's messages and replies. */
const TOPICS = {
  'skein:work': ['unitMessage'],
  'skein:directory': ['directoryMessage'],
  'skein:authority': ['authorityMessage', 'authorityStatus'],
  'skein:authority:index': ['indexRequest', 'indexReply'],
  'skein:standby': ['standbyCall', 'standbyAnswer'],
  'skein:lock-coordinator': ['lockReport'],
  'skein:lock-holder': ['lockNotice'],
  'skein:snapshots': ['snapshotRequest', 'snapshotReply'],
  'skein:snapshots:append': ['changeBatchHex'],
  'skein:ownership': [undefined, 'inventory'],
  'skein:view': [undefined, 'clientView'],
}
/** The format of each part of the key-value store. */
const PARTS = {
  directory: 'directoryRecord',
  units: 'term',
  sessions: 'session',
  snapshots: 'formerNames',
  changes: 'changeRecordHex',
}

/** `load` imports a file of the release. Resolves with one sample for each shape of each format. */
export async function recordSamples(load) {
  const formats = new Map()
  const note = (format, payload) => {
    const [shape, sample] = (format && payload?.length && sampleOf(format, Buffer.from(payload))) || []
    if (sample !== undefined) formats.set(format, (formats.get(format) ?? new Map()).set(shape, sample))
  }
  await observeMessages(load, note)
  await observeStorage(load, note)
  const folder = mkdtempSync(join(tmpdir(), 'skein-samples-'))
  try {
    await exercise(load, folder, (bytes) => note('objectRecord', bytes))
    for (const path of readdirSync(folder, { recursive: true })) {
      if (path.endsWith('members.json')) note('membersFile', readFileSync(join(folder, path)))
      if (path.endsWith('.snapshot')) note('snapshotFileHex', readFileSync(join(folder, path)))
    }
  } finally {
    rmSync(folder, { recursive: true })
  }
  return Object.fromEntries([...formats.keys()].sort().map((name) => [name, [...formats.get(name).values()]]))
}

async function observeMessages(load, note) {
  const { prototype } = (await load('dist/messaging/dispatch/topics.js')).TopicTable
  const { handle } = prototype
  prototype.handle = function (topic, handler, ...rest) {
    const [asked, answered] = TOPICS[topic] ?? []
    const observed = (bytes, context) => {
      note(asked, bytes)
      const reply = handler(bytes, context)
      // The caller handles a rejection.
      void Promise.allSettled([reply]).then(([{ value }]) => note(answered, value))
      return reply
    }
    return handle.call(this, topic, topic in TOPICS ? observed : handler, ...rest)
  }
}

async function observeStorage(load, note) {
  const storage = (await load('dist/services/storage/level-storage.js')).LevelStorage.prototype
  const register = (await load('dist/services/storage/register-file.js')).RegisterFile.prototype
  // In 0.3.0, one function encodes all values.
  const { decodeState, encode, encodeArbiterValue = encode } = await load('dist/services/authority/codec.js')
  const [{ part }, { write }] = [storage, register]
  storage.part = function (name) {
    const real = part.call(this, name)
    const observed = (changes) => {
      for (const { value } of changes) note(PARTS[name], value)
      return real.write(changes)
    }
    return { ...real, write: observed }
  }
  register.write = function (value) {
    note('voterState', value)
    // An arbiter would store the same record.
    const { record } = decodeState(value)
    if (record) note('arbiterValue', encodeArbiterValue({ coordinator: '0000000000000001', record }))
    return write.call(this, value)
  }
}

/** Returns the shape and the text of a sample. Undefined for the binary values beside those of a JSON format. */
function sampleOf(format, bytes) {
  if (format.endsWith('Hex')) return [bytes.length, bytes.toString('hex')]
  try {
    return [[...new Set(traitsOf(JSON.parse(bytes)))].sort().join(), `${bytes}`]
  } catch {
    return undefined
  }
}

/** The keys of a JSON value, its message type, and the prefixes of its directory keys. */
function traitsOf(value) {
  if (typeof value === 'string') return value.match(/^[a-z-]+\//) ?? []
  if (Array.isArray(value)) return value.flatMap(traitsOf)
  return Object.entries(value ?? {}).flatMap(([key, field]) => [
    key === 'type' ? field : key,
    ...traitsOf(field),
  ])
}
