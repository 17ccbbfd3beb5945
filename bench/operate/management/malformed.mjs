// Malformed and unauthorized requests, each sent on its own connection. None may succeed.
import { randomBytes } from 'node:crypto'

const request = (line, headers = [], body = '') =>
  Buffer.from(`${line}\r\n${['Host: 127.0.0.1', ...headers].join('\r\n')}\r\n\r\n${body}`, 'latin1')

const down = '{"node":"served"}'

const post = (path, headers, body = down) =>
  request(`POST ${path} HTTP/1.1`, [`Content-Length: ${Buffer.byteLength(body)}`, ...headers], body)

const UPGRADE = ['Upgrade: websocket', 'Connection: Upgrade', 'Sec-WebSocket-Version: 13']
const KEY = `Sec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}`

/** A valid WebSocket upgrade, followed by these bytes. */
const frames = (...bytes) =>
  Buffer.concat([request('GET /events HTTP/1.1', [...UPGRADE, KEY]), Buffer.from(bytes)])

export const MALFORMED = {
  noise: () => randomBytes(200),
  wrongVersion: () => request('GET /health/alive HTTP/9.9'),
  noHost: () => Buffer.from('GET /cluster/members HTTP/1.1\r\n\r\n'),
  controlCharacters: () => request('GET /cluster/members HTTP/1.1', ['X: a\u0000b', 'Y\u0001: c']),
  strangeMethod: () => request('BREW /cluster/members HTTP/1.1'),
  negativeLength: () => request('POST /cluster/down HTTP/1.1', ['Content-Length: -1'], down),
  twoLengths: () => request('POST /cluster/down HTTP/1.1', ['Content-Length: 3', 'Content-Length: 17'], down),
  lengthAndChunks: () => post('/cluster/down', ['Transfer-Encoding: chunked']),
  badChunk: () =>
    request('POST /cluster/down HTTP/1.1', ['Transfer-Encoding: chunked'], 'zz\r\nabc\r\n0\r\n\r\n'),
  parentFolder: () => request('GET /assets/../../../../etc/passwd HTTP/1.1'),
  parentFolderEscaped: () => request('GET /assets/%2e%2e%2f%2e%2e%2fpackage.json HTTP/1.1'),
  parentFolderTwiceEscaped: () => request('GET /assets/%252e%252e%252fpackage.json HTTP/1.1'),
  badEscape: () => request('GET /cluster/members/%ff%zz HTTP/1.1'),
  prototype: () => request('GET /__proto__ HTTP/1.1'),
  otherHost: () => request('GET http://elsewhere.example/cluster/members HTTP/1.1'),
  longPath: () => request(`GET /${'a'.repeat(3000)} HTTP/1.1`),
  noToken: () => post('/cluster/down', ['Content-Type: application/json']),
  wrongToken: () =>
    post('/cluster/down', ['Content-Type: application/json', 'Authorization: Bearer wrong-wrong-wrong']),
  emptyToken: () => post('/cluster/leave', ['Content-Type: application/json', 'Authorization: Bearer ']),
  tokenInQuery: () => post('/cluster/down?token=a-token-of-the-bench', ['Content-Type: application/json']),
  webSocketWithoutKey: () => request('GET /events HTTP/1.1', UPGRADE),
  webSocketElsewhere: () => request('GET /nothing HTTP/1.1', [...UPGRADE, KEY]),
  foreignPage: () => request('GET /events HTTP/1.1', [...UPGRADE, KEY, 'Origin: https://elsewhere.example']),
  unmaskedFrame: () => frames(0x81, 0x02, 0x68, 0x69),
  reservedOpcode: () => frames(0x83, 0x80, 0, 0, 0, 0),
  reservedBits: () => frames(0xf1, 0x80, 0, 0, 0, 0),
  endlessFrame: () => frames(0x82, 0xff, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0),
  longPing: () => frames(0x89, 0xfe, 0x04, 0x00, 0, 0, 0, 0),
  loneContinuation: () => frames(0x80, 0x80, 0, 0, 0, 0),
}

/** Requests of 1 MiB: one long header, many headers, or a long body. */
export const HUGE = {
  longHeader: () => request('GET /cluster/members HTTP/1.1', [`X: ${'y'.repeat(1 << 20)}`]),
  manyHeaders: () => request('GET /cluster/members HTTP/1.1', Array(1 << 17).fill('X: yzab')),
  longBody: () =>
    post(
      '/cluster/down',
      ['Content-Type: application/json', 'Authorization: Bearer wrong-wrong-wrong'],
      'a'.repeat(1 << 20),
    ),
}
