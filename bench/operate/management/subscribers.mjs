// Runs many event subscribers in a separate process, so that their cost is not charged to the server.
import { get } from 'node:http'
import { WebSocket } from 'ws'
import { serve } from '../../lib/serve.mjs'

const { port, count, form } = JSON.parse(process.argv[2])
let items = 0
let closed = 0

function occurrences(bytes, byte) {
  let found = 0
  for (let at = bytes.indexOf(byte); at !== -1; at = bytes.indexOf(byte, at + 1)) found += 1
  return found
}

function overWebSocket(open, failed) {
  const query = form === 'lines' ? '?format=lines' : ''
  const options = { perMessageDeflate: false, skipUTF8Validation: true }
  new WebSocket(`ws://127.0.0.1:${port}/events${query}`, options)
    .on('message', (data) => {
      items += form === 'lines' ? 1 + occurrences(data, 0x0a) : 1
    })
    .on('close', () => {
      closed += 1
    })
    .once('message', open)
    .once('error', failed)
}

function asEventStream(open, failed) {
  const headers = { accept: 'text/event-stream' }
  get({ host: '127.0.0.1', port, path: '/events', headers, agent: false }, (answer) => {
    answer
      .on('data', (data) => {
        // Two line breaks end an event. They also end a keep-alive, but those are rare.
        items += occurrences(data, 0x0a) / 2
      })
      .on('close', () => {
        closed += 1
      })
      .once('data', open)
  }).once('error', failed)
}

const follow = form === 'stream' ? asEventStream : overWebSocket
await Promise.all(Array.from({ length: count }, () => new Promise(follow)))
serve({ report: () => ({ items, closed }) })
