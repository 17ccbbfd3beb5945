/** `skein call` as a process, against a transport and a member. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createTransport, joinCluster, type MessageTransport, message } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'
import { folderForFile } from '../support/folders.js'
import { CLI, environment } from './process.js'

const secret = 'the secret of this test'
const ESCAPES = '\x1b[2J\x9b\u202e'
const folder = folderForFile()

function fileOf(name: string, content: string): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

const SECRET_FILE = fileOf('secret', `${secret}\n`)

function setup(node: Pick<MessageTransport, 'handle' | 'handleStream'>): void {
  const price = message('price', { input: z.object({ sku: z.string() }) })
  node.handle(price, ({ sku }, { headers }) => ({ sku, headers }))
  node.handle(message('escapes'), (fails) => {
    if (fails) throw Object.assign(new TypeError(ESCAPES), { code: ESCAPES })
    return ESCAPES
  })
  const find = message('find', { errors: { NOT_FOUND: z.object({ id: z.string() }) } })
  node.handle(find, () => {
    throw find.error('NOT_FOUND', { id: '7' })
  })
  node.handle(message('never'), () => new Promise(() => {}))
  node.handle(message('rich', { encoding: 'structured' }), (value) => new Map([[value, 2n ** 64n]]))
  node.handle('bytes', (bytes) => Uint8Array.from(bytes))
  node.handleStream(message<number, number>('count', { stream: 'server' }), async function* (end) {
    for (let count = 0; count < end; count++) yield count
  })
  node.handleStream(message('echo', { stream: 'bidi' }), async function* (values) {
    yield* values
  })
  node.handleStream('file', async function* () {
    yield Buffer.from('plain')
  })
}

let service: MessageTransport

beforeAll(async () => {
  service = await createTransport({ listen: '127.0.0.1:0', secret, setup, logger: silent })
})

afterAll(() => service.close())

/** Standard input stays open unless `input` is given. */
function call(words: readonly string[], input?: string | Buffer, port = service.address.port) {
  const env = { ...environment(), SKEIN_SECRET_FILE: SECRET_FILE }
  return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    const all = [CLI, 'call', `127.0.0.1:${port}`, ...words]
    const { stdin } = execFile(process.execPath, all, { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    )
    if (input !== undefined) stdin!.on('error', () => {}).end(input)
  })
}

it.each([
  [secret, 'no handler'],
  ['', 'SKEIN_SECRET is invalid: it is empty'],
])('reads the SKEIN_SECRET %j', async (value, text) => {
  const words = [CLI, 'call', `127.0.0.1:${service.address.port}`, 'unknown', '1']
  const env = { ...environment(), SKEIN_SECRET: value }
  await expect(promisify(execFile)(process.execPath, words, { env })).rejects.toThrow(text)
})

describe.concurrent('skein call', () => {
  it.for<readonly [string, readonly string[], string | undefined, string]>([
    [
      'a request with headers',
      ['price', '-', '-H', 'tenant: acme', '--header-file', fileOf('headers', 'token: a=b\n')],
      '{\n  "sku": "pear"\n}\n',
      '{"sku":"pear","headers":{"token":"a=b","tenant":"acme"}}\n',
    ],
    ['large integers', ['bytes', '12345678901234567890'], undefined, '12345678901234567890\n'],
    ['control characters', ['escapes'], undefined, '"\\u001b[2J\\u009b\\u202e"\n'],
    [
      'structured values',
      ['rich', '1', '--encoding', 'structured'],
      undefined,
      '[[1,"18446744073709551616"]]\n',
    ],
    ['bytes', ['bytes', '/wE=', '--encoding', 'base64'], undefined, '"/wE="\n'],
    ['a server stream', ['count', '3'], undefined, '0\n1\n2\n'],
    ['a stream in both directions', ['echo', '-', '--stream'], '1\r\n\n{"a":2}', '1\n{"a":2}\n'],
    ['a stream of bytes that ends before its input', ['file', '-', '--raw'], undefined, '"plain"\n'],
  ])('prints %s', async ([, words, input, stdout]) => {
    expect(await call(words, input)).toEqual({ code: 0, stdout, stderr: '' })
  })

  it.for<readonly [number, readonly string[], string]>([
    [1, ['escapes', 'true'], '\\u001b[2J\\u009b\\u202e\n  name: TypeError\n  code: \\u001b'],
    [2, ['price', '{sku}'], 'not valid JSON'],
    [5, ['count', '1', '--stream', '--secret-file', fileOf('wrong', 'x'.repeat(16))], 'its secret differs'],
    [6, ['prize'], 'no handler'],
    [7, ['never', '--timeout-ms', '1000'], 'ERR_SKEIN_TIMEOUT'],
    [8, ['price', '{}', '--json'], '"path":["sku"]'],
    [9, ['find'], '  code: NOT_FOUND\n  details: {"id":"7"}\n'],
  ])('exits with %i for %j', async ([code, words, text]) => {
    expect(await call(words)).toEqual({ code, stdout: '', stderr: expect.stringContaining(text) })
  })

  it.each([['price'], ['echo', '--stream']])(
    'refuses input for %s that is not UTF-8',
    async (topic, ...flags) => {
      const input = Buffer.concat([Buffer.from('{"sku":"Zoë caf'), Buffer.of(0xe9), Buffer.from('"}')])
      expect(await call([topic, '-', ...flags], input)).toMatchObject({
        code: 2,
        stdout: '',
        stderr: expect.stringMatching(/standard input cannot be read: it is not UTF-8\s+text/),
      })
    },
  )

  it('refuses more than 64 MiB of input', async () => {
    const result = await call(['bytes', '-'], Buffer.alloc(2 ** 26 + 1, '1'))
    expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('64 MiB') })
  })

  it('reaches a member, and exits with 4 once it has gone', async () => {
    const member = await joinCluster({ name: 'shop', listen: '127.0.0.1:0', secret, setup, logger: silent })
    const { port } = member.self.address
    const words = ['count', '1', '--stream', '--cluster', 'shop']
    const result = await call(words, undefined, port)
    await member.close()
    expect(result).toMatchObject({ code: 0, stdout: '0\n' })
    expect(await call(words, undefined, port)).toMatchObject({
      code: 4,
      stderr: expect.stringContaining('refused'),
    })
  })
})
