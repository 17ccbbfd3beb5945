/** Sends SIGTERM to the graceful-shutdown example during a request. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import { joinCluster, keepMajority } from '../../../src/node/index.js'

const EXAMPLE = fileURLToPath(new URL('../../../examples/graceful-shutdown.mjs', import.meta.url))

test('on SIGTERM the service finishes accepted requests, leaves, and exits with 0', async () => {
  const peer = await joinCluster({ name: 'shop', listen: '127.0.0.1:0', downing: keepMajority() })
  const removal = new Promise((done) => peer.on('memberRemoved', ({ cause }) => done(cause)))
  const env = { ...process.env, LISTEN: '127.0.0.1:0', SEEDS: formatAddress(peer.self.address), PORT: '0' }
  const child = spawn(process.execPath, [EXAMPLE], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const exit = once(child, 'exit')
  try {
    const printed: string[] = []
    const lines = createInterface(child.stdout).on('line', (line) => printed.push(line))
    await once(lines, 'line')
    const port = Number(/^serving on (\d+)$/.exec(printed[0] ?? '')?.[1])

    // "100 Continue" shows that the server has accepted the request.
    const asked = request({ host: '127.0.0.1', port, method: 'POST', headers: { expect: '100-continue' } })
    asked.on('continue', () => {
      child.kill('SIGTERM')
      asked.end()
    })
    asked.flushHeaders()
    const [response] = (await once(asked, 'response')) as [IncomingMessage]
    expect(await text(response)).toMatch(/, one of 2\n$/)
    expect(await exit).toEqual([0, null])
    expect(printed.slice(1)).toEqual(['leaving', 'every request is answered', 'ended: left'])
    expect(await removal).toBe('left')
  } finally {
    child.kill('SIGKILL')
    await peer.close()
  }
})
