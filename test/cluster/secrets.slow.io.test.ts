/** Both sides report a secret mismatch, with the peer and the remedy. */
import { afterEach, describe, expect, it } from 'vitest'
import { formatAddress } from '../../src/base/address.js'
import type { EventOf } from '../../src/cluster/events/events.js'
import { eventText } from '../../src/cluster/text/events.js'
import type { SecretMismatch } from '../../src/transport/transport.js'
import { waitFor } from '../support/wait.js'
import { Nodes, type TransportName } from './support.js'

const SECRET = 'correct horse battery staple'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

const CASES: [string, string | undefined, string | undefined, SecretMismatch, RegExp][] = [
  ['none where there is one', SECRET, undefined, 'onlyHere', /requires the cluster secret/],
  ['a wrong one', SECRET, `${SECRET}!`, 'differ', /its secret differs from that of this node/],
  ['one where there is none', undefined, SECRET, 'onlyThere', /it has no secret, and this node has one/],
]

describe.each<TransportName>(['memory', 'net'])('on %s, a joining node with', (transport) => {
  it.each(CASES)('%s reports the mismatch, as does the member', async (_, ours, theirs, secrets, reason) => {
    nodes = new Nodes(transport)
    const member = await nodes.join(ours === undefined ? {} : { secret: ours })
    const reported: EventOf<'connectionRejected'>[] = []
    member.on('connectionRejected', (event) => reported.push(event))
    const more = {
      nodeId: 'newcomer',
      joinTimeoutMs: 1000,
      ...(theirs === undefined ? {} : { secret: theirs }),
    }
    const error = await nodes.join(more, [member]).catch((failure) => failure)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_JOIN_TIMEOUT', retryable: true })
    expect(error.message).toMatch(reason)
    expect(error.message).toContain(formatAddress(member.self.address))
    expect(error.message).not.toContain('Check that a seed is up')
    expect(error.message).not.toContain(SECRET)
    await waitFor(() => reported.length >= 2)
    for (const event of reported) {
      expect(event).toMatchObject({ reason: 'unauthenticated', secrets, node: { nodeId: 'newcomer' } })
      const { level, text } = eventText(event)
      expect([level, text]).toEqual(['warn', expect.stringMatching(/newcomer.*secret/)])
    }
  })
})
