/** Ownership of nodeIds, and the records of former members. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { LiveDirectory } from '../../../src/services/directory/live-directory.js'
import {
  isProven,
  NodeRegistry,
  proofOf,
  type RegistrySettings,
} from '../../../src/services/directory/node-registry.js'
import { uidOf } from '../../support/members.js'
import { memberOf, stagedNode } from './staged-node.js'

const SECRET = Buffer.from('a secret of this test')
const noteOf = (number: number, seenAtMs: number) => ({
  uid: memberOf(number).uid,
  address: `host:${number}`,
  roles: [],
  seenAtMs,
})

afterEach(() => void vi.restoreAllMocks())

function staged(settings: Partial<RegistrySettings> = {}) {
  vi.spyOn(Date, 'now').mockReturnValue(500)
  const node = stagedNode()
  const { runtime, cluster, clock } = node
  const directory = new LiveDirectory(runtime, cluster.self, undefined)
  const registry = new NodeRegistry(runtime, directory, {
    cluster: 'c',
    nodeSecret: undefined,
    isDurable: false,
    ...settings,
  })
  const comeUp = () => {
    cluster.emit('memberUp', { member: cluster.self })
    clock.runFor(5000)
  }
  const keys = () => directory.list('').map(({ key }) => key)
  return { ...node, directory, registry, comeUp, keys, rules: registry.rules(cluster.self) }
}

describe('a proof', () => {
  const self = memberOf(1)
  const proof = proofOf(SECRET, 'c', self)

  it('holds for one incarnation, at one address, in one cluster', () => {
    expect([
      isProven(proof, 'c', self),
      isProven(proof, 'd', self),
      isProven({ ...proof, publicKey: new Uint8Array(3) }, 'c', self),
    ]).toEqual([true, false, false])
    for (const field of ['nodeId', 'uid', 'address'] as const)
      expect(isProven(proof, 'c', { ...self, [field]: memberOf(2)[field] })).toBe(false)
    expect(proofOf(SECRET, 'c', memberOf(2)).publicKey).not.toEqual(proof.publicKey)
  })

  it('is required for a bound nodeId, and verified for any', () => {
    const { rules, comeUp } = staged({ nodeSecret: SECRET })
    comeUp()
    const proofs = [
      rules.proof,
      undefined,
      proofOf(Buffer.from('another'), 'c', self),
      proofOf(SECRET, 'd', self),
    ]
    expect(proofs.map((shown) => rules.identify?.(self, shown))).toEqual([
      'owner',
      'impostor',
      'impostor',
      'impostor',
    ])
    expect([rules.identify?.(memberOf(2), undefined), rules.identify?.(memberOf(2), proof)]).toEqual([
      'owner',
      'impostor',
    ])
  })

  it('is bound by the admitting member once the joiner is up, and not before', () => {
    const { rules, comeUp, cluster, keys } = staged()
    comeUp()
    const [owner, rival] = [memberOf(2), { ...memberOf(3), nodeId: 'n2' }]
    const proofs = [proofOf(SECRET, 'c', owner), proofOf(Buffer.from('another'), 'c', rival)]
    const verdicts = () => [owner, rival].map((node, i) => rules.identify?.(node, proofs[i]))
    expect([verdicts(), keys()]).toEqual([['owner', 'owner'], []])
    cluster.emit('memberUp', { member: owner })
    expect([verdicts(), keys()]).toEqual([['owner', 'impostor'], ['key/n2']])
  })

  it('is not judged before the initial sync, which it triggers', () => {
    const { rules, clock, cluster } = staged()
    expect(rules.identify?.(self, proof)).toBe('unknown')
    clock.runFor(0)
    expect(cluster.send).toHaveBeenCalledTimes(2)
  })
})

describe('a node', () => {
  it.each([
    [{}, []],
    [{ isDurable: true }, ['node/n1']],
    [{ nodeSecret: SECRET }, ['key/n1', 'node/n1']],
  ])('records itself once up, if it has a disk or secret (%#)', (settings, noted) => {
    const { cluster, comeUp, keys } = staged(settings)
    cluster.emit('memberUp', { member: memberOf(2) })
    comeUp()
    expect(keys()).toEqual(noted)
  })

  it('rewrites its record only if that names another incarnation', () => {
    const { directory, comeUp } = staged({ isDurable: true })
    comeUp()
    for (const [written, seenAtMs] of [
      [noteOf(2, 1), 500],
      [noteOf(1, 1), 1],
      [null, 500],
    ] as const) {
      directory.put('node/n1', written)
      directory.put('other', written)
      expect(directory.get('node/n1')?.value).toEqual(noteOf(1, seenAtMs))
    }
  })

  it('comes up although the directory is full', async () => {
    const { directory, comeUp, logger } = staged({ isDurable: true })
    await directory.close()
    comeUp()
    expect(logger.warn.mock.calls[0]![0]).toMatchObject({ key: 'node/n1' })
  })

  it.each([
    [1, memberOf(2), 500],
    [3, memberOf(2), 1],
    [1, memberOf(2, { uid: uidOf(5) }), 1],
  ])('records the removal of an incarnation if it is the leader (%#)', (leader, member, seenAtMs) => {
    const { directory, cluster } = staged()
    directory.put('node/n2', noteOf(2, 1))
    cluster.setState({ leader: memberOf(leader) })
    cluster.emit('memberRemoved', { member })
    expect(directory.get('node/n2')?.value).toEqual(noteOf(2, seenAtMs))
  })

  it('lists current and former members in order, with their units', () => {
    const { directory, cluster, registry } = staged()
    cluster.setState({ members: [memberOf(1, { status: 'leaving', roles: ['r'] }), memberOf(3)] })
    const written = {
      'node/n2': noteOf(2, 1),
      'node/n3': noteOf(9, 1),
      'node/n4': 1,
      'key/n2': 'k',
      'key/n3': 1,
      'unit/a': 1,
      'unit/b': { nodeId: 'n2' },
      'unit/c': { nodeId: 'n2' },
    }
    for (const [key, value] of Object.entries(written)) directory.put(key, value)
    expect(registry.known()).toEqual([
      { nodeId: 'n1', ...noteOf(1, 500), roles: ['r'], status: 'leaving', isBound: false, units: [] },
      { nodeId: 'n2', ...noteOf(2, 1), status: 'gone', isBound: true, units: ['b', 'c'] },
      { nodeId: 'n3', ...noteOf(3, 500), status: 'up', isBound: false, units: [] },
    ])
  })
})

describe('impostors', () => {
  it('are reported only for bound nodeIds, at most ten in ten seconds', () => {
    const { directory, cluster, clock, comeUp, events } = staged()
    comeUp()
    directory.put('key/n2', 'k')
    cluster.emit('joinRejected', { node: memberOf(2), reason: 'shuttingDown' })
    cluster.emit('joinRejected', { node: memberOf(3), reason: 'notTheOwner' })
    const counts = [0, 9999, 1].map((ms) => {
      clock.runFor(ms)
      for (let uid = 1; uid < 13; uid += 1)
        cluster.emit('joinRejected', { node: memberOf(2, { uid: uidOf(uid) }), reason: 'notTheOwner' })
      return events.length
    })
    expect(counts).toEqual([10, 10, 20])
    expect(events[0]).toEqual({
      type: 'impostorRefused',
      node: { nodeId: 'n2', uid: uidOf(1), address: memberOf(2).address },
      by: { nodeId: 'n1', uid: cluster.self.uid, address: cluster.self.address },
    })
  })

  it('are reported during the initial sync if the member was already up', () => {
    const { directory, cluster, events } = staged()
    cluster.setState({ self: memberOf(1, { upNumber: 4 }) })
    cluster.emit('memberUp', { member: cluster.self })
    const note = (nodeId: string, by: number, upNumberMax: number) =>
      directory.put(`impostor/${nodeId}`, {
        node: { nodeId, uid: 'u', address: 'h:1' },
        by: { nodeId: `n${by}`, uid: memberOf(by).uid, address: 'h:2' },
        upNumberMax,
      })
    note('before', 2, 3)
    note('since', 2, 4)
    note('in the last cluster', 9, 9)
    expect(directory.isWhole).toBe(false)
    expect(events).toMatchObject([{ type: 'impostorRefused', node: { nodeId: 'since' } }])
  })

  it('are recorded with the highest up number', () => {
    const { directory, cluster, comeUp } = staged()
    comeUp()
    directory.put('key/n2', 'k')
    cluster.emit('joinRejected', { node: memberOf(2), reason: 'notTheOwner' })
    expect(directory.get('impostor/n2')?.value).toMatchObject({ upNumberMax: 3 })
  })

  it('are not reported from old or malformed records', () => {
    const { directory, comeUp, events } = staged()
    const node = { nodeId: 'n', uid: 'u', address: 'h:1' }
    directory.put('impostor/n', { node, by: node })
    comeUp()
    directory.put('other/n', { node, by: node })
    directory.remove('impostor/n')
    expect(events).toEqual([])
  })
})
