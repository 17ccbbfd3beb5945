/** Explains why a fault does less than its plan says. */
import type { Fault, FaultKind } from './plan/plan.js'
import type { SimNode } from './simulation.js'
import { isAwake } from './truth.js'

const NEED_RUNNING_NODE: readonly FaultKind[] = ['pause', 'block', 'clockJump', 'leave']
const NEED_AMOUNT: readonly FaultKind[] = ['clockJump', 'dateAhead', 'dateBack']
const KILLS: readonly FaultKind[] = ['crash', 'move']

/** The newest incarnation of the node with this number, or undefined if it has not started. */
type NodeOf = (number: number) => SimNode | undefined

/** Checks a fault of processes, not of the network, just before it begins. */
export function processFaultWarning(fault: Fault, nodeOf: NodeOf): string | undefined {
  const { kind, forMs, nodes, others } = fault
  if (forMs === 0 && NEED_AMOUNT.includes(kind)) return 'had no effect: forMs is 0'
  const reasons = nodes.map((number) => whySkipped(fault, nodeOf(number)))
  const skipped = nodes.filter((_, i) => reasons[i] !== undefined)
  const why = [...new Set(reasons)].filter(Boolean).join(' or ')
  if (skipped.length === nodes.length) return `had no effect: its nodes ${why}`
  if (skipped.length > 0) return `skipped nodes that ${why}: ${skipped.join(', ')}`
  if (others.length > 0 && kind !== 'down') return 'ignored others, which only network faults and down use'
  return undefined
}

function whySkipped({ kind, forMs }: Fault, node: SimNode | undefined): string | undefined {
  if (kind === 'join') return node === undefined ? undefined : 'had already started'
  if (node === undefined) return 'had not started yet'
  // With `forMs`, a kill or a restart still has an effect on a dead node: it starts the node again.
  if (forMs === 0 && KILLS.includes(kind) && node.ended === 'crashed') return 'had already been killed'
  const needsRunning = NEED_RUNNING_NODE.includes(kind) || (kind === 'restart' && forMs === 0)
  return needsRunning && !isAwake(node) ? 'were not running' : undefined
}
