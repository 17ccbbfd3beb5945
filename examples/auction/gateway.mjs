/** A gateway turns HTTP requests into calls to lots, and streams new bids to browsers. It has no disk. */
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { joinAs, log } from './join.mjs'
import { bidPlaced, getLot, openLot, placeBid } from './messages.mjs'

const { HTTP_HOST = '127.0.0.1', HTTP_PORT = '8080' } = process.env
const MESSAGES = { GET: getLot, PUT: openLot, POST: placeBid }
/** Each handler tolerates a repeated message. The timeout is longer than a failover. */
const CALL = { idempotent: true, timeoutMs: 40_000 }
const BODY_BYTES_MAX = 1024
const UNSENT_BYTES_MAX = 1_000_000

const cluster = await joinAs('gateway')
const lots = await cluster.shardedProxy('lots')

const watchers = new Set()
cluster.topic(bidPlaced).subscribe((bid) => {
  for (const watcher of watchers) {
    if (watcher.writableLength > UNSENT_BYTES_MAX) watcher.destroy()
    else if (!watcher.writableEnded) watcher.write(`data: ${JSON.stringify(bid)}\n\n`)
  }
})

function watch(response) {
  response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
  watchers.add(response.on('close', () => watchers.delete(response)))
}

async function callLot(request) {
  const id = /^\/lots\/([\w-]{1,64})$/.exec(request.url)?.[1]
  const type = MESSAGES[request.method]
  if (id === undefined || type === undefined) return [404, { error: 'no such route' }]
  if (type !== getLot && !(Number(request.headers['content-length']) <= BODY_BYTES_MAX))
    return [413, { error: `send a content-length of at most ${BODY_BYTES_MAX}` }]
  const input = type === getLot ? undefined : await json(request)
  return [200, await lots.entity(id).request(type, input, CALL)]
}

function failure(error) {
  if (error.cause?.code === 'BID_REFUSED') return [409, { error: error.cause.message }]
  if (error instanceof SyntaxError || error.code === 'ERR_SKEIN_INVALID_MESSAGE')
    return [400, { error: error.message }]
  log.warn({ err: error }, 'a call to a lot failed')
  return [503, { error: error.code, maybeHandled: error.maybeHandled }]
}

const server = createServer(async (request, response) => {
  if (request.url === '/bids') return watch(response)
  const [status, body] = await callLot(request).catch(failure)
  if (!server.listening) response.setHeader('connection', 'close')
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`)
})
server.listen(Number(HTTP_PORT), HTTP_HOST, () => log.info('the gateway is ready'))

// Finish the accepted requests while this node can still call the workers.
cluster.beforeExit(() => {
  for (const watcher of watchers) watcher.destroy()
  return new Promise((resolve) => server.close(resolve))
})
