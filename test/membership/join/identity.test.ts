/** Tests nodeIds bound to keys: a node without the key is refused before it can affect the owner. */
import { expect, it } from 'vitest'
import type { IdentityProof } from '../../../src/membership/model/model.js'
import type { IdentityRules, IdentityVerdict } from '../../../src/membership/model/settings.js'
import { TestMachines, type TestNode } from '../machines.js'

const proof: IdentityProof = { publicKey: new Uint8Array(32), signature: new Uint8Array(64) }

/** Members that bind n3 to the node that shows a proof, once they know. */
function bound(known: () => boolean = () => true): IdentityRules {
  const identify = ({ nodeId }: { nodeId: string }, shown: IdentityProof | undefined): IdentityVerdict => {
    if (!known()) return 'unknown'
    return nodeId !== 'n3' || shown !== undefined ? 'owner' : 'impostor'
  }
  return { identify }
}

function reasons(node: TestNode): string[] {
  return node.events.flatMap((event) => (event.type === 'joinRejected' ? event.reason : []))
}

it('refuses an impostor without a probe, and lets the key owner replace itself', () => {
  const machines = new TestMachines(bound())
  machines.start(1)
  machines.start(2)
  const owner = machines.start(3, { proof })
  machines.runUntil(() => machines.allUp(3), 10_000)
  const [first] = machines.nodes as [TestNode]
  const impostor = machines.start(4, { nodeId: 'n3' })
  machines.run(5000)
  expect(impostor.terminated).toBe('joinRefused')
  expect(reasons(first)).toEqual(['notTheOwner'])
  expect(machines.nodes.flatMap(({ probed }) => probed)).toEqual([])
  expect(machines.member(first, owner)).toMatchObject({ status: 'up', reachability: 'reachable' })

  machines.kill(owner)
  machines.run(1000)
  const second = machines.start(5, { nodeId: 'n3' })
  machines.run(1000)
  expect(second.terminated).toBe('joinRefused')
  expect(machines.member(first, owner)?.status).toBe('up')
  const back = machines.start(6, { nodeId: 'n3', proof })
  machines.runUntil(() => machines.member(first, back)?.status === 'up', 5000)
  expect(machines.member(first, owner)).toBeUndefined()
})

it('postpones a join until the owner of the nodeId is known', () => {
  let isKnown = true
  const machines = new TestMachines(bound(() => isKnown))
  const [first, , owner] = machines.form(2).concat(machines.start(3, { proof })) as [
    TestNode,
    TestNode,
    TestNode,
  ]
  machines.runUntil(() => machines.allUp(3), 10_000)
  isKnown = false
  const back = machines.start(4, { nodeId: 'n3', proof })
  const impostor = machines.start(5, { nodeId: 'n3' })
  machines.run(3000)
  expect(first.probed).toEqual([])
  expect(reasons(first)).toEqual([])
  machines.kill(owner)
  machines.run(1000)
  expect(machines.member(first, owner)?.status).toBe('up')
  isKnown = true
  machines.runUntil(() => machines.member(first, back)?.status === 'up', 5000)
  expect(impostor.terminated).toBe('joinRefused')
  // The node retries until it gets a response, so a retry may be in flight.
  expect(new Set(reasons(first))).toEqual(new Set(['notTheOwner']))
})
