/** HAProxy and nginx check health with HTTP/1.0. The tests run with uWebSockets.js installed. */
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { joinCluster } from '../../../src/node/index.js'
import { serveManagement } from '../../../src/operate/management/index.js'

test('the default server answers a health check over HTTP/1.0', async () => {
  const cluster = await joinCluster({ name: 'health', listen: '127.0.0.1:0' })
  onTestFinished(() => cluster.close())
  const { port } = await serveManagement(cluster, { listen: '127.0.0.1:0' })
  const socket = connect(port, '127.0.0.1')
  socket.write('GET /health/ready HTTP/1.0\r\n\r\n')
  expect(await text(socket)).toMatch(/^HTTP\/1\.1 200 /)
})
