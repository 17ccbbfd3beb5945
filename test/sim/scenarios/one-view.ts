/** Builds one node's view by hand: members, epoch acks and suspicions. */

import { makeUid, NO_UID, type Uid } from '../../../src/base/address.js'
import { Context } from '../../../src/membership/context/context.js'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import type { AggregationPolicy } from '../../../src/membership/model/settings.js'
import { computeVerdicts } from '../../../src/membership/reachability/aggregate.js'
import { settingsOf } from '../../membership/machines.js'

export interface OneView {
  /** `a:up b:joining`; addresses are in the order of the names. */
  readonly members: string
  readonly self: string
  /** Members that have acknowledged the newest epoch, as in `ab`. The first one started it. */
  readonly seen?: string
  /** `b>a`: b cannot reach a. */
  readonly rows?: readonly string[]
  readonly policy?: AggregationPolicy
  /** Members that have confirmed their exit. */
  readonly over?: string
}

export function uidOf(name: string): Uid {
  return makeUid(1_700_000_000_000 + name.charCodeAt(0), 1)
}

/** The production rules over this view. */
export function epochsOf(view: OneView): Epochs {
  const { members, self, seen = '', rows = [], policy = 'any', over = '' } = view
  const all = members.split(' ').map((word) => word.split(':') as [string, MemberStatus])
  const identity = (name: string) => ({
    uid: uidOf(name),
    nodeId: name,
    address: { host: 'h', port: name.charCodeAt(0) },
  })
  const env = new Context(settingsOf(identity(self), { aggregation: policy }))
  const cutter = seen.charAt(0)
  env.state.merge(
    {
      members: all.map(([name, status], i) => ({
        ...identity(name),
        status,
        roles: [],
        appVersion: '',
        upNumber: status === 'joining' || status === 'weaklyUp' ? 0 : i + 1,
        cause: 'none',
        downReason: 'none',
        origin: uidOf(name),
        seq: 1,
      })),
      rows: all.map(([name]) => {
        const accused = rows.filter((row) => row.startsWith(name)).map((row) => uidOf(row.charAt(2)))
        const accusations = accused.map(
          (subject) => ({ subject, status: 'unreachable', quarantine: 'none' }) as const,
        )
        return { observer: uidOf(name), seq: 2, rollCall: 0, rows: accusations }
      }),
      presences: all.map(([name]) => ({
        uid: uidOf(name),
        seq: 3,
        rollCall: 0,
        cut: name === cutter ? 1 : 0,
        // The node that started the epoch acknowledges it last.
        reportNumber: name !== cutter && seen.includes(name) ? 1 : 0,
        reportLeader: name !== cutter && seen.includes(name) ? uidOf(cutter) : NO_UID,
        exitConfirmed: over.includes(name),
        shuttingDown: false,
        floor: NO_UID,
      })),
      metadata: [],
      broadcasts: [],
      vector: all.map(([name]) => [uidOf(name), 3] as const),
    },
    uidOf('z'),
  )
  env.overlay.update(env.currentMembers().map((m) => m.uid))
  const { state, overlay } = env
  env.verdicts = computeVerdicts({
    state,
    overlay,
    policy,
    members: env.currentMembers(),
    timedOut: new Set(),
    stale: new Set(),
  })
  return new Epochs(env, new EpochAcks(env, { children: () => [], towardsRoot: () => undefined }))
}

/** The members that block convergence, as in `b:unseen`. */
export function blockersOf(view: OneView): string {
  const epochs = epochsOf(view)
  return epochs
    .blockers(epochs.highest())
    .map((b) => `${b.nodeId}:${b.reason}`)
    .join(' ')
}

export function leaderOf(view: OneView): string | undefined {
  return epochsOf(view).leader()?.nodeId
}
