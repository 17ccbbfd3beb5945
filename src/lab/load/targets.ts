/**
 * Gives the victim processes of a scenario such as `crash:1@worker` nodes with that role. A node's roles follow
 * from its index, so the test chooses the indexes of each process accordingly.
 */
import { SkeinError } from '../../base/errors.js'
import type { ProcessPlan } from './layout.js'
import type { NamedScenario } from './scenarios.js'

/** The roles of each node, by index. */
type Roles = readonly (readonly string[])[]

/** Throws `ERR_SKEIN_INVALID_OPTION` if no node has the role of a scenario. */
export function checkRoles(scenarios: readonly NamedScenario[], roles: Roles): void {
  const known = [...new Set(roles.flat())]
  const aimless = scenarios.find(({ scenario: { role } }) => role !== undefined && !known.includes(role))
  if (aimless === undefined) return
  const remedy =
    known.length === 0
      ? 'Set roles in the options of --program or --settings'
      : `Choose from ${known.join(', ')}`
  throw new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `Scenario ${aimless.name} can never happen: no node has the role ${aimless.scenario.role}. ${remedy}`,
  )
}

/**
 * Returns the node indexes of each process. Victims with a role take its highest indexes, and the other
 * processes take the rest in order. Throws `ERR_SKEIN_INVALID_OPTION` if too few nodes have a role.
 */
export function nodeIndexesOf(
  processes: readonly ProcessPlan[],
  roles: Roles,
): readonly (readonly number[])[] {
  let free = Array.from({ length: processes.reduce((sum, { nodes }) => sum + nodes, 0) }, (_, index) => index)
  const aimed = processes.map(({ nodes, role }) => {
    if (role === undefined) return undefined
    const own = free.filter((index) => roles[index]!.includes(role)).slice(-nodes)
    if (own.length < nodes)
      throw new SkeinError(
        'ERR_SKEIN_INVALID_OPTION',
        `Too few nodes have the role ${role} for the faults that target it. Faults of different sizes need different nodes. Lower their counts, or give more nodes that role`,
      )
    free = free.filter((index) => !own.includes(index))
    return own
  })
  return processes.map(({ nodes }, i) => aimed[i] ?? free.splice(0, nodes))
}
