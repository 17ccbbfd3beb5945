/** A router behind HAProxy in TCP mode, on loopback. Skipped unless `haproxy` is installed. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  type CreateTransportOptions,
  createTransport,
  message,
} from '../../../src/node/subpaths/transport.js'
import { areInstalled, Programs } from '../../e2e/kubernetes/programs.js'
import { reservePorts } from '../../support/ports.js'
import { WAIT_MS, waitFor } from '../../support/wait.js'
import { KINDS } from '../../transport/tls-rig.js'

const who = message<string, string>('who')
const PATIENT = { timeoutMs: WAIT_MS }
const DEFAULTS = [
  'mode tcp',
  'timeout connect 1s',
  'timeout client 1m',
  'timeout server 1m',
  'option redispatch 1',
]

async function startHaproxy(port: number, backends: readonly number[]): Promise<void> {
  const programs = new Programs()
  onTestFinished(() => programs.end())
  const servers = backends.map((backend) => `server ${backend} 127.0.0.1:${backend}`)
  const lines = ['defaults', ...DEFAULTS, 'listen service', `bind 127.0.0.1:${port}`, 'balance roundrobin']
  programs.start('haproxy', [
    '-db',
    '-f',
    programs.write('haproxy.cfg', [...lines, ...servers, ''].join('\n')),
  ])
  await programs.until(async () => {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect').finally(() => socket.destroy())
  })
}

describe.skipIf(!areInstalled('haproxy')).each(KINDS)('on %s, behind HAProxy', (transport) => {
  async function start(options: CreateTransportOptions) {
    const node = await createTransport({ transport, ...options })
    onTestFinished(() => node.close())
    node.handle(who, () => node.uid)
    return node
  }

  it('all three backends get calls, and their restarts fail none', async () => {
    const [port, ...backends] = await reservePorts(4)
    const startAt = (backend: number) => start({ listen: `127.0.0.1:${backend}` })
    const instances = await Promise.all(backends.map(startAt))
    await startHaproxy(port!, backends)
    const router = (await start({})).router(`127.0.0.1:${port}`, { strategy: 'roundRobin' })
    const answered = new Set<string>()
    let isCalling = true
    const calling = Promise.all(
      ['', 'x'.repeat(100_000)].map(async (value) => {
        while (isCalling) answered.add(await router.request(who, value, PATIENT))
      }),
    )
    await Promise.race([calling, waitFor(() => answered.size === 3)])
    for (const instance of instances) {
      await instance.shutdown(PATIENT)
      const { uid } = await startAt(instance.address.port)
      await Promise.race([calling, waitFor(() => answered.has(uid))])
    }
    isCalling = false
    await calling
    expect(answered.size).toBe(6)
  })
})
