// Slow clients that send one header per second and never finish their request. They reconnect when closed.
import { connect } from 'node:net'
import { serve } from '../../lib/serve.mjs'

const { port, count, from } = JSON.parse(process.argv[2])
let closed = 0

function connectSlowly() {
  const socket = connect({ port, host: '127.0.0.1', localAddress: from })
  socket.write('GET /cluster/members HTTP/1.1\r\nHost: 127.0.0.1\r\n')
  const timer = setInterval(() => socket.write('X: y\r\n'), 1000)
  socket.on('error', () => {})
  socket.on('close', () => {
    clearInterval(timer)
    closed += 1
    setTimeout(connectSlowly, 100)
  })
}

for (let i = 0; i < count; i++) connectSlowly()
serve({ report: () => ({ closed }) })
