import { afterEach, describe, expect, it } from 'vitest'
import { isSkeinError } from '../../../src/base/errors.js'
import type { EventOf } from '../../../src/cluster/events/events.js'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import type { Handler } from '../../../src/messaging/messaging.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import { waitFor } from '../../support/wait.js'
import { bytesOf, ToolNodes, textOf } from '../topics/support.js'

/** A minimal unit host: strips the name prefix, and declines messages for units that it does not run. */
function host(node: Cluster) {
  const units = new Map<string, (text: string) => string | Promise<string>>()
  const handler: Handler = async (bytes) => {
    const length = bytes[0]! + 256 * bytes[1]!
    const name = textOf(bytes.subarray(2, 2 + length))
    const payload = textOf(bytes.subarray(2 + length))
    const unit = units.get(name)
    if (unit === undefined) throw new RequestDeclined()
    return bytesOf(await unit(payload))
  }
  node.handle('skein:unit', handler)
  return {
    start(name: string, run: (text: string) => string | Promise<string>, isNotified = true) {
      units.set(name, run)
      const { nodeId, uid } = node.self
      if (isNotified) node.directory.put(`unit/${name}`, { nodeId, uid, fence: 1 })
    },
    stop: (name: string) => units.delete(name),
  }
}

async function failure(promise: Promise<unknown>): Promise<string> {
  try {
    return `resolved with ${textOf((await promise) as Uint8Array)}`
  } catch (error) {
    if (isSkeinError(error)) return `${error.code} ${error.message}`
    throw error
  }
}

describe('messages to a unit', () => {
  const nodes = new ToolNodes()
  afterEach(() => nodes.end())

  it('reach it on any node, follow its moves, and wait while it has no owner', async () => {
    const [a, b, c] = (await nodes.form(3)) as [Cluster, Cluster, Cluster]
    const hosts = { b: host(b), c: host(c) }
    const unit = a.unit('cart')
    const ask = async (text: string) => textOf(await unit.request(bytesOf(text), { timeoutMs: 10_000 }))
    const early = [ask('1'), ask('2')]
    hosts.b.start('cart', (text) => `b${text}`)
    expect(await Promise.all(early)).toEqual(['b1', 'b2'])
    hosts.b.stop('cart')
    const moving = ask('3')
    hosts.c.start('cart', (text) => `c${text}`)
    expect(await moving).toBe('c3')
    // Restart it in place, without a directory update.
    hosts.c.stop('cart')
    const again = ask('4')
    await waitFor(() => c.counters()['requestsFailedIn'] !== 0)
    hosts.c.start('cart', (text) => `C${text}`, false)
    expect(await again).toBe('C4')
    expect(await b.unit('cart').request(bytesOf('5'))).toEqual(bytesOf('C5'))
  })

  it('wait for an unreachable owner, and go to its successor once it is downed', async () => {
    const [a, b, c] = (await nodes.form(3)) as [Cluster, Cluster, Cluster]
    host(b).start('job', (text) => `b${text}`)
    await waitFor(() => a.directory.get('unit/job') !== undefined)
    const { uid } = b.self
    await b.close()
    await waitFor(() => a.state.unreachable.length === 1)
    const unit = a.unit('job')
    const late = await failure(unit.request(bytesOf('x'), { timeoutMs: 50 }))
    expect(late).toMatch(/^ERR_SKEIN_UNREACHABLE .*n2 is unreachable, and keeps the unit.*was not handled/)
    const heard: string[] = []
    for (const text of ['1', '2', '3']) unit.send(bytesOf(text))
    const answer = unit.request(bytesOf('4'))
    a.down(uid)
    await waitFor(() => a.state.members.length === 2)
    host(c).start('job', (text) => {
      heard.push(text)
      return `c${text}`
    })
    expect(textOf(await answer)).toBe('c4')
    expect(heard).toEqual(['1', '2', '3', '4'])
  })

  it('wait for an owner that has just died, also before it is known to be unreachable', async () => {
    const [a, b] = (await nodes.form(2)) as [Cluster, Cluster]
    host(b).start('job', (text) => `b${text}`)
    const unit = a.unit('job')
    expect(textOf(await unit.request(bytesOf('1')))).toBe('b1')
    await b.close()
    // From now on dials are known to fail.
    await failure(a.request(b.self, 'skein:unit', bytesOf('')))
    expect(await failure(a.request(b.self, 'skein:unit', bytesOf('')))).toMatch(/was not sent/)
    const late = await failure(unit.request(bytesOf('2'), { timeoutMs: 50 }))
    expect(late).toMatch(/^ERR_SKEIN_UNREACHABLE .*was unavailable until the deadline.*was not handled/)
  })

  it('report handler errors, deadlines, aborts and a closed node', async () => {
    const a = await nodes.join('n1')
    const { start } = host(a)
    start('bad', () => {
      throw new Error('broken')
    })
    start('slow', () => new Promise(() => {}))
    const lost: EventOf<'deadLetter'>[] = []
    a.on('deadLetter', (letter) => lost.push(letter))
    const ask = (name: string, options = {}) => failure(a.unit(name).request(bytesOf('x'), options))
    expect(await ask('bad')).toMatch(/^ERR_SKEIN_REMOTE_ERROR .*broken$/)
    expect(await ask('slow', { timeoutMs: 50 })).toMatch(/^ERR_SKEIN_TIMEOUT .*may have been handled/)
    expect(await ask('none', { timeoutMs: 50 })).toMatch(
      /^ERR_SKEIN_UNREACHABLE .*no node has started it yet/,
    )
    a.unit('none').send(bytesOf('lost'), { timeoutMs: 50 })
    await waitFor(() => lost.length === 1)
    expect(lost).toMatchObject([{ topic: 'skein:unit/none', bytes: 4, maybeDelivered: false }])
    expect(await ask('none', { signal: AbortSignal.timeout(20) })).toMatch(
      /^ERR_SKEIN_ABORTED .*was not sent/,
    )
    expect(await ask('slow', { signal: AbortSignal.timeout(20) })).toMatch(
      /^ERR_SKEIN_ABORTED .*may have been/,
    )
    expect(await ask('slow', { signal: AbortSignal.abort() })).toMatch(/^ERR_SKEIN_ABORTED .*was not sent/)
    await expect(a.unit('none').request(7 as never)).rejects.toThrow(/Uint8Array/)
    const waiting = [ask('none'), ask('slow')]
    await a.close()
    expect((await Promise.all(waiting)).map((text) => text.split(' ')[0])).toEqual([
      'ERR_SKEIN_CLOSED',
      'ERR_SKEIN_CLOSED',
    ])
    expect(() => a.unit('none').send(bytesOf('x'))).toThrow(/closed/)
  })
})
