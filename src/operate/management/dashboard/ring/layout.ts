/** Positions members around a ring in address order, in concentric rows if there are many. Pure. */

export interface Place {
  readonly x: number
  readonly y: number
  /** Clockwise from the top, in radians. */
  readonly angle: number
}

export interface RingLayout {
  readonly places: readonly Place[]
  /** The number of concentric rows. Consecutive members fill one spoke before the next. */
  readonly rows: number
  /** Room for one member. */
  readonly cell: number
}

/** The fraction of the radius that stays empty. */
const HOLE = 0.45
const CELL_MAX = 44
/** No more rows are added once cells reach this size. */
const CELL_ENOUGH = 20
const TURN = 2 * Math.PI

/** The centre is 0, 0. */
export function ringLayout(count: number, radius: number): RingLayout {
  let best = { rows: 1, cell: cellOf(count, radius, 1) }
  for (let rows = 2; rows <= count && best.cell < CELL_ENOUGH; rows++) {
    const cell = cellOf(count, radius, rows)
    if (cell <= best.cell || radius - (rows - 1) * cell < HOLE * radius) break
    best = { rows, cell }
  }
  const { rows } = best
  const cell = Math.min(CELL_MAX, best.cell)
  const columns = Math.ceil(count / rows)
  const places = Array.from({ length: count }, (_, i) => {
    const angle = (TURN * Math.floor(i / rows)) / columns
    const distance = radius - (i % rows) * cell
    return { x: distance * Math.sin(angle), y: -distance * Math.cos(angle), angle }
  })
  return { places, rows, cell }
}

/** The innermost row is the tightest. */
function cellOf(count: number, radius: number, rows: number): number {
  return (TURN * radius) / (Math.ceil(count / rows) + TURN * (rows - 1))
}

/** Returns the index of the closest member within one cell of the point, or -1. */
export function nearest({ places, cell }: RingLayout, x: number, y: number): number {
  let found = -1
  let foundDistance = Math.max(cell, 12) ** 2
  for (const [i, place] of places.entries()) {
    const distance = (place.x - x) ** 2 + (place.y - y) ** 2
    if (distance < foundDistance) {
      found = i
      foundDistance = distance
    }
  }
  return found
}

/** Adjusts ascending y positions so that they are at least `gap` apart, between `from` and `to`. */
export function spread(wanted: readonly number[], gap: number, from: number, to: number): number[] {
  const heights: number[] = []
  for (const y of wanted) heights.push(Math.max(y, (heights.at(-1) ?? Number.NEGATIVE_INFINITY) + gap, from))
  let below = to + gap
  for (let i = heights.length - 1; i >= 0; i--) {
    heights[i] = Math.min(heights[i]!, below - gap)
    below = heights[i]!
  }
  return heights
}
