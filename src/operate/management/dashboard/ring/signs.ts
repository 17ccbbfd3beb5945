/**
 * Member symbols: a shape for the status, and a ring around it for reachability. Neither relies on colour.
 * They are SVG paths in units of the shape's radius, shared by the canvas, table and legend.
 */
import type { MemberStatus, RowStatus } from '../../../../membership/model/model.js'

export interface Shape {
  readonly fill?: string
  readonly stroke?: string
}

const DISC = 'M0-1A1 1 0 1 1 0 1A1 1 0 1 1 0-1Z'
const INNER = 'M0-.82A.82 .82 0 1 1 0 .82A.82 .82 0 1 1 0-.82Z'
/** A disc fills as a member joins. Triangles mark a leave. */
export const SHAPES: Readonly<Record<MemberStatus, Shape>> = {
  joining: { stroke: INNER },
  weaklyUp: { stroke: INNER, fill: 'M0-.82A.82 .82 0 1 1 0 .82Z' },
  up: { fill: DISC },
  leaving: { fill: 'M-1.05-.8H1.05L0 1.1Z' },
  exiting: { stroke: 'M-.9-.7H.9L0 .9Z' },
  down: { stroke: 'M-.8-.8L.8 .8M.8-.8L-.8 .8' },
  removed: { stroke: 'M-.8-.8L.8 .8M.8-.8L-.8 .8' },
}

export const SHAPE_STROKE = 0.36
export const RING_RADIUS = 1.8

/** A solid ring means unreachable, and a dashed ring means stalled. */
export const RINGS: Readonly<
  Record<RowStatus, { readonly path: string; readonly width: number } | undefined>
> = {
  reachable: undefined,
  stalled: { path: arcs(5, 0.55), width: 0.42 },
  unreachable: { path: arcs(1, 1), width: 0.42 },
}

/** `share` of each of `count` equal parts of a circle is drawn. */
function arcs(count: number, share: number): string {
  const part = (2 * Math.PI) / count
  const at = (angle: number) =>
    `${(RING_RADIUS * Math.sin(angle)).toFixed(3)} ${(-RING_RADIUS * Math.cos(angle)).toFixed(3)}`
  const arc = `A${RING_RADIUS} ${RING_RADIUS} 0 0 1`
  return Array.from({ length: count }, (_, i) => {
    const [from, length] = [i * part, part * share]
    return `M${at(from)}${arc} ${at(from + length / 2)}${arc} ${at(from + length)}`
  }).join('')
}

/** Tooltips for the legend. */
export const STATUS_HELP: Readonly<Record<Exclude<MemberStatus, 'removed'>, string>> = {
  joining: 'has asked to join, and is waiting for convergence',
  weaklyUp: 'admitted while a member is unreachable; becomes up after convergence',
  up: 'a full member',
  leaving: 'is leaving gracefully',
  exiting: 'is finishing its work before removal',
  down: 'declared dead; this incarnation cannot rejoin',
}

export const REACHABILITY_HELP: Readonly<Record<RowStatus, string>> = {
  reachable: 'sends heartbeats',
  stalled: 'its event loop is blocked, or its process is frozen',
  unreachable: 'does not respond, but is still a member',
}
