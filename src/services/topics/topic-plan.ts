/** Computes the nodes to which a publication goes, from the members' subscriptions. */

import type { Member } from '../../membership/model/model.js'
import { canServe } from '../../membership/model/serving.js'
import { PUBLISHED_TOPIC } from '../../messaging/dispatch/topics.js'
import { groupKey } from '../../messaging/flow/frames.js'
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
  /** The members whose subscribers have their own back-pressure, and the key of the flows to them. */
  readonly paced:
    | { readonly members: ReadonlySet<Member>; readonly key: string; readonly reportedTopic: string }
    | undefined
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
    const paced = pacedOf(topic, active, group)
    if (group === NO_GROUP) {
      routes.push({ to: 'each', members, head: topicHead({ type: 'each' }, topic), paced })
      continue
    }
    const ready = members.filter(canServe)
    const head = topicHead({ type: 'group', group }, topic)
    routes.push({ to: 'one', members: ready.length > 0 ? ready : members, head, paced })
  }
  const all = active.map(({ member }) => member)
  const toAll = {
    to: 'each',
    members: all,
    head: topicHead({ type: 'all' }, topic),
    paced: pacedOf(topic, active),
  } as const
  return { onePerGroup: routes, toAll: all.length > 0 ? [toAll] : [] }
}

/** A member lists a group twice if it has its own back-pressure. */
function pacedOf(
  topic: string,
  entries: readonly MemberEntry<readonly string[]>[],
  group?: string,
): TopicRoute['paced'] {
  const paced = entries.filter(({ value }) =>
    value.some((name, index) => name === (group ?? name) && value.indexOf(name) < index),
  )
  if (paced.length === 0) return undefined
  return {
    members: new Set(paced.map(({ member }) => member)),
    key: group === undefined ? topic : groupKey(topic, group),
    reportedTopic: `${PUBLISHED_TOPIC}/${topic}`,
  }
}
