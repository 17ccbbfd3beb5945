/** Computes the nodes to which a publication goes, from the members' subscriptions. */

import type { Member } from '../../core/model/model.js'
import { canServe } from '../../core/model/serving.js'
import type { MemberEntry } from './member-entries.js'
import { topicHead } from './topic-frame.js'

/** The group name of ungrouped subscribers. */
export const NO_GROUP = ''

/** One message, to each of `members` or to one of them. */
export interface TopicRoute {
  readonly to: 'each' | 'one'
  /** Never empty. */
  readonly members: readonly Member[]
  readonly head: Uint8Array
}

export interface TopicPlan {
  /** Reaches all ungrouped subscribers, and one of each group. */
  readonly onePerGroup: readonly TopicRoute[]
  readonly toAll: readonly TopicRoute[]
}

/**
 * Skips members that are exiting or down. Includes unreachable members, whose messages are queued in case
 * they return. A group uses those only if it has no ready member.
 */
export function planOf(topic: string, entries: readonly MemberEntry<readonly string[]>[]): TopicPlan {
  const active = entries.filter(({ member }) => member.status !== 'exiting' && member.status !== 'down')
  const routes: TopicRoute[] = []
  for (const group of new Set(active.flatMap(({ value }) => value))) {
    const members = active.filter(({ value }) => value.includes(group)).map(({ member }) => member)
    if (group === NO_GROUP) {
      routes.push({ to: 'each', members, head: topicHead({ type: 'each' }, topic) })
      continue
    }
    const ready = members.filter(canServe)
    const head = topicHead({ type: 'group', group }, topic)
    routes.push({ to: 'one', members: ready.length > 0 ? ready : members, head })
  }
  const all = active.map(({ member }) => member)
  const toAll = { to: 'each', members: all, head: topicHead({ type: 'all' }, topic) } as const
  return { onePerGroup: routes, toAll: all.length > 0 ? [toAll] : [] }
}
