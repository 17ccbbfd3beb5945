/** Caches a sprite per status and reachability, because drawing a thousand paths per frame is slow. */
import type { Member, MemberStatus, RowStatus } from '../../../../membership/model/model.js'
import type { Colours } from './colours.js'
import { RING_RADIUS, RINGS, SHAPE_STROKE, SHAPES } from './signs.js'

/** From the centre to the edge of a sprite, in radii of the shape. */
const EXTENT = RING_RADIUS + 0.5

export class Sprites {
  readonly #cache = new Map<string, HTMLCanvasElement>()

  constructor(
    readonly colours: Colours,
    /** The shape's radius in CSS pixels. */
    readonly radius: number,
    readonly density: number,
  ) {}

  draw(on: CanvasRenderingContext2D, { status, reachability }: Member, x: number, y: number): void {
    const key = `${status} ${reachability}`
    let sprite = this.#cache.get(key)
    if (sprite === undefined) {
      sprite = this.#make(status, reachability)
      this.#cache.set(key, sprite)
    }
    const size = sprite.width / this.density
    on.drawImage(sprite, x - size / 2, y - size / 2, size, size)
  }

  #make(status: MemberStatus, reachability: RowStatus): HTMLCanvasElement {
    const canvas = document.createElement('canvas')
    canvas.width = Math.ceil(2 * EXTENT * this.radius * this.density)
    canvas.height = canvas.width
    const on = canvas.getContext('2d')!
    on.translate(canvas.width / 2, canvas.width / 2)
    on.scale(this.radius * this.density, this.radius * this.density)
    on.lineCap = 'round'
    const ring = RINGS[reachability]
    if (ring !== undefined && reachability !== 'reachable') {
      // Mask the neighbours behind an unhealthy member.
      on.fillStyle = this.colours.page
      on.fill(
        new Path2D(
          `M0-${EXTENT}A${EXTENT} ${EXTENT} 0 1 1 0 ${EXTENT}A${EXTENT} ${EXTENT} 0 1 1 0-${EXTENT}Z`,
        ),
      )
      on.strokeStyle = this.colours[reachability]
      on.lineWidth = ring.width
      on.stroke(new Path2D(ring.path))
    }
    const { fill, stroke } = SHAPES[status]
    on.fillStyle = this.colours[status]
    on.strokeStyle = this.colours[status]
    on.lineWidth = SHAPE_STROKE
    if (fill !== undefined) on.fill(new Path2D(fill))
    if (stroke !== undefined) on.stroke(new Path2D(stroke))
    return canvas
  }
}
