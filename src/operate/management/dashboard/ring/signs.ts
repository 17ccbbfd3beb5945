/**
 * The two signs of a member. Its status is a shape, its reachability a ring around that: neither needs a colour to be told apart.
 * Outlines in units of the shape's radius, as SVG has them, so that canvas, table and legend show the same.
 */
import type { MemberStatus, RowStatus } from '../../../../core/model/model.js'

export interface Shape {
  readonly fill?: string
  readonly stroke?: string
}

const DISC = 'M0-1A1 1 0 1 1 0 1A1 1 0 1 1 0-1Z'
const INNER = 'M0-.82A.82 .82 0 1 1 0 .82A.82 .82 0 1 1 0-.82Z'
/** Who comes fills up; who goes points the way out. */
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

/** A whole ring: nobody hears it. A broken one: it answers, and does not move. */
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

/** What each word means, where it is asked for. */
export const STATUS_WORDS: Readonly<Record<Exclude<MemberStatus, 'removed'>, string>> = {
  joining: 'has asked to be let in, and waits for convergence',
  weaklyUp: 'let in while somebody is unreachable; a full member once all agree',
  up: 'a full member',
  leaving: 'on its way out, by its own wish',
  exiting: 'finishes its work, and is removed then',
  down: 'declared dead: removed for good, and cannot come back as this incarnation',
}

export const REACHABILITY_WORDS: Readonly<Record<RowStatus, string>> = {
  reachable: 'is heard',
  stalled: 'its process answers, its JavaScript loop does not turn',
  unreachable: 'is not heard, and still a member',
}
