/** Renders a member's symbol as an inline SVG icon. */
import type { Member } from '../../../../membership/model/model.js'
import { RINGS, SHAPE_STROKE, SHAPES } from './signs.js'

const SVG = 'http://www.w3.org/2000/svg'

export function signIcon({ status, reachability }: Pick<Member, 'status' | 'reachability'>): SVGSVGElement {
  const icon = document.createElementNS(SVG, 'svg')
  icon.setAttribute('viewBox', '-2.1 -2.1 4.2 4.2')
  icon.setAttribute('class', 'sign')
  icon.setAttribute('aria-hidden', 'true')
  const { fill, stroke } = SHAPES[status]
  const ring = RINGS[reachability]
  if (fill !== undefined) icon.append(path(fill, `fill of-${status}`))
  if (stroke !== undefined) icon.append(path(stroke, `line of-${status}`, SHAPE_STROKE))
  if (ring !== undefined) icon.append(path(ring.path, `line of-${reachability}`, ring.width))
  return icon
}

function path(outline: string, kind: string, width?: number): SVGPathElement {
  const made = document.createElementNS(SVG, 'path')
  made.setAttribute('d', outline)
  made.setAttribute('class', kind)
  if (width !== undefined) made.setAttribute('stroke-width', String(width))
  return made
}
