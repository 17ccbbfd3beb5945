/** The member ring: a canvas with pointer and keyboard navigation. */
import type { Uid } from '../../../../base/address.js'
import type { Member, MemberStatus, RowStatus } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import type { Focus } from '../focus.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import type { ClusterView } from '../view/cluster-view.js'
import { notesOf } from '../view/notes.js'
import { drawNames, roomForNames } from './callouts.js'
import { type ColourName, type Colours, watchColours } from './colours.js'
import { nearest, type Place, type RingLayout, ringLayout } from './layout.js'
import { RING_RADIUS, RINGS, SHAPE_STROKE, SHAPES } from './signs.js'

const MARGIN = 16
const SHAPE_RADIUS_MAX = 10

export class Ring {
  readonly #canvas = element('canvas')
  /** Describes the focused member to screen readers. */
  readonly #option = element('span', { id: 'ring-member', role: 'option', 'aria-selected': 'false' })
  #layout: RingLayout = ringLayout(0, 1)
  #colours!: Colours
  #sprites: Sprites | undefined
  readonly #members = new MembersLayer()
  /** Cached, because reading it in each frame would force a layout. */
  #size = { width: 0, height: 0 }
  #animationFrame = 0

  constructor(
    private readonly box: HTMLElement,
    private readonly view: ClusterView,
    private readonly focus: Focus,
  ) {
    box.append(this.#canvas, this.#option)
    watchColours((colours) => {
      this.#colours = colours
      this.#sprites = undefined
      this.update()
    })
    new ResizeObserver(() => {
      this.#size = { width: box.clientWidth, height: box.clientHeight }
      this.update()
    }).observe(box)
    focus.onChange(() => this.update())
    focus.onPoint(() => this.update())
    this.#listen()
  }

  /** Draws with the next frame. */
  update(): void {
    if (this.#animationFrame === 0) this.#animationFrame = requestAnimationFrame(() => this.#draw())
  }

  #draw(): void {
    this.#animationFrame = 0
    const { width, height } = this.#size
    if (width === 0 || height === 0) return
    const density = devicePixelRatio
    const [wide, high] = [Math.round(width * density), Math.round(height * density)]
    if (this.#canvas.width !== wide || this.#canvas.height !== high)
      Object.assign(this.#canvas, { width: wide, height: high })
    const on = this.#canvas.getContext('2d')!
    on.setTransform(density, 0, 0, density, 0, 0)
    on.clearRect(0, 0, width, height)
    on.translate(width / 2, height / 2)
    const { side, top } = roomForNames(this.view, width, height)
    const radius = Math.max(20, Math.min(width / 2 - side, height / 2 - top) - MARGIN)
    this.#layout = ringLayout(this.view.members.length, radius)
    const shapeRadius = Math.min(SHAPE_RADIUS_MAX, (this.#layout.cell * 0.46) / Math.sqrt(RING_RADIUS))
    if (this.#sprites?.radius !== shapeRadius || this.#sprites.density !== density)
      this.#sprites = new Sprites(this.#colours, shapeRadius, density)
    const highlighted = this.#drawLines(on)
    const [view, focus, layout, colours] = [this.view, this.focus, this.#layout, this.#colours]
    drawNames({ on, view, focus, layout, colours, radius, width, height })
    const { members, signs: version } = view
    const scene = { members, version, layout, sprites: this.#sprites, width, height }
    this.#members.draw(on, scene, focus.found ?? highlighted)
    this.#drawFocusOutlines(on, shapeRadius)
    this.#announce()
  }

  /**
   * Draws the monitoring lines. Returns the members at their ends, to highlight, but only if a member is
   * focused and the ring has several rows.
   */
  #drawLines(on: CanvasRenderingContext2D): ReadonlySet<Uid> | undefined {
    const { members } = this.view
    const at = new Map(members.map(({ uid }, i) => [uid, this.#layout.places[i]!]))
    const gap = Math.min(18, this.#layout.cell * 0.7)
    const focused = this.focus.pointed ?? this.focus.selected
    const lines = linesOf(this.view, focused)
    for (const line of lines) {
      const [from, to] = [at.get(line.from), at.get(line.to)]
      if (from === undefined || to === undefined) continue
      on.strokeStyle = this.#colours[line.colour]
      on.lineWidth = line.kind === 'quiet' ? 1 : 1.3
      drawLine(on, line, from, to, gap)
    }
    if (focused === undefined || this.#layout.rows === 1) return undefined
    return new Set(lines.flatMap(({ from, to }) => [from, to]))
  }

  #drawFocusOutlines(on: CanvasRenderingContext2D, radius: number): void {
    const { members } = this.view
    on.strokeStyle = this.#colours.text
    for (const [uid, width] of [
      [this.focus.selected, 2],
      [this.focus.pointed, 1],
    ] as const) {
      const place = this.#layout.places[members.findIndex((m) => m.uid === uid)]
      if (place === undefined) continue
      const half = radius * RING_RADIUS + 4
      on.lineWidth = width
      on.strokeRect(place.x - half, place.y - half, 2 * half, 2 * half)
    }
  }

  #announce(): void {
    const { members } = this.view
    const at = members.findIndex((m) => m.uid === (this.focus.pointed ?? this.focus.selected))
    const member = members[at]
    const notes = member === undefined ? [] : notesOf(this.view, member)
    const text =
      member === undefined
        ? ''
        : `${member.nodeId}, ${[...notes, ...(member.status === 'up' ? ['up'] : [])].join(', ')}`
    if (this.#option.textContent === text) return
    this.#option.textContent = text
    this.#option.setAttribute('aria-posinset', String(at + 1))
    this.#option.setAttribute('aria-setsize', String(members.length))
    this.#option.setAttribute('aria-selected', String(member?.uid === this.focus.selected))
  }

  #listen(): void {
    const memberAt = ({ offsetX, offsetY }: MouseEvent) => {
      const { width, height } = this.#size
      const at = nearest(this.#layout, offsetX - width / 2, offsetY - height / 2)
      return this.view.members[at]?.uid
    }
    this.#canvas.addEventListener('pointermove', (event) => this.focus.point(memberAt(event)))
    this.#canvas.addEventListener('pointerleave', () => this.focus.point(undefined))
    this.#canvas.addEventListener('click', (event) => {
      const uid = memberAt(event)
      this.focus.select(uid === this.focus.selected ? undefined : uid)
    })
    this.box.addEventListener('blur', () => this.focus.point(undefined))
    this.box.addEventListener('keydown', (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || !this.#press(event.key)) return
      event.preventDefault()
    })
  }

  /** Returns true if the key was handled. */
  #press(key: string): boolean {
    const { members } = this.view
    const { selected, pointed } = this.focus
    if (key === 'Escape') {
      this.focus.point(undefined)
      this.focus.select(undefined)
      return true
    }
    if (key === 'Enter' || key === ' ') {
      this.focus.select(pointed === selected ? undefined : pointed)
      return true
    }
    const at = members.findIndex((m) => m.uid === (pointed ?? selected))
    const next = this.#step(key, at)
    if (next === undefined) return false
    this.focus.point(members[next]?.uid)
    return true
  }

  /**
   * Left and right move around the ring, up and down across rows, and page keys between unhealthy members.
   */
  #step(key: string, at: number): number | undefined {
    const { members } = this.view
    const { rows } = this.#layout
    const count = members.length
    const steps: Readonly<Record<string, number>> = {
      ArrowRight: rows,
      ArrowLeft: -rows,
      ArrowDown: 1,
      ArrowUp: -1,
    }
    if (count === 0) return undefined
    if (key === 'Home') return 0
    if (key === 'End') return count - 1
    const by = steps[key]
    if (by !== undefined) return at === -1 ? 0 : (at + by + count) % count
    if (key !== 'PageDown' && key !== 'PageUp') return undefined
    const direction = key === 'PageDown' ? 1 : -1
    for (let i = 1; i <= count; i++) {
      const next = (Math.max(0, at) + direction * i + count * 2) % count
      if (members[next]!.status !== 'up' || members[next]!.reachability !== 'reachable') return next
    }
    return at === -1 ? 0 : at
  }
}

// Draws the monitoring relationships as lines across the ring.

interface Line {
  readonly from: Uid
  readonly to: Uid
  readonly colour: ColourName
  /** `quiet` is a background edge, `arrow` points at the monitored member, and `broken` marks a suspicion. */
  readonly kind: 'quiet' | 'arrow' | 'broken'
}

/** Returns the edges of `uid`, or without it all edges of a small cluster. Bad links are always included. */
function linesOf(view: ClusterView, uid: Uid | undefined): readonly Line[] {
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

function drawLine(on: CanvasRenderingContext2D, { kind }: Line, a: Place, b: Place, gap: number): void {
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

const DIMMED = 0.3

interface Scene {
  readonly members: readonly Member[]
  /** Increases whenever a member's symbol changes. */
  readonly version: number
  readonly layout: RingLayout
  readonly sprites: Sprites
  readonly width: number
  readonly height: number
}

/** Draws the ring's members. Reachable ones are cached in an offscreen canvas. */
class MembersLayer {
  readonly #canvas = document.createElement('canvas')
  #cachedScene: Scene | undefined

  /** The origin must be the centre. If `highlighted` is set, other reachable members are dimmed. */
  draw(on: CanvasRenderingContext2D, scene: Scene, highlighted: ReadonlySet<Uid> | undefined): void {
    const { members, layout, sprites, width, height } = scene
    if (!this.#isFresh(scene)) this.#repaintCache(scene)
    on.globalAlpha = highlighted === undefined ? 1 : DIMMED
    on.drawImage(this.#canvas, -width / 2, -height / 2, width, height)
    on.globalAlpha = 1
    for (const [i, member] of members.entries()) {
      // Draw unhealthy and highlighted members on top.
      if (member.reachability === 'reachable' && highlighted?.has(member.uid) !== true) continue
      const { x, y } = layout.places[i]!
      sprites.draw(on, member, x, y)
    }
  }

  #isFresh({ version, sprites, width, height }: Scene): boolean {
    const cached = this.#cachedScene
    return (
      cached?.version === version &&
      cached.sprites === sprites &&
      cached.width === width &&
      cached.height === height
    )
  }

  #repaintCache(scene: Scene): void {
    const { members, layout, sprites, width, height } = scene
    this.#cachedScene = scene
    const { density } = sprites
    Object.assign(this.#canvas, { width: Math.round(width * density), height: Math.round(height * density) })
    const on = this.#canvas.getContext('2d')!
    on.setTransform(density, 0, 0, density, (width * density) / 2, (height * density) / 2)
    for (const [i, member] of members.entries())
      if (member.reachability === 'reachable')
        sprites.draw(on, member, layout.places[i]!.x, layout.places[i]!.y)
  }
}

/** From the centre to the edge of a sprite, in radii of the shape. */
const EXTENT = RING_RADIUS + 0.5

/** Caches a sprite per status and reachability, because drawing a thousand paths per frame is slow. */
class Sprites {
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
