/** Decides whether one core is enough for a node's sustained work. */
import type { SustainedCpu } from '../result.js'

export const CORE_MS_PER_SECOND = 1000
/** From this share on, an event loop is *full*: its nodes may need more CPU time than they get. */
export const FULL_LOOP_SHARE = 0.85

export function exceedsCore(node: SustainedCpu | undefined): boolean {
  return node !== undefined && node.cpuMsPerSecond > CORE_MS_PER_SECOND
}

/** True if the node needs more than a core, even if all its code that polls the clock is a spin. */
export function isSaturated(node: SustainedCpu | undefined): boolean {
  return node !== undefined && certainMsPerSecond(node) > CORE_MS_PER_SECOND
}

export function certainMsPerSecond({ cpuMsPerSecond, uncertainMsPerSecond = 0 }: SustainedCpu): number {
  return cpuMsPerSecond - uncertainMsPerSecond
}

/** True if the node got less than a core, but its full event loop could not have given it more. */
export function mayBeSaturated(node: SustainedCpu | undefined): boolean {
  return node !== undefined && !exceedsCore(node) && node.loopShare >= FULL_LOOP_SHARE
}

/** Returns the node that is closest to saturation, or furthest beyond it. */
export function heaviestOf(nodes: readonly (SustainedCpu | undefined)[]): SustainedCpu | undefined {
  const needOf = (node: SustainedCpu) =>
    exceedsCore(node) || mayBeSaturated(node)
      ? Math.max(CORE_MS_PER_SECOND, certainMsPerSecond(node))
      : node.cpuMsPerSecond
  return nodes.flatMap((node) => node ?? []).sort((a, b) => needOf(b) - needOf(a))[0]
}
