/** `skein entities` against an embedded node, over its control socket and its management server. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { inexactNumberIn } from '../../src/base/options/json-text.js'
import { readPages } from '../../src/cli/operate/entity-file.js'
import { type Cluster, joinCluster, manual, serveControl } from '../../src/node/index.js'
import { serveManagement } from '../../src/operate/management/index.js'
import { silent } from '../../src/transport/network-options.js'
import { folderForFile } from '../support/folders.js'
import { environment, SkeinProcess } from './process.js'
import { REFUSED_FORMS, SAVED_FORMS } from './saved-forms.js'

const [TOKEN, READ_TOKEN] = ['w'.repeat(32), 'r'.repeat(32)]
const ENTITIES = [
  { id: 'añña', state: { note: 'confidential\n\x1b[2J\x9b\u2028\ufeff' }, version: 3, alarmAtMs: 4e12 },
  ...[...'bcd'].map((id) => ({ id, state: { note: id.repeat(300_000) } })),
]
const logged: unknown[] = []
let node: Cluster
let file: string
let bySocket: string[]
let byUrl: string[]

beforeAll(async () => {
  const folder = folderForFile()
  file = join(folder, 'export.jsonl')
  node = await joinCluster({
    name: 'shop',
    listen: '127.0.0.1:0',
    downing: manual(),
    dataDir: join(folder, 'data'),
  })
  for (const shards of [1, 2, 3]) node.sharded(`carts${shards}`, { shards, state: {}, handle() {} })
  await node.operator.entities('carts1').import(ENTITIES)
  const logger = { ...silent, info: (fields: object) => void logged.push(fields) }
  const server = await serveManagement(node, {
    listen: '127.0.0.1:0',
    token: TOKEN,
    readToken: READ_TOKEN,
    logger,
  })
  byUrl = ['--url', server.url]
  bySocket = ['--agent', (await serveControl(node, { path: join(folder, 'control') })).path]
})
afterAll(() => node.close())

async function skein(words: readonly string[], token = TOKEN, env = {}) {
  const child = new SkeinProcess(['entities', ...words], {
    env: { ...environment(), SKEIN_TOKEN: token, ...env },
  })
  return { exit: await child.ended, lines: child.lines, error: child.stderr.join('\n') }
}

test.each([
  ['the control socket', 'carts2'],
  ['HTTP', 'carts3'],
])('an export and import over %s keeps every character', async (way, name) => {
  const via = way === 'HTTP' ? byUrl : bySocket
  const { lines } = await skein(['export', 'carts1', ...via])
  expect(lines.join('')).not.toMatch(/\p{Cc}/u)
  writeFileSync(file, lines.join('\n'))
  expect(await skein(['import', name, file, '--json', ...via])).toEqual({
    exit: 0,
    lines: ['{"imported":4}'],
    error: '',
  })
  for (const entity of ENTITIES) expect(await node.operator.entities(name).show(entity.id)).toEqual(entity)
  expect(JSON.stringify(logged)).not.toContain('confidential')
})

test('list, show and delete', async () => {
  await node.operator.entities('carts1').import([{ id: 'e', state: { n: 1 }, version: 2, alarmAtMs: 4e12 }])
  expect((await skein(['show', 'carts1', 'e', ...byUrl])).lines).toEqual([
    'entity "e" of "carts1", version 2, alarm at 2096-10-02T07:06:40.000Z',
    '{',
    '  "n": 1',
    '}',
  ])
  expect((await skein(['delete', 'carts1', 'e', ...byUrl])).lines).toEqual([
    'entity "e" of "carts1" is deleted',
  ])
  expect((await skein(['list', 'carts1', ...byUrl])).lines).toEqual(ENTITIES.map(({ id }) => id))
})

test('messages and delete-message', async () => {
  const handle = (_state: object, bytes: Uint8Array): undefined => {
    if (bytes.length > 0) throw new Error('frozen\x1b[2J')
    wallets.entity('ben').send('confidential')
  }
  const wallets = node.sharded('wallets', { shards: 2, state: {}, handle })
  await wallets.entity('anna').request('')
  await vi.waitUntil(() => node.operator.faults().length > 0, 30_000)
  const [heading, row] = (await skein(['messages', 'wallets', 'ben', ...bySocket])).lines
  expect(heading).toMatch(/^MESSAGE +ENTITY +STATE/)
  expect(row).toMatch(/ ben +parked .* wallets\/ben .*frozen\P{Cc}*$/u)
  expect(await skein(['messages', 'wallets', ...byUrl], READ_TOKEN)).toMatchObject({ exit: 1, lines: [] })
  const { id, payload } = JSON.parse((await skein(['messages', 'wallets', '--json', ...byUrl])).lines[0]!)
  expect(payload).toBe('confidential')
  expect((await skein(['delete-message', 'wallets', id, '--json', ...byUrl])).lines).toEqual([
    '{"deleted":1}',
  ])
  expect((await skein(['messages', 'wallets', ...byUrl])).lines).toEqual(['no pending or parked messages'])
  expect(JSON.stringify(logged)).not.toContain('confidential')
})

test('the read token does not show a state', async () => {
  expect(await skein(['export', 'carts1', ...byUrl], READ_TOKEN)).toEqual({
    exit: 1,
    lines: [],
    error: expect.stringContaining('rejected the token'),
  })
})

test('a truncated file changes nothing', async () => {
  writeFileSync(file, `${JSON.stringify({ ...ENTITIES[1], id: 'new' })}\n{"id":"f","sta`)
  expect(await skein(['import', 'carts1', file, ...bySocket])).toMatchObject({
    exit: 2,
    error: expect.stringMatching(/line 2 of .* not JSON.* Nothing changed/),
  })
  expect(await node.operator.entities('carts1').show('new')).toBeUndefined()
})

test('an import accepts a state that exceeds the buffer for a unit', async () => {
  const state = { note: 'z'.repeat(17 * 2 ** 20) }
  await node
    .sharded('large', { shards: 1, state: () => state, handle() {} })
    .entity('z')
    .request('')
  node.sharded('large-copy', { shards: 1, state: {}, handle() {} })
  writeFileSync(file, (await skein(['export', 'large', ...bySocket])).lines.join('\n'))
  expect(await skein(['import', 'large-copy', file, ...byUrl])).toMatchObject({ exit: 0, error: '' })
  expect((await node.operator.entities('large-copy').show('z'))?.state).toEqual(state)
})

const LINE_FORMS = Object.entries(SAVED_FORMS).filter(([name]) => name !== 'CR alone')

test.each(LINE_FORMS)('a file with %s reads like a clean one', async (_, save) => {
  const entities = [
    { id: 'é', state: {} },
    { id: 'b', base64: 'AA==' },
  ]
  writeFileSync(file, save(entities.map((entity) => `${JSON.stringify(entity)}\n`).join('')))
  expect((await readPages(file).next()).value.entities).toEqual(entities)
})

test.each(Object.entries(REFUSED_FORMS))('a file in %s is refused', async (_, save) => {
  writeFileSync(file, save('{"id":"é","state":{}}\n'))
  await expect(readPages(file).next()).rejects.toThrow(/line 1 of .* not UTF-8 text/)
})

test.each([
  ['number', '{"n":9007199254740993}'],
  ['kind', '[]'],
  ['heap', `{"note":"€${'x'.repeat(9_000_000)}"}`],
  ['heap', `{"list":[${'{},'.repeat(2_000_000)}{}]}`],
])('a line that is refused for its %s changes nothing', async (word, state) => {
  writeFileSync(file, `${JSON.stringify({ ...ENTITIES[1], id: 'new' })}\n\n{"id":"f","state":${state}}`)
  const env = { NODE_OPTIONS: '--max-old-space-size=96' }
  expect(await skein(['import', 'carts1', file, ...bySocket], TOKEN, env)).toMatchObject({
    exit: 2,
    error: expect.stringMatching(`line 3 of .* ${word} .* Nothing changed`),
  })
  expect(await node.operator.entities('carts1').show('new')).toBeUndefined()
})

test('a large table with long decimals is imported within a small heap', async () => {
  const ids = Array.from({ length: 250_000 }, (_, id) => `"u${id}":1`)
  writeFileSync(file, `{"id":"table","state":{"mean":4.3333333333333333,"ids":{${ids}}}}`)
  const env = { NODE_OPTIONS: '--max-old-space-size=128' }
  const tables = node.sharded('tables', { shards: 1, state: {}, handle() {} })
  await tables.entity('table').request('')
  expect(await skein(['import', 'tables', file, ...bySocket], TOKEN, env)).toMatchObject({ exit: 0 })
  expect((await node.operator.entities('tables').show('table'))?.state).toHaveProperty('mean', 13 / 3)
})

test('the management server refuses an inexact number', async () => {
  const response = await fetch(`${byUrl[1]}/cluster/entities`, {
    method: 'POST',
    headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
    body: '{"action":"import","name":"carts1","entities":[{"id":"new","state":{"n":9007199254740993}}]}',
  })
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('exactly')])
})

test('the management server refuses a body that is not UTF-8', async () => {
  const response = await fetch(`${byUrl[1]}/cluster/entities`, {
    method: 'POST',
    headers: { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' },
    body: Buffer.from('{"action":"import","name":"carts1","entities":[{"id":"Zoë","state":{}}]}', 'latin1'),
  })
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('not UTF-8')])
})

test('an import names the lines that will be migrated', async () => {
  node.sharded('orders', { shards: 2, state: {}, version: 2, migrate: () => ({}), handle() {} })
  const lines = [undefined, 1, 2, 0, 3].map((version, id) =>
    JSON.stringify({ id: `${id}`, state: {}, version }),
  )
  writeFileSync(file, lines.join('\n'))
  expect(await skein(['import', 'orders', file, ...byUrl])).toMatchObject({
    exit: 0,
    error: expect.stringContaining('lines 1-2, 4 will be migrated to version 2'),
  })
})

test('an export warns of an entity whose current state it lacks', async () => {
  const factory = () => ({ handle() {}, snapshot: () => Promise.reject(new Error('broken')) })
  await node.sharded('rooms', { shards: 1, remember: true, autoSave: false, factory }).entity('a').request('')
  expect((await skein(['export', 'rooms', ...byUrl])).error).toMatch(/"a" is busy or cannot be serialized/)
})

test('a fraction may be rounded, and an integer may not', () => {
  const exact = ['-0.0', '1.10', '1E3', '1e+21', '9007199254740992', '6.0221407599999999e23', '"\\"1e400"']
  const rounded = ['0.1234567890123456789', '1e-400', '0.99999999999999999999', '9007199254740993.5']
  const changed = [
    '-9007199254740993',
    '1152921504606846976',
    '9007199254740993.0',
    '9.007199254740993e15',
    '1e400',
  ]
  const all = [...exact, ...rounded, ...changed]
  expect(all.filter((text) => inexactNumberIn(`["\\\\",${text}]`))).toEqual(changed)
})
