// One Socket.IO client for each server of a run.
import { io } from 'socket.io-client'
import { latencyOf, PAYLOAD } from './measure.mjs'

let clients
const heard = [0, 0, 0]
const next = (client, event) => new Promise((resolve) => client.once(event, resolve))

export async function start(urls) {
  clients = urls.map((url) => io(url, { transports: ['websocket'], reconnection: false }))
  for (const [index, client] of clients.entries())
    client.on('ask', (value, ack) => ack(value)).on('counted', () => heard[index]++)
  await Promise.all(clients.map((client) => next(client, 'connect')))
}

export function latency(forMs) {
  const [from, to] = clients
  return latencyOf(() => from.emit('pass', to.id, PAYLOAD) && next(to, 'passed'), forMs)
}

export const heardAt = (index) => heard[index]
