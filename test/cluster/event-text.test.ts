/** The log level and required content of event messages and explanations. */

import { describe, expect, it } from 'vitest'
import type { ShellEvent } from '../../src/cluster/events/events.js'
import { authorityWaitText } from '../../src/cluster/text/authority.js'
import { blockersText, eventText, nodeText } from '../../src/cluster/text/events.js'
import { ExplainText } from '../../src/cluster/text/explain.js'
import type { ClusterFacts, MemberFacts } from '../../src/membership/view/explain.js'
import { aMember } from '../support/members.js'

const [a, b] = [aMember(1), aMember(2)]
const { address } = a
const some = (count: number) => Array.from({ length: count }, (_, i) => aMember(i + 1))
const gated = { type: 'gated', address, reason: 'timeout', attempts: 1, retryInMs: 4.6 } as const
const refused = { type: 'refused', address, by: a.uid, reason: 'busy' } as const
const letter = {
  type: 'deadLetter',
  peer: a,
  topic: 't',
  bytes: 3,
  count: 1,
  maybeDelivered: false,
  reason: 'unreachable',
} as const
const rejoining = { type: 'rejoining', reason: 'downed', detail: '', uid: 'u', delayMs: 0 } as const
const [last, older] = [
  { fence: 3, version: 4 },
  { fence: 1, version: 2 },
]
const missing = {
  type: 'snapshotMissing',
  unit: 'u',
  last,
  at: ['n2'],
  found: older,
  isAccepted: true,
} as const
const other = { type: 'otherCluster', by: a, lineage: undefined, why: 'older' } as const
const waits = {
  type: 'foundingWaits',
  heard: [],
  missing: Array(5).fill(address),
  foundsInMs: undefined,
} as const
const decision = { type: 'downingDecision', strategy: 's', decision: 'downAll' } as const

it.each<[ShellEvent, RegExp]>([
  [gated, /^info .*attempt 1.* 5 ms$/],
  [{ ...gated, attempts: 2 }, /^debug/],
  [refused, /^warn .*busy$/],
  [{ ...refused, isUnproven: true }, /does not affect membership/],
  [{ ...refused, reason: 'unauthenticated' }, /set `secret`/],
  [{ type: 'connectionRejected', remote: 'r', reason: 'badCrc' }, /^warn .*from r was closed: badCrc/],
  [{ type: 'connectionRejected', remote: 'r', reason: 'badMagic' }, /enable `tls` on all nodes or on none/],
  [letter, /^warn a message \("t", 3 bytes\) to n1.*unreachable$/],
  [{ ...letter, reason: 'closed', count: 2 }, /^debug 2 messages/],
  [{ ...letter, maybeDelivered: true }, /may have been/],
  [{ ...letter, reason: 'noHandler' }, /from n1.*no handler/],
  [{ ...letter, peer: { ...a, nodeId: '', address: { host: '', port: 0 } } }, /without an owner/],
  [rejoining, /^warn .*\(downed\).*again as uid u/],
  [{ ...rejoining, detail: 'd', delayMs: 1001 }, /\(downed, d\).*in 2 s/],
  [{ type: 'closed', reason: 'left', detail: '' }, /^info closed: left$/],
  [{ type: 'closed', reason: 'left', detail: 'd' }, /left, d$/],
  [{ type: 'bootstrapDecided', decision: 'found', seeds: [] }, /^info founds/],
  [{ type: 'bootstrapDecided', decision: 'join', seeds: [address] }, /joins.*7001/],
  [{ type: 'impostorRefused', node: a, by: b }, /^warn n1.*by n2/],
  [{ type: 'storageFault', path: 'p', fault: 'f', setAside: undefined }, /^error p: f$/],
  [{ type: 'storageFault', path: 'p', fault: 'f', setAside: 'q' }, /kept as q/],
  [
    { type: 'snapshotConflict', unit: 'u', kept: last, other: older },
    /^warn .*using version 4 \(fencing token 3\); version 2 \(fencing token 1\)/,
  ],
  [missing, /^warn .*snapshot 4.*n2.*from snapshot 2/],
  [{ ...missing, found: undefined }, /with empty state/],
  [{ ...missing, isAccepted: false }, /waits/],
  [{ type: 'stateMismatch', unit: 'u', reason: 'missing', fields: ['a'] }, /^warn .*u lacks a.*migrate/],
  [{ type: 'unitFailed', unit: 'u', error: 'e' }, /^warn u failed.*restarted: e/],
  [{ type: 'unitFailed', unit: 'u#3/anna', error: 'e' }, /^warn u#3\/anna failed: e/],
  [{ ...other, outcome: 'stays' }, /^error .*older/],
  [{ ...other, outcome: 'yields' }, /^warn/],
  [{ ...other, outcome: 'waits' }, /^warn/],
  [waits, /^warn .*7001, and there.*never forms one without them\./],
  [
    { ...waits, heard: Array(6).fill(b.address), foundsInMs: 1 },
    /in 1 s \(also waiting: (\S+ ){5}and 1 more/,
  ],
  [{ ...decision, down: [], evidence: {} }, /^warn .*no members$/],
  [{ ...decision, down: [a], evidence: { why: 'w' } }, /n1.*\(w\)$/],
  [{ type: 'memberDowned', member: a, reason: 'operator' }, /^warn n1.*operator/],
  [{ type: 'unreachable', members: [a, b] }, /^warn .*n1.*n2/],
  [{ type: 'stalled', members: [a] }, /^warn stalled \(process alive, event loop blocked\): n1/],
  [{ type: 'linkDegraded', observer: a, subject: b }, /^warn .*n1.*-> n2/],
  [{ type: 'linkRestored', observer: a, subject: b }, /^info .*n1.*-> n2/],
  [{ type: 'leaderChanged', leader: undefined }, /no leader/],
  [{ type: 'roleLeaderChanged', role: 'r', leader: undefined }, /role r has no leader/],
  [{ type: 'configurationDiffers', by: a, here: ['x'], there: ['y'] }, /^warn .*here x; there y/],
  [{ type: 'thisNodeQuarantined', by: a, reason: 'operator' }, /^error n1.*an operator/],
  [{ type: 'selfFenced', gapMs: 7, cause: 'tooFew' }, /^warn .*too few members for 7/],
  [{ type: 'selfFenced', gapMs: 7 }, /pause of 7/],
  [{ type: 'messageDropped', from: 'u', reason: 'malformed' }, /^debug/],
  [{ type: 'broadcastsMissed', from: a, count: 3 }, /^warn 3/],
])('$type (%#)', (event, sentence) => {
  const { level, text } = eventText(event)
  expect(`${level} ${text}`).toMatch(sentence)
})

it('ten blockers are named, and no address twice', () => {
  const blockers = some(11).map((member) => ({ ...member, reason: 'unseen' as const }))
  expect(blockersText(blockers)).toMatch(/7010\) is unseen and 1 more$/)
  expect(blockersText(blockers.slice(1))).toMatch(/7011\) is unseen$/)
  expect(nodeText({ ...a, nodeId: '127.0.0.1:7001' })).toBe('127.0.0.1:7001')
})

describe('an explanation says', () => {
  const textOf = (self: string) => new ExplainText({ self, members: some(4) } as unknown as ClusterFacts)
  const text = textOf(a.uid)
  const notEnough = { reached: 1, counted: 3 }

  it.each<[Partial<ClusterFacts['downing']>, RegExp]>([
    [{ undecided: [] }, /nothing to decide/],
    [{}, /decided to keep n2/],
    [{ notEnough }, /^s: no member is removed: 1 of 3/],
    [{ notEnough, undecided: [], decidesInMs: 1 }, /^s: no member is removed/],
    [{ notEnough, decidesInMs: 1 }, /this side will shut down/],
    [
      {
        undecided: some(5)
          .map(({ uid }) => uid)
          .reverse(),
      },
      /n1, n2, n3, n4, uid 0+5$/,
    ],
  ])('of downing with %j', (change, sentence) => {
    expect(
      text.downing({
        strategy: 's',
        stableAfterMs: 1,
        undecided: [b.uid],
        ...change,
      } as ClusterFacts['downing']),
    ).toMatch(sentence)
  })

  it.each<[Partial<MemberFacts>, string]>([
    [{ waitsFor: 'leader' }, 'leader acts'],
    [{ waitsFor: 'itsEnd' }, 'process to end'],
    [{ waitsFor: 'firstMembers' }, 'enough members'],
    [{ waitsFor: 'shutdown' }, 'never comes up'],
    [{ waitsFor: 'itsConfirmation' }, 'exit confirmation'],
    [
      { accusers: [{ observer: b.uid, status: 'stalled', quarantine: 'none' }], rollCall: 'unheard' },
      'roll call is unheard',
    ],
  ])('of a member with %j', (change, words) => {
    expect(text.member({ ...a, accusers: [], confirmed: false, ...change } as MemberFacts)).toContain(words)
  })

  it('which members block progress', () => {
    const open = { converged: false, blockedForMs: undefined, blockers: [] }
    const blockers = some(3).map(
      (member, i) => ({ ...member, reason: i === 1 ? 'stalled' : 'unseen' }) as const,
    )
    expect(text.convergence({ ...open, converged: true })).toMatch(/^all members/)
    expect(text.convergence(open)).toMatch(/^in progress/)
    expect(textOf('other').convergence(open)).toMatch(/not a member/)
    expect(text.convergence({ ...open, blockers })).toMatch(
      /^waits for n1, n3 \(unseen\); n2 \(stalled\)\..*removed$/,
    )
    expect(text.leadership({ leader: undefined, skipped: [{ uid: a.uid, reason: 'unreachable' }] })).toBe(
      'no member is eligible to lead; skipped: n1 (unreachable)',
    )
    expect(text.badLink({ observer: a.uid, subject: b.uid, forMs: 5 })).toMatch(
      /^n1 has had no heartbeat from n2 for 5 ms/,
    )
    expect(text.admission({ ...a, heldBy: [b.uid], forMs: 5 })).toMatch(/^n1.*held by n2/)
    expect(
      text.phase({ formed: true, minMembers: 1, minMembersByRole: {}, shutdown: 'ready', fenced: true }),
    ).toMatch(/may leave.*suspends its work/)
  })
})

it.each(['members', 'voterChange'] as const)('a wait for %s names only the disks that exist', (reason) => {
  const textOf = (...disks: boolean[]) => {
    const missing = disks.map((isDurable, i) => ({ nodeId: `n${i}`, address: `10.0.0.${i}:1`, isDurable }))
    return authorityWaitText({ reason, missing, missingCount: missing.length })
  }
  expect(textOf(false, false)).not.toContain('disk')
  expect(textOf(false, true)).toContain('the disk of n1,')
})

it('a wait for votes names lagging event loops first, and never the reporting node as another member', () => {
  const textOf = (nodeIds: string[], lagging: string[] = []) => {
    const missing = nodeIds.map((nodeId) => ({ nodeId, address: nodeId }))
    return authorityWaitText(
      { reason: 'members', missing, missingCount: missing.length },
      { nodeId: 'a', lagging },
    )
  }
  expect(textOf(['a', 'b'])).toContain('these members: b. ')
  expect(textOf(['a'])).toMatch(/its own vote. Check its event loop$/)
  expect(textOf(['b'], ['a', 'b'])).toMatch(/^event loops lag on this node, b, /)
})
