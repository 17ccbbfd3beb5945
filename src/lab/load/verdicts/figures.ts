/** Flattens a scenario result into the object that `--json` prints and that limits address by path. */
import { liveWorkPerNode } from '../../report/work-per-node.js'
import type { CallFigures, Costs, LoadLine, LoadResult, UnitFigures } from '../result.js'

/** This and the following records list metric names. Their types make the compiler reject a missing name. */
const LINE: Readonly<Record<Exclude<keyof LoadLine, 'scenario' | 'work' | 'busiestNode' | 'traffic'>, true>> =
  {
    ...{ nodes: true, ok: true, firstMs: true, p50Ms: true, p99Ms: true, lastMs: true, views: true },
    ...{ falseUnreachable: true, flaps: true, bytesPerNodeSecond: true, cpuMsPerNodeSecond: true },
    ...{ rssKiBPerNode: true, fdsPerNode: true, timeWait: true, loopLagP99Ms: true, overloaded: true },
    ...{ dilation: true, clusterMs: true, realMs: true, detectedMs: true, recoveryMs: true },
  }
const NESTED_COSTS = [
  'traffic.bytesPerNodeSecond',
  'traffic.busiestBytesPerSecond',
  'busiestNode.cpuMsPerSecond',
  'busiestNode.peakCpuMsPerSecond',
]
const CALLS: Readonly<Record<Exclude<keyof CallFigures, 'why'>, true>> = {
  ...{ calls: true, perSecond: true, late: true, failed: true, lost: true },
  ...{ duplicates: true, disordered: true },
  ...{ p50Ms: true, p90Ms: true, p99Ms: true, p999Ms: true, maxMs: true },
}
const COSTS: Readonly<Record<Exclude<keyof Costs, 'busiestNode' | 'traffic'>, true>> = {
  cpuMsPerNodeSecond: true,
  rssKiBPerNode: true,
  bytesPerNodeSecond: true,
  fdsPerNode: true,
  loopLagP99Ms: true,
}
const UNITS: Readonly<Record<keyof UnitFigures, true>> = {
  ...{ units: true, starts: true, ownersMax: true, twoOwnersMs: true, doubleStarts: true, ownerlessMs: true },
  ...{ fencesFallen: true, withoutOwner: true, ownersStopped: true },
}

export const PHASE_PATHS = ['before', 'during', 'after'].flatMap((phase) =>
  Object.keys(CALLS).map((name) => `${phase}.${name}`),
)

/** The metrics of every test. */
export const PLAIN_PATHS = [
  ...Object.keys(LINE),
  ...NESTED_COSTS,
  'downed',
  'sustained.cpuMsPerSecond',
  ...pathsOf('work', liveWorkPerNode({}, 0)),
]

/** The metrics of a test with calls, apart from `flows.NAME.*` and `counts.NAME`. */
export const CALL_PATHS = [
  'noticedMs',
  'stoodStillMs',
  ...PHASE_PATHS,
  ...[...Object.keys(COSTS), ...NESTED_COSTS].map((name) => `atRest.${name}`),
  ...Object.keys(UNITS).map((name) => `units.${name}`),
]

function pathsOf(path: string, value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [path]
  return Object.entries(value).flatMap(([name, inner]) => pathsOf(`${path}.${name}`, inner))
}

export function figuresOf(result: LoadResult): object {
  const { line, downed, users, units, stoodStillMs, troubles, counts, atRest, sustained, findings } = result
  const { noticedMs, before, during, after, flows } = users ?? {}
  const calls = { noticedMs, stoodStillMs, before, during, after, flows }
  return { ...line, downed: downed.length, ...calls, atRest, units, troubles, counts, sustained, findings }
}

/** Returns null if the metric was not measured or the event never happened. */
export function figureAt(result: LoadResult, path: string): number | boolean | null {
  let value: unknown = figuresOf(result)
  for (const key of path.split('.'))
    value =
      typeof value === 'object' && value !== null && Object.hasOwn(value, key)
        ? Reflect.get(value, key)
        : null
  return typeof value === 'number' || typeof value === 'boolean' ? value : null
}
