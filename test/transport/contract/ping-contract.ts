/** The pings of a lease holder, and the echoes of its witnesses (W2). */
import { describe, expect, it } from 'vitest'
import type { Echoing } from '../../../src/transport/echoes.js'
import { encodeFrame, FrameKind } from '../../../src/wire/frame.js'
import { FakePeer } from './fake-peer.js'
import { freshUid, isLinked, type Node, startNode } from './harness.js'
import type { ContractContext } from './transport-contract.js'

const NEVER = Number.POSITIVE_INFINITY
const echoing = ({ transport }: Node) => transport as unknown as Echoing
const agesAt = (node: Node, uid: string) => echoing(node).echoes([uid])[0]!

export function pingContract(context: ContractContext): void {
  describe('pings', () => {
    it('are echoed by a linked witness, and both ends keep their times', async () => {
      const { harness, open } = context
      const [holder, witness] = [await startNode(harness, open), await startNode(harness, open)]
      holder.transport.connect(witness.address, witness.uid)
      await harness.waitFor(() => isLinked(holder, witness.uid), 'the link')
      const plan = {
        witnesses: [freshUid(), witness.uid],
        delayMs: 3_600_000,
        intervalMs: 20,
        echoMs: 3_600_000,
      }
      echoing(holder).planPings(plan)
      await harness.advance(100)
      expect(agesAt(witness, holder.uid)).toEqual({ echoedMs: NEVER, runMs: NEVER, answeredMs: NEVER })

      echoing(holder).planPings({ ...plan, delayMs: 0 })
      const isRunOlderThanEcho = () => {
        const { runMs, echoedMs } = agesAt(holder, witness.uid)
        return runMs > echoedMs
      }
      await harness.waitFor(isRunOlderThanEcho, 'a second echo in the run')
      expect(agesAt(holder, witness.uid).answeredMs).toBe(NEVER)
      expect(agesAt(witness, holder.uid).answeredMs).toBeLessThan(NEVER)
    })

    it('wait for their echo, which counts from the sending and begins a run at its arrival', async () => {
      const { harness, open } = context
      const node = await startNode(harness, open)
      const uid = freshUid()
      const peer = await FakePeer.dial(harness, node.address, { uid })
      await harness.waitFor(() => isLinked(node, uid), 'the link')
      echoing(node).planPings({ witnesses: [uid], delayMs: 0, intervalMs: 20, echoMs: 100 })
      const echoAfter = async (pings: number, delayMs: number) => {
        await harness.waitFor(() => peer.count(FrameKind.ping) >= pings, 'a ping')
        await harness.advance(delayMs)
        expect(peer.count(FrameKind.ping)).toBe(pings)
        peer.send(encodeFrame(FrameKind.pong))
        await harness.waitFor(() => peer.count(FrameKind.ping) > pings, 'the next ping')
        const { echoedMs, runMs } = agesAt(node, uid)
        expect(echoedMs - runMs).toBeGreaterThan(delayMs / 2)
      }
      await echoAfter(1, 200)
      // The first echo has run out, so the second begins another run.
      await echoAfter(2, 200)
    })
  })
}
