/** A peer of 0.8.0 or earlier has only protocol version 1. It is refused, with the upgrade step. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import { createTransport, joinCluster } from '../../../src/node/index.js'
import { encodeRefusal, FrameKind, RefusalReason } from '../../../src/wire/frame.js'
import { encodeHello } from '../../../src/wire/hello.js'
import { reserveAddress } from '../../support/ports.js'
import { fakeHello } from '../../transport/contract/fake-peer.js'

const STEP = /0\.8\.0 or earlier, upgrade it to 0\.9\.0 first/
const OLD = { uid: '68b352a2f46bba18', versionMin: 1, versionMax: 1 }

function recorder() {
  const warnings: string[] = []
  const warn = (_: object, line: string) => void warnings.push(line)
  return { warnings, logger: { debug() {}, info() {}, warn, error: warn } }
}

/** Refuses every hello, as an old node does. */
async function oldListener(): Promise<string> {
  const refusal = encodeRefusal({ ...OLD, reason: RefusalReason.versionUnsupported, detail: 0, dial: 0 })
  const server = createServer((socket) =>
    socket.on('error', () => {}).once('data', () => socket.end(refusal)),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function dialAsOld({ host, port }: Address): Promise<void> {
  const socket = connect(port, host).resume()
  socket.write(encodeHello(FrameKind.hello, fakeHello({ ...OLD, cluster: 'shop' })))
  await once(socket, 'close')
}

describe('a node of 0.8.0', () => {
  test('cannot join', async () => {
    const { warnings, logger } = recorder()
    await using node = await joinCluster({ name: 'shop', listen: '127.0.0.1:0', logger })
    await dialAsOld(node.self.address)
    await expect.poll(() => warnings).toContainEqual(expect.stringMatching(STEP))
    expect(node.state.members).toHaveLength(1)
  })

  test('cannot admit a node, and that node founds no second cluster', async () => {
    const listen = await reserveAddress()
    const seeds = [listen, await oldListener()]
    await expect(
      joinCluster({ name: 'shop', listen, seeds, logger: recorder().logger }),
    ).rejects.toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      message: expect.stringMatching(STEP),
    })
  })

  test('cannot be called', async () => {
    await using caller = await createTransport({ name: 'shop', logger: recorder().logger })
    await expect(caller.request(await oldListener(), 'count', '')).rejects.toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
      retryable: false,
      message: expect.stringMatching(STEP),
    })
  })

  test('cannot call', async () => {
    const { warnings, logger } = recorder()
    const listen = await reserveAddress()
    await using _ = await createTransport({ name: 'shop', listen, logger })
    await dialAsOld(listen)
    await expect.poll(() => warnings).toContainEqual(expect.stringMatching(STEP))
  })
})
