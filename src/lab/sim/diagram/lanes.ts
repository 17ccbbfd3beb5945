/** Diagram layout: assigns incarnations to lanes, and maps time to x coordinates. */
import type { Uid } from '../../../base/address.js'
import type { Life, Recording, Span } from './recording.js'

/** The horizontal extent of the lanes. */
export const LEFT = 96
export const RIGHT = 1260

/** One row, with incarnations of one node that do not overlap in time. */
export interface Lane {
  readonly nodeId: string
  readonly lives: readonly Life[]
}

export class Scale {
  constructor(readonly window: Span) {}

  /** Clamped to the window. */
  x(atMs: number): number {
    const { fromMs, toMs } = this.window
    const part = (Math.min(Math.max(atMs, fromMs), toMs) - fromMs) / (toMs - fromMs)
    return Math.round((LEFT + part * (RIGHT - LEFT)) * 10) / 10
  }

  shows({ fromMs, toMs }: Span): boolean {
    return toMs >= this.window.fromMs && fromMs <= this.window.toMs
  }
}

/** The time until which the incarnation runs or any node lists it. */
export function seenUntilMs({ toMs, views }: Life): number {
  const last = views.findLast((view) => Object.keys(view.status).length > 0)
  const next = last === undefined ? undefined : views[views.indexOf(last) + 1]
  return Math.max(toMs, last === undefined ? 0 : (next?.atMs ?? Number.POSITIVE_INFINITY))
}

export function lanesOf({ lives }: Recording, scale: Scale): readonly Lane[] {
  const lanes: { nodeId: string; lives: Life[] }[] = []
  for (const life of lives) {
    if (!scale.shows({ fromMs: life.fromMs, toMs: seenUntilMs(life) })) continue
    const free = lanes.find(
      ({ nodeId, lives: [...all] }) =>
        nodeId === life.nodeId && all.every((other) => seenUntilMs(other) <= life.fromMs),
    )
    if (free === undefined) lanes.push({ nodeId: life.nodeId, lives: [life] })
    else free.lives.push(life)
  }
  return lanes.sort((a, b) => a.nodeId.localeCompare(b.nodeId, 'en', { numeric: true }))
}

/** The row of each incarnation that is shown. */
export function rowsOf(lanes: readonly Lane[]): ReadonlyMap<Uid, number> {
  return new Map(lanes.flatMap(({ lives }, row) => lives.map(({ uid }) => [uid, row] as const)))
}
