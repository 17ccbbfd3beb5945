/** Finds a place for the label of each line, clear of the other labels and, if possible, of all lines. */

export type Pixel = readonly [x: number, y: number]

export interface Box {
  readonly left: number
  readonly right: number
  readonly top: number
  readonly bottom: number
}

export interface Place {
  readonly centre: Pixel
  /** The ends of a leader, on the line and on the label. */
  readonly anchor: Pixel
  readonly edge: Pixel
}

const HEIGHT = 16
const DISTANCES = [9, 20, 36, 60, 90]
const DIRECTIONS = [
  [1, 0],
  [1, -1],
  [-1, 0],
  [-1, 1],
  [0, -1],
  [0, 1],
  [1, 1],
  [-1, -1],
] as const
/** Lines are sampled this many pixels apart. */
const STEP = 6
const ANCHORS_MAX = 24
/** Costs, relative to one pixel of a leader. */
const COSTS = { overlap: 1e6, coveredSample: 40, crowdedAnchor: 25 }

export function placeLabels(
  lines: readonly { readonly width: number; readonly path: readonly Pixel[] }[],
  frame: Box,
): Place[] {
  const samples = lines.map(({ path }) => samplesOf(path))
  const occupied = samples.flat()
  const taken: Box[] = []
  return lines.map(({ width }, line) => {
    const foreign = samples.filter((_, other) => other !== line).flat()
    const every = Math.ceil(samples[line]!.length / ANCHORS_MAX)
    const candidates = samples[line]!.filter((_, i) => i % every === 0).flatMap((anchor) => {
      // A leader is ambiguous where it ends near another line.
      const nearest = Math.min(12, ...foreign.map(([x, y]) => Math.hypot(x - anchor[0], y - anchor[1])))
      return placesAround(anchor, width).map(({ distance, box, place }) => {
        const isFree = contains(frame, box) && !taken.some((other) => overlap(other, box))
        const covered = occupied.filter(([x, y]) =>
          overlap(box, { left: x - 5, right: x + 5, top: y - 5, bottom: y + 5 }),
        )
        const crossed = samplesOf([anchor, place.edge])
          .slice(1)
          .filter(([x, y]) => foreign.some(([u, v]) => Math.hypot(u - x, v - y) < STEP))
        const cost =
          distance +
          COSTS.coveredSample * (covered.length + crossed.length) +
          COSTS.crowdedAnchor * (12 - nearest)
        return { box, place, cost: cost + (isFree ? 0 : COSTS.overlap) }
      })
    })
    const { box, place } = candidates.reduce((a, b) => (b.cost < a.cost ? b : a))
    taken.push(box)
    occupied.push(...samplesOf([place.anchor, place.edge]))
    return place
  })
}

function placesAround(anchor: Pixel, width: number): { distance: number; box: Box; place: Place }[] {
  return DISTANCES.flatMap((distance) =>
    DIRECTIONS.map(([dx, dy]) => {
      const edge: Pixel = [anchor[0] + dx * distance, anchor[1] + dy * distance]
      const [x, y] = [edge[0] + dx * (width / 2 + 2), edge[1] + (dx === 0 ? (dy * HEIGHT) / 2 : 0)]
      const box = { left: x - width / 2, right: x + width / 2, top: y - HEIGHT / 2, bottom: y + HEIGHT / 2 }
      return { distance: distance * Math.hypot(dx, dy), box, place: { centre: [x, y], anchor, edge } }
    }),
  )
}

function samplesOf(path: readonly Pixel[]): Pixel[] {
  return path.flatMap(([x, y], i) => {
    const [nextX, nextY] = path[i + 1] ?? [x, y]
    const length = Math.max(1, Math.round(Math.hypot(nextX - x, nextY - y) / STEP))
    return Array.from(
      { length },
      (_, n): Pixel => [x + ((nextX - x) * n) / length, y + ((nextY - y) * n) / length],
    )
  })
}

function overlap(a: Box, b: Box): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}

function contains(outer: Box, { left, right, top, bottom }: Box): boolean {
  return left >= outer.left && right <= outer.right && top >= outer.top && bottom <= outer.bottom
}
