/** Authenticated refusals, and how a dialler treats unauthenticated ones. */
import { describe, expect, it } from 'vitest'
import { CONTROL_LINK_LIMITS } from '../../../src/transport/limits.js'
import {
  encodeFrame,
  encodeRefusal,
  FrameKind,
  QuarantineReason,
  type RefusalBody,
  RefusalReason,
} from '../../../src/wire/frame.js'
import { FRAME_OVERHEAD_BYTES } from '../../../src/wire/frame-layout.js'
import { ackTail, concat, PROOF_BYTES, proofOf, secretOf } from './fake-admission.js'
import { type FakeIdentity, FakePeer } from './fake-peer.js'
import { counter, eventsOf, freshUid, isLinked, type Node, startNode } from './harness.js'
import type { ContractContext } from './transport-contract.js'

const SECRET = secretOf('right')
const OLD = secretOf('old')
const WRONG = secretOf('wrong')
const STRUCT_BYTES = 24

/** Encodes the fixed struct of a refusal. */
function structOf(refusal: Partial<RefusalBody>): Uint8Array {
  const frame = encodeRefusal({
    uid: freshUid(),
    reason: RefusalReason.quarantined,
    versionMin: 2,
    versionMax: 2,
    detail: refusal.reason === undefined ? QuarantineReason.deathWatch : 0,
    dial: 0,
    ...refusal,
  })
  return frame.slice(FRAME_OVERHEAD_BYTES)
}

/** What follows the struct when the peer refuses the hello that it was sent. */
type Tail = (peer: FakePeer, struct: Uint8Array) => Uint8Array

const proved: Tail = (peer, struct) => ackTail([proofOf('refusal', SECRET, peer.helloBody, struct)])
const changed = (bytes: Uint8Array, at: number) =>
  bytes.map((byte, index) => (index === at ? byte ^ 1 : byte))

const UNPROVEN: [string, Tail][] = [
  ['no proof, as those of the first version have none', () => new Uint8Array(0)],
  [
    'a proof by another secret',
    (peer, struct) => ackTail([proofOf('refusal', WRONG, peer.helloBody, struct)]),
  ],
  ['a proof of zeros', () => ackTail([new Uint8Array(PROOF_BYTES)])],
  ['a proof for an ack', (peer, struct) => ackTail([proofOf('acceptor', SECRET, peer.helloBody, struct)])],
  ['a proof for a ready', (peer, struct) => ackTail([proofOf('dialler', SECRET, peer.helloBody, struct)])],
  ['a proof for another refuser', (peer, struct) => proved(peer, changed(struct, 0))],
  ['a proof for another reason', (peer, struct) => proved(peer, changed(struct, 8))],
  ['a proof for another detail', (peer, struct) => proved(peer, changed(struct, 14))],
  ['a proof for another dial number', (peer, struct) => proved(peer, changed(struct, 16))],
  [
    'a proof for another hello',
    (peer, struct) => ackTail([proofOf('refusal', SECRET, changed(peer.helloBody, 32), struct)]),
  ],
  ['a proof cut short', (peer, struct) => proved(peer, struct).slice(0, -1)],
  ['a number of 0', (peer, struct) => concat([Uint8Array.of(0), proved(peer, struct).slice(1)])],
  ['fewer proofs than promised', (peer, struct) => concat([Uint8Array.of(2), proved(peer, struct).slice(1)])],
  ['five proofs', (peer, struct) => ackTail(new Array(5).fill(proved(peer, struct).slice(1)))],
]

export function refusalProofContract(context: ContractContext): void {
  describe('a refusal by a node with secrets', () => {
    const refusalTo = async (node: Node, identity: FakeIdentity) => {
      const peer = await FakePeer.connect(context.harness, node.address, identity)
      peer.sendHello()
      const { body } = await peer.frame(FrameKind.refusal)
      return { peer, struct: body.slice(0, STRUCT_BYTES), tail: [...body.slice(STRUCT_BYTES)] }
    }

    it('has a proof for each secret, whatever its reason', async () => {
      const { harness, open } = context
      const node = await startNode(harness, open, { secrets: [OLD, SECRET] })
      const linked = await FakePeer.dial(harness, node.address, { dial: 7, secret: SECRET })
      await harness.waitFor(() => isLinked(node, linked.uid), 'the link')
      const quarantined = freshUid()
      node.transport.quarantine(quarantined, 'deathWatch')
      const cases: [keyof typeof RefusalReason, FakeIdentity][] = [
        ['quarantined', { uid: quarantined }],
        // And a second time: the nonce is another one.
        ['quarantined', { uid: quarantined }],
        ['sameUid', { uid: node.uid }],
        ['superseded', { uid: linked.uid, dial: 3 }],
        ['clusterMismatch', { cluster: 'another' }],
        ['versionUnsupported', { versionMin: 3, versionMax: 3 }],
      ]
      const seen = new Set<string>()
      for (const [reason, identity] of cases) {
        const { peer, struct, tail } = await refusalTo(node, { ...identity, secret: WRONG })
        expect(new DataView(struct.buffer).getUint16(8, true)).toBe(RefusalReason[reason])
        const proofs = [OLD, SECRET].map((secret) => proofOf('refusal', secret, peer.helloBody, struct))
        expect(tail).toEqual([...ackTail(proofs)])
        seen.add(String(tail))
      }
      expect(seen.size).toBe(cases.length)
    })

    it('has no proofs unless both ends use secrets', async () => {
      const { harness, open } = context
      const guarded = await startNode(harness, open, { secrets: [SECRET] })
      expect((await refusalTo(guarded, { cluster: 'another' })).tail).toEqual([])
      expect((await refusalTo(guarded, {})).tail).toEqual([])
      const free = await startNode(harness, open)
      expect((await refusalTo(free, { cluster: 'another', secret: SECRET })).tail).toEqual([])
    })
  })

  proofBelievedContract(context)
  unprovenContract(context)
}

/** Starts a node with secrets that dials a fake acceptor. */
async function dialling(context: ContractContext, uid?: string) {
  const { harness, open } = context
  const listener = await harness.listenRaw()
  const node = await startNode(harness, open, {
    secrets: [OLD, SECRET],
    heartbeat: { acceptablePauseMs: 8000 },
  })
  node.transport.connect(listener.address, uid)
  const refuse = async (index: number, refusal: Partial<RefusalBody>, tail: Tail) => {
    const peer = await FakePeer.meet(harness, listener, index)
    const hello = await peer.hello()
    const struct = structOf(refusal)
    peer.send(encodeFrame(FrameKind.refusal, concat([struct, tail(peer, struct)])))
    return hello
  }
  return { harness, listener, node, refuse }
}

function proofBelievedContract(context: ContractContext): void {
  describe('an authenticated refusal', () => {
    it('stops dials if it is final, even with trailing bytes', async () => {
      for (const reason of [RefusalReason.quarantined, RefusalReason.sameUid]) {
        const { harness, listener, node, refuse } = await dialling(context)
        const by = freshUid()
        const detail = reason === RefusalReason.quarantined ? QuarantineReason.removedAfterDown : 0
        await refuse(0, { uid: by, reason, detail }, (peer, struct) =>
          concat([proved(peer, struct), Uint8Array.of(1, 2, 3)]),
        )
        await harness.waitFor(() => eventsOf(node, 'refused').length === 1, 'the refusal')
        const { address } = listener
        const name = RefusalReason[reason]
        expect(eventsOf(node, 'refused')).toEqual([{ type: 'refused', address, by, reason: name }])
        const reported = [{ type: 'quarantinedBy', uid: by, address, reason: 'removedAfterDown' }]
        expect(eventsOf(node, 'quarantinedBy')).toEqual(detail === 0 ? [] : reported)
        await harness.advance(300)
        expect(listener.streams).toHaveLength(1)
      }
    })

    it('is accepted if any of its proofs matches a secret', async () => {
      const { harness, node, refuse } = await dialling(context)
      await refuse(0, {}, (peer, struct) =>
        ackTail([WRONG, OLD].map((secret) => proofOf('refusal', secret, peer.helloBody, struct))),
      )
      await harness.waitFor(() => eventsOf(node, 'quarantinedBy').length === 1, 'the news')
    })

    it('identifies the incarnation at the address', async () => {
      const expected = freshUid()
      const { harness, listener, node, refuse } = await dialling(context, expected)
      node.transport.probe(expected, listener.address)
      await refuse(0, { reason: RefusalReason.busy }, proved)
      await refuse(1, { reason: RefusalReason.busy }, proved)
      await harness.waitFor(() => eventsOf(node, 'probed').length === 1, 'the probe')
      expect(eventsOf(node, 'probed')[0]).toMatchObject({ uid: expected, outcome: 'gone' })
    })

    it('with superseded supplies the dial number to exceed', async () => {
      const { refuse } = await dialling(context)
      const dial = 4_000_000_000
      await refuse(0, { reason: RefusalReason.superseded, dial }, proved)
      expect((await refuse(1, {}, proved)).dial).toBe(dial + 1)
    })
  })
}

function unprovenContract(context: ContractContext): void {
  describe('an unauthenticated refusal', () => {
    it.each(UNPROVEN)('with %s is not trusted as a quarantine', async (_, tail) => {
      const { harness, node, refuse } = await dialling(context)
      for (const index of [0, 1]) {
        await refuse(index, {}, tail)
        await harness.waitFor(() => eventsOf(node, 'refused').length === index + 1, 'the refusal')
        expect(eventsOf(node, 'refused')[index]).toMatchObject({ reason: 'quarantined', isUnproven: true })
      }
      expect(eventsOf(node, 'quarantinedBy')).toEqual([])
      expect(eventsOf(node, 'gated').every((event) => event.reason === 'handshake')).toBe(true)
      // A later authenticated refusal is still trusted.
      await refuse(2, {}, proved)
      await harness.waitFor(() => eventsOf(node, 'quarantinedBy').length === 1, 'the news')
      expect(counter(node, 'refusedIn')).toBe(3)
    })

    it('with sameUid is not final', async () => {
      const { harness, listener, node, refuse } = await dialling(context)
      await refuse(0, { reason: RefusalReason.sameUid, uid: node.uid }, () => new Uint8Array(0))
      const next = await FakePeer.accept(harness, listener, 1, { secret: SECRET })
      await harness.waitFor(() => isLinked(node, next.uid), 'the link')
      expect(eventsOf(node, 'refused')).toMatchObject([{ reason: 'sameUid', isUnproven: true }])
    })

    it('does not show which incarnation is at the address', async () => {
      const expected = freshUid()
      const { harness, listener, node, refuse } = await dialling(context, expected)
      const peer = await FakePeer.accept(harness, listener, 0, { uid: expected, secret: SECRET })
      await harness.waitFor(() => isLinked(node, expected), 'the link')
      node.transport.watch(expected, listener.address)
      peer.stream.destroy()
      await harness.waitFor(() => !isLinked(node, expected), 'the end of the link')
      node.transport.probe(expected, listener.address)
      await refuse(1, { reason: RefusalReason.busy }, () => new Uint8Array(0))
      await refuse(2, { reason: RefusalReason.busy }, () => new Uint8Array(0))
      await harness.waitFor(() => eventsOf(node, 'probed').length === 1, 'the probe')
      expect(eventsOf(node, 'probed')[0]!.outcome).toBe('unknown')
      for (const type of ['suspicion', 'identityChanged'] as const) expect(eventsOf(node, type)).toEqual([])
    })

    it('with superseded raises the dial number by a bounded step', async () => {
      const { refuse } = await dialling(context)
      const superseded = (dial: number) => ({ reason: RefusalReason.superseded, dial })
      const step = CONTROL_LINK_LIMITS.unprovenDialStepMax
      expect((await refuse(0, superseded(40), () => new Uint8Array(0))).dial).toBe(1)
      expect((await refuse(1, superseded(0xffff_ffff), () => new Uint8Array(0))).dial).toBe(41)
      expect((await refuse(2, superseded(0), () => new Uint8Array(0))).dial).toBe(42 + step)
    })
  })
}
