/** The fixed sets of label values, which bound the number of series. */
import type { AuthorityWait } from '../../cluster/diagnostics/authority-facts.js'
import type { WorkWaitReason } from '../../cluster/diagnostics/work-waits.js'
import type { DropReason, QuarantineCause } from '../../membership/model/model.js'
import type { DeadLetterReason } from '../../messaging/messaging.js'

/** Lists the members of a union. The compiler checks that none is missing. */
function all<T extends string>(names: Readonly<Record<T, 0>>): readonly T[] {
  return Object.keys(names) as T[]
}

export const QUARANTINE_CAUSES = all<QuarantineCause>({
  removedAfterDown: 0,
  deathWatch: 0,
  operator: 0,
})

export const DEAD_LETTER_REASONS = all<DeadLetterReason>({
  unreachable: 0,
  quarantined: 0,
  left: 0,
  peerReset: 0,
  closed: 0,
  noHandler: 0,
  outboxFull: 0,
  refused: 0,
  unhandled: 0,
  expired: 0,
  replaced: 0,
})

export const WAIT_REASONS = all<AuthorityWait['reason']>({
  voters: 0,
  seeds: 0,
  members: 0,
  formerMembers: 0,
  arbiter: 0,
  voterChange: 0,
})

export const WORK_WAIT_REASONS = all<WorkWaitReason>({
  lease: 0,
  owner: 0,
  holder: 0,
  reports: 0,
  standby: 0,
  coordinator: 0,
  state: 0,
  start: 0,
  stop: 0,
  host: 0,
})

export const DROP_REASONS = all<DropReason>({
  notMember: 0,
  removedIncarnation: 0,
  unexpected: 0,
  malformed: 0,
  staleSession: 0,
  senderDown: 0,
})
