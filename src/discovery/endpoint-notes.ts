/**
 * What a source knows about a contact point besides its address. Routers follow it, and bootstrap ignores it. It
 * is a hidden property of the point, so it passes through sources that wrap others, and points still compare equal.
 */
import type { ContactPoint } from './discovery.js'

export interface EndpointNotes {
  /** The platform reports that the endpoint is not ready. */
  readonly isUnready?: boolean
  /** For a point without a port: the only port of its service. */
  readonly onlyPort?: number | undefined
  /** For the target of an SRV record: how many distinct priorities of its answer are preferred to its own. */
  readonly srvRank?: number
}

const NOTES = Symbol.for('skein.endpointNotes')
const TERMINATING = Symbol.for('skein.terminatingEndpoints')

export function withNotes<T extends ContactPoint>(point: T, notes: EndpointNotes): T {
  return Object.defineProperty({ ...point }, NOTES, { value: notes })
}

export function notesOf(point: ContactPoint): EndpointNotes {
  return (point as { [NOTES]?: EndpointNotes })[NOTES] ?? {}
}

/** Adds the endpoints that terminate but still serve to a result. Only routers see them, so no node joins one. */
export function withTerminating<T extends readonly ContactPoint[]>(
  points: T,
  terminating: readonly ContactPoint[],
): T {
  return Object.defineProperty(points, TERMINATING, { value: terminating })
}

export function terminatingOf(points: readonly ContactPoint[]): readonly ContactPoint[] {
  return (points as { [TERMINATING]?: readonly ContactPoint[] })[TERMINATING] ?? []
}

/** Whether a router would use `point` sooner than `other`. */
export function isPreferred(point: ContactPoint, other: ContactPoint): boolean {
  const [a, b] = [notesOf(point), notesOf(other)]
  if ((a.isUnready === true) !== (b.isUnready === true)) return b.isUnready === true
  return (a.srvRank ?? 0) < (b.srvRank ?? 0)
}
