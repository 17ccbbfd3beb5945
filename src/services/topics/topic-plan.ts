/** To which nodes a message to a topic goes, by what members say they subscribe to. */
import type { Member } from '../../core/model/model.js'
import { isReady, type MemberEntry } from './member-entries.js'
import { topicHead } from './topic-frame.js'

/** In place of a group's name: those outside of groups. */
export const NO_GROUP = ''

/** One message, to each of `members` or to one of them. */
export interface TopicRoute {
  readonly to: 'each' | 'one'
  /** At least one. */
  readonly members: readonly Member[]
  readonly head: Uint8Array
}

export interface TopicPlan {
  /** To those outside of groups, and to one of each group. */
  readonly onePerGroup: readonly TopicRoute[]
  readonly toAll: readonly TopicRoute[]
}

/**
 * Unreachable members are sent to as well: messages wait for a moment in case they come back. In a group such a one is chosen only where
 * there is no other. Members on their way out are left alone.
 */
export function planOf(topic: string, entries: readonly MemberEntry<readonly string[]>[]): TopicPlan {
  const here = entries.filter(({ member }) => member.status !== 'exiting' && member.status !== 'down')
  const routes: TopicRoute[] = []
  for (const group of new Set(here.flatMap(({ value }) => value))) {
    const members = here.filter(({ value }) => value.includes(group)).map(({ member }) => member)
    if (group === NO_GROUP) {
      routes.push({ to: 'each', members, head: topicHead({ type: 'each' }, topic) })
      continue
    }
    const ready = members.filter(isReady)
    const head = topicHead({ type: 'group', group }, topic)
    routes.push({ to: 'one', members: ready.length > 0 ? ready : members, head })
  }
  const all = here.map(({ member }) => member)
  const toAll = { to: 'each', members: all, head: topicHead({ type: 'all' }, topic) } as const
  return { onePerGroup: routes, toAll: all.length > 0 ? [toAll] : [] }
}
