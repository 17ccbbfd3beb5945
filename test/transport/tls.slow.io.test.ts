import { connect as connectPlain, createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { counter, eventsOf, expectUndisturbed, isLinked, type Node, startNode } from './contract/harness.js'
import { isSame, openLane, pattern } from './contract/lane-probe.js'
import { hasOpenssl, revocationsBy } from './openssl.js'
import {
  badInputs,
  cleanups,
  elsewhere,
  expired,
  good,
  harness,
  LOCAL,
  linked,
  open,
  ours,
  PAIRS,
  secured,
  showing,
  stranger,
  takeTurns,
  theirs,
} from './tls-rig.js'

const early = ours.issue({ hosts: [LOCAL], fromDays: 1, days: 2 })
const revoked = ours.issue({ hosts: [LOCAL] })

const FLAWED = [
  ['another authority', showing(stranger), 'unknownAuthority'],
  ['a certificate that has expired', expired, 'expired'],
  ['a certificate for another host', elsewhere, 'wrongName'],
  ['a certificate that is not valid yet', early, 'notYetValid'],
] as const

/** Links a healthy peer that must stay unaffected. */
async function witnessOf(node: Node): Promise<Node> {
  const witness = await secured(good)
  witness.transport.connect(node.address, node.uid)
  await harness.waitFor(() => isLinked(node, witness.uid) && isLinked(witness, node.uid), 'the witness')
  return witness
}

describe.each(PAIRS)('TLS between nodes, %s and %s', (first, second) => {
  takeTurns(first, second)

  it('encrypts the link and the lanes', async () => {
    const [a, b] = [await secured(good), await secured(good)]
    const seen: Buffer[] = []
    const relay = createServer((from) => {
      const to = connectPlain(b.address)
      cleanups.push(from, to)
      for (const [one, other] of [
        [from, to],
        [to, from],
      ] as const) {
        one.on('data', (chunk) => {
          seen.push(chunk)
          other.write(chunk)
        })
        one.on('error', () => {})
      }
    })
    cleanups.push({ destroy: () => relay.close() })
    await new Promise<void>((resolve) => relay.listen(0, LOCAL, resolve))
    const { port } = relay.address() as { port: number }
    a.transport.connect({ host: LOCAL, port }, b.uid)
    await harness.waitFor(() => isLinked(a, b.uid) && isLinked(b, a.uid), 'the link')
    const secret = Buffer.from('a word that is nowhere on the wire')
    expect(a.transport.send(b.uid, secret)).toBe('sent')
    await harness.waitFor(() => eventsOf(b, 'message').length === 1, 'the message')
    expect(Buffer.from(eventsOf(b, 'message')[0]!.bytes).equals(secret)).toBe(true)
    const wire = Buffer.concat(seen)
    expect(wire.length).toBeGreaterThan(secret.length)
    expect(wire.includes(secret) || wire.includes(a.nodeId)).toBe(false)
    const [here, there] = await openLane(harness, a, b, 'large')
    const bytes = pattern(3_000_000)
    here.attach().send(bytes)
    there.attach()
    await harness.waitFor(() => there.receivedBytes === bytes.length, 'the bytes of the lane')
    expect(isSame(there.received, bytes)).toBe(true)
  })

  it('checks a name that was dialled, and not only literal addresses', async () => {
    const named = ours.issue({ hosts: ['localhost', LOCAL] })
    const [a, b] = [await secured(named), await secured(named)]
    const byName = { host: 'localhost', port: b.address.port }
    a.transport.connect(byName, b.uid)
    await harness.waitFor(() => isLinked(a, b.uid), 'the link')
    const c = await secured(good)
    // Its certificate is for the address only.
    a.transport.connect({ host: 'localhost', port: c.address.port })
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'gated')[0]).toMatchObject({ reason: 'handshake' })
    expect(badInputs(a)[0]).toBe('unauthenticated')
  })

  it('takes a wildcard for one label', async () => {
    const wild = ours.issue({ hosts: ['*.nodes.example', LOCAL] })
    const a = await secured(wild, { advertise: { host: 'a.nodes.example', port: 0 } })
    const b = await secured(wild, { advertise: { host: 'deep.b.nodes.example', port: 0 } })
    const target = await secured(good)
    const at = { host: LOCAL, port: target.address.port }
    a.transport.connect(at)
    await harness.waitFor(() => isLinked(a, target.uid), 'the link')
    b.transport.connect(at)
    await harness.waitFor(() => eventsOf(b, 'refused').length > 0, 'the refusal')
    expect(eventsOf(b, 'refused')[0]).toMatchObject({ reason: 'unauthenticated', by: target.uid })
  })
})

describe.each(PAIRS)('TLS with an invalid certificate, %s and %s', (first, second) => {
  takeTurns(first, second)

  it.each(FLAWED)('as the dialler, with %s: is refused, and both sides say why', async (_, shown, fault) => {
    const b = await secured(good)
    const a = await secured(shown)
    const witness = await witnessOf(b)
    a.transport.connect(b.address, b.uid)
    await harness.waitFor(() => eventsOf(a, 'refused').length > 0, 'the refusal')
    expect(eventsOf(a, 'refused')[0]).toEqual({
      type: 'refused',
      address: b.address,
      by: b.uid,
      reason: 'unauthenticated',
      ownCertificate: fault,
    })
    expect(eventsOf(a, 'gated')[0]).toMatchObject({ reason: 'handshake' })
    await harness.waitFor(() => badInputs(b).length > 0, 'the acceptor to say why')
    expect(eventsOf(b, 'badInput')[0]).toMatchObject({ reason: 'unauthenticated', certificate: fault })
    expect(eventsOf(b, 'badInput')[0]!.remote).toMatch(/^127\.0\.0\.1:\d+$/)
    expect(counter(b, 'badInput.unauthenticated')).toBeGreaterThan(0)
    await harness.waitFor(() => eventsOf(a, 'refused').length > 1, 'another try')
    expect([eventsOf(a, 'linkUp').length, eventsOf(b, 'linkUp').length]).toEqual([0, 1])
    await expectUndisturbed(harness, b, witness)
  })

  it.each(FLAWED)(
    'as the acceptor, with %s: is refused, with an alert if the dialler supports it',
    async (_, shown, fault) => {
      const b = await secured(shown)
      const a = await secured(good)
      a.transport.connect(b.address, b.uid)
      await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
      expect(eventsOf(a, 'gated')[0]).toMatchObject({ address: b.address, reason: 'handshake' })
      expect(eventsOf(a, 'badInput')[0]).toEqual({
        type: 'badInput',
        remote: `${b.address.host}:${b.address.port}`,
        reason: 'unauthenticated',
        certificate: fault,
      })
      expect(counter(a, 'framesOut')).toBe(0)
      // `node:tls` judges a certificate after the handshake, and hangs up without an alert.
      if (second === 'native') {
        await harness.waitFor(() => badInputs(b).length > 0, 'the acceptor to hear why')
        expect(eventsOf(b, 'badInput')[0]).toMatchObject({ ownCertificate: fault })
        expect(counter(b, 'badInput.unauthenticated')).toBeGreaterThan(0)
      }
      expect(badInputs(b).filter((reason) => reason !== 'unauthenticated')).toEqual([])
      expect(eventsOf(b, 'linkUp')).toEqual([])
    },
  )

  it('as the acceptor, despite NODE_TLS_REJECT_UNAUTHORIZED=0', async () => {
    const was = process.env['NODE_TLS_REJECT_UNAUTHORIZED']
    process.env['NODE_TLS_REJECT_UNAUTHORIZED'] = '0'
    try {
      const [a, b] = [await secured(good), await secured(showing(stranger))]
      a.transport.connect(b.address, b.uid)
      await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
      b.transport.connect(a.address, a.uid)
      await harness.waitFor(() => eventsOf(b, 'refused').length > 0, 'the refusal')
      expect([...eventsOf(a, 'linkUp'), ...eventsOf(b, 'linkUp')]).toEqual([])
    } finally {
      if (was === undefined) delete process.env['NODE_TLS_REJECT_UNAUTHORIZED']
      else process.env['NODE_TLS_REJECT_UNAUTHORIZED'] = was
    }
  })

  it('as the acceptor, valid for the dialled host but not the advertised one', async () => {
    const b = await secured(good, { advertise: { host: 'elsewhere.example', port: 0 } })
    const a = await secured(good)
    a.transport.connect({ host: LOCAL, port: b.address.port })
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'badInput')[0]).toMatchObject({ reason: 'unauthenticated', certificate: 'wrongName' })
    expect(eventsOf(a, 'gated')[0]!.reason).toBe('handshake')
    expect([...eventsOf(a, 'linkUp'), ...eventsOf(b, 'linkUp')]).toEqual([])
  })

  it('a node without TLS is counted as bad input in both directions', async () => {
    const [plain, sure] = [await startNode(harness, open), await secured(good)]
    plain.transport.connect(sure.address)
    await harness.waitFor(() => badInputs(sure).length > 0, 'the news')
    expect(badInputs(sure)[0]).toBe('badMagic')
    await harness.waitFor(() => eventsOf(plain, 'gated').length > 0, 'the failure')
    expect(eventsOf(plain, 'gated')[0]!.reason).toBe('handshake')
    plain.transport.disconnect(sure.address)
    sure.transport.connect(plain.address)
    await harness.waitFor(() => badInputs(plain).length > 0, 'the news there')
    expect(badInputs(plain)[0]).toBe('frameTooLarge')
    await harness.waitFor(() => eventsOf(sure, 'gated').length > 0, 'the failure there')
    expect(eventsOf(sure, 'gated')[0]!.reason).toBe('handshake')
  })

  it.skipIf(!hasOpenssl)(
    'that is revoked: is refused in both directions, while others are accepted',
    async () => {
      const crl = revocationsBy(theirs) + revocationsBy(ours, revoked)
      const [a, b] = [await secured({ ...good, crl }), await secured(revoked)]
      const c = await secured(good)
      c.transport.connect(a.address, a.uid)
      await harness.waitFor(() => isLinked(a, c.uid) && isLinked(c, a.uid), 'the link to another')
      b.transport.connect(a.address, a.uid)
      await harness.waitFor(() => eventsOf(b, 'refused').length > 0, 'the refusal')
      a.transport.connect(b.address, b.uid)
      await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
      expect(new Set(badInputs(a))).toEqual(new Set(['unauthenticated']))
      expect(eventsOf(a, 'badInput')[0]).toMatchObject({ certificate: 'revoked' })
      expect(eventsOf(b, 'refused')[0]).not.toHaveProperty('ownCertificate')
      expect(eventsOf(b, 'linkUp')).toEqual([])
      await expectUndisturbed(harness, a, c)
    },
  )

  it('for a lane: the link stays', async () => {
    const [a, b] = await linked()
    b.transport.setTls!(expired)
    a.transport.openLane(b.uid, 'ordinary', 1)
    await harness.waitFor(() => eventsOf(a, 'laneFailed').length === 1, 'the failure')
    expect(eventsOf(a, 'laneFailed')[0]).toMatchObject({ uid: b.uid, dial: 1, reason: 'handshake' })
    expect(badInputs(a)).toEqual(['unauthenticated'])
    await expectUndisturbed(harness, a, b)
  })
})

describe.each(PAIRS)('new certificates, %s and %s', (first, second) => {
  takeTurns(first, second)

  it('apply to new connections, and existing ones stay open until their authority is removed', async () => {
    const [a, b] = await linked()
    const next = theirs.issue({ hosts: [LOCAL] })
    a.transport.setTls!({ ...next, ca: next.ca + ours.pem })
    const c = await secured(next)
    a.transport.connect(c.address, c.uid)
    await harness.waitFor(() => isLinked(a, c.uid), 'a link by the new ones, dialled')
    const d = await secured(next)
    d.transport.connect(a.address, a.uid)
    await harness.waitFor(() => isLinked(a, d.uid), 'a link by the new ones, accepted')
    b.transport.openLane(a.uid, 'ordinary', 1)
    await harness.waitFor(() => eventsOf(b, 'laneFailed').length === 1, 'a dial by the old ones to fail')
    await expectUndisturbed(harness, a, b)
    b.transport.setTls!({ ...next, ca: next.ca + ours.pem })
    await openLane(harness, b, a, 'ordinary', 2)
    a.transport.setTls!(next)
    const hasRelinked = () => eventsOf(b, 'linkDown').length > 0 && isLinked(a, b.uid) && isLinked(b, a.uid)
    b.transport.connect(a.address, a.uid)
    await harness.waitFor(hasRelinked, 'a new link')
  })

  it('may trust several CAs, which allows rotating them', async () => {
    const both = { ...good, ca: `${ours.pem}\n${theirs.pem}` }
    await linked({ ...stranger, ca: both.ca }, both)
  })
})
