/** Draws the monitoring relationships as lines across the ring. */
import type { Uid } from '../../../../base/address.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import type { ClusterView } from '../view/cluster-view.js'
import type { ColourName } from './colours.js'
import type { Place } from './layout.js'

export interface Line {
  readonly from: Uid
  readonly to: Uid
  readonly colour: ColourName
  /** `quiet` is a background edge, `arrow` points at the monitored member, and `broken` marks a suspicion. */
  readonly kind: 'quiet' | 'arrow' | 'broken'
}

/** Returns the edges of `uid`, or without it all edges of a small cluster. Bad links are always included. */
export function linesOf(view: ClusterView, uid: Uid | undefined): readonly Line[] {
  const { explanation, members } = view
  if (explanation === undefined) return []
  const bad = explanation.badLinks.map(({ observer, subject }) => broken(observer, subject, 'stalled'))
  if (uid === undefined) {
    if (members.length > DASHBOARD_LIMITS.edgesMax) return bad
    const all = explanation.members.flatMap(({ uid: to, observers }) =>
      observers.map((from): Line => ({ from, to, colour: 'rule', kind: 'quiet' })),
    )
    return [...all, ...suspicionLines(view), ...bad]
  }
  const watchedBy = (view.facts(uid)?.observers ?? []).map((from) => arrow(from, uid, 'accent'))
  const watches = explanation.members
    .filter(({ observers }) => observers.includes(uid))
    .map((subject) => arrow(uid, subject.uid, 'muted'))
  const faults = [...suspicionLines(view).filter(({ from, to }) => from === uid || to === uid), ...bad]
  const healthy = [...watches, ...watchedBy].filter(
    (line) => !faults.some(({ from, to }) => from === line.from && to === line.to),
  )
  return [...healthy, ...faults]
}

function suspicionLines({ explanation }: ClusterView): Line[] {
  return (explanation?.members ?? []).flatMap(({ uid, accusers }) =>
    accusers.map(({ observer, status }) => broken(observer, uid, status)),
  )
}

function arrow(from: Uid, to: Uid, colour: ColourName): Line {
  return { from, to, colour, kind: 'arrow' }
}

function broken(from: Uid, to: Uid, colour: ColourName): Line {
  return { from, to, colour, kind: 'broken' }
}

/**
 * Lines bend towards the centre, so that they do not lie on the ring; the more, the further apart their ends
 * are.
 */
const BEND = 0.55
const ARROWHEAD_LENGTH = 6

export function drawLine(
  on: CanvasRenderingContext2D,
  { kind }: Line,
  a: Place,
  b: Place,
  gap: number,
): void {
  const distance = Math.hypot(a.x - b.x, a.y - b.y) / (Math.hypot(a.x, a.y) || 1)
  const inwards = 1 - BEND * Math.min(1, distance + 0.2)
  const via = { x: ((a.x + b.x) / 2) * inwards, y: ((a.y + b.y) / 2) * inwards }
  const start = towards(a, via, gap)
  const end = towards(b, via, gap)
  on.setLineDash(kind === 'broken' ? [5, 4] : [])
  on.beginPath()
  on.moveTo(start.x, start.y)
  on.quadraticCurveTo(via.x, via.y, end.x, end.y)
  on.stroke()
  on.setLineDash([])
  if (kind === 'arrow') drawHead(on, end, Math.atan2(end.y - via.y, end.x - via.x))
  if (kind === 'broken') drawCross(on, (start.x + 2 * via.x + end.x) / 4, (start.y + 2 * via.y + end.y) / 4)
}

interface Point {
  readonly x: number
  readonly y: number
}

function towards(from: Point, to: Point, by: number): Point {
  const distance = Math.hypot(to.x - from.x, to.y - from.y) || 1
  const share = Math.min(0.5, by / distance)
  return { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share }
}

function drawHead(on: CanvasRenderingContext2D, { x, y }: Point, angle: number): void {
  on.beginPath()
  for (const side of [-0.45, 0.45]) {
    on.moveTo(x - ARROWHEAD_LENGTH * Math.cos(angle + side), y - ARROWHEAD_LENGTH * Math.sin(angle + side))
    on.lineTo(x, y)
  }
  on.stroke()
}

function drawCross(on: CanvasRenderingContext2D, x: number, y: number): void {
  on.beginPath()
  for (const side of [-4, 4]) {
    on.moveTo(x - 4, y + side)
    on.lineTo(x + 4, y - side)
  }
  on.stroke()
}
