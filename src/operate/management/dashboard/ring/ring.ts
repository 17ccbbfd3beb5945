/** The member ring: a canvas with pointer and keyboard navigation. */
import type { Uid } from '../../../../base/address.js'
import { element } from '../../../page/element.js'
import type { Focus } from '../focus.js'
import type { ClusterView } from '../view/cluster-view.js'
import { notesOf } from '../view/notes.js'
import { drawNames, roomForNames } from './callouts.js'
import { type Colours, watchColours } from './colours.js'
import { nearest, type RingLayout, ringLayout } from './layout.js'
import { drawLine, linesOf } from './links.js'
import { MembersLayer } from './members-layer.js'
import { RING_RADIUS } from './signs.js'
import { Sprites } from './sprites.js'

const MARGIN = 16
const SHAPE_RADIUS_MAX = 10

export class Ring {
  readonly #view: ClusterView
  readonly #focus: Focus
  readonly #box: HTMLElement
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

  constructor(box: HTMLElement, view: ClusterView, focus: Focus) {
    this.#box = box
    this.#view = view
    this.#focus = focus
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
    const { side, top } = roomForNames(this.#view, width, height)
    const radius = Math.max(20, Math.min(width / 2 - side, height / 2 - top) - MARGIN)
    this.#layout = ringLayout(this.#view.members.length, radius)
    const shapeRadius = Math.min(SHAPE_RADIUS_MAX, (this.#layout.cell * 0.46) / Math.sqrt(RING_RADIUS))
    if (this.#sprites?.radius !== shapeRadius || this.#sprites.density !== density)
      this.#sprites = new Sprites(this.#colours, shapeRadius, density)
    const highlighted = this.#drawLines(on)
    const [view, focus, layout, colours] = [this.#view, this.#focus, this.#layout, this.#colours]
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
    const { members } = this.#view
    const at = new Map(members.map(({ uid }, i) => [uid, this.#layout.places[i]!]))
    const gap = Math.min(18, this.#layout.cell * 0.7)
    const focused = this.#focus.pointed ?? this.#focus.selected
    const lines = linesOf(this.#view, focused)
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
    const { members } = this.#view
    on.strokeStyle = this.#colours.text
    for (const [uid, width] of [
      [this.#focus.selected, 2],
      [this.#focus.pointed, 1],
    ] as const) {
      const place = this.#layout.places[members.findIndex((m) => m.uid === uid)]
      if (place === undefined) continue
      const half = radius * RING_RADIUS + 4
      on.lineWidth = width
      on.strokeRect(place.x - half, place.y - half, 2 * half, 2 * half)
    }
  }

  #announce(): void {
    const { members } = this.#view
    const at = members.findIndex((m) => m.uid === (this.#focus.pointed ?? this.#focus.selected))
    const member = members[at]
    const notes = member === undefined ? [] : notesOf(this.#view, member)
    const text =
      member === undefined
        ? ''
        : `${member.nodeId}, ${[...notes, ...(member.status === 'up' ? ['up'] : [])].join(', ')}`
    if (this.#option.textContent === text) return
    this.#option.textContent = text
    this.#option.setAttribute('aria-posinset', String(at + 1))
    this.#option.setAttribute('aria-setsize', String(members.length))
    this.#option.setAttribute('aria-selected', String(member?.uid === this.#focus.selected))
  }

  #listen(): void {
    const memberAt = ({ offsetX, offsetY }: MouseEvent) => {
      const { width, height } = this.#size
      const at = nearest(this.#layout, offsetX - width / 2, offsetY - height / 2)
      return this.#view.members[at]?.uid
    }
    this.#canvas.addEventListener('pointermove', (event) => this.#focus.point(memberAt(event)))
    this.#canvas.addEventListener('pointerleave', () => this.#focus.point(undefined))
    this.#canvas.addEventListener('click', (event) => {
      const uid = memberAt(event)
      this.#focus.select(uid === this.#focus.selected ? undefined : uid)
    })
    this.#box.addEventListener('blur', () => this.#focus.point(undefined))
    this.#box.addEventListener('keydown', (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || !this.#press(event.key)) return
      event.preventDefault()
    })
  }

  /** Returns true if the key was handled. */
  #press(key: string): boolean {
    const { members } = this.#view
    const { selected, pointed } = this.#focus
    if (key === 'Escape') {
      this.#focus.point(undefined)
      this.#focus.select(undefined)
      return true
    }
    if (key === 'Enter' || key === ' ') {
      this.#focus.select(pointed === selected ? undefined : pointed)
      return true
    }
    const at = members.findIndex((m) => m.uid === (pointed ?? selected))
    const next = this.#step(key, at)
    if (next === undefined) return false
    this.#focus.point(members[next]?.uid)
    return true
  }

  /**
   * Left and right move around the ring, up and down across rows, and page keys between unhealthy members.
   */
  #step(key: string, at: number): number | undefined {
    const { members } = this.#view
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
