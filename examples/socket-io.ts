// A Socket.IO chat whose rooms span all processes, without Redis.
import { createServer } from 'node:http'
import { joinCluster } from 'skein'
import { createAdapter } from 'skein/socket.io'
import { Server } from 'socket.io'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'chat', ...options })
const http = createServer()
const io = new Server(http, { adapter: createAdapter(cluster) })

io.on('connection', (socket) => {
  const room = `room:${socket.handshake.query['room'] ?? 'lobby'}`
  socket.data.name = `${socket.handshake.query['name'] ?? 'somebody'}`
  socket.join(room)
  socket.on('say', (line) => io.to(room).emit('said', socket.data.name, line))
  socket.on('who', async () => {
    // Returns the sockets of all reachable servers, without waiting for a crashed one.
    const sockets = await io.in(room).fetchSockets().catch(console.warn)
    if (sockets) socket.emit('present', sockets.map(({ data }) => data.name).sort())
  })
})
http.listen(Number(PORT), '127.0.0.1', () => console.log('serving %j', http.address()))

cluster.beforeExit(() => io.close())
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))
