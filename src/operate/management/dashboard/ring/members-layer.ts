/** Draws the ring's members. Reachable ones are cached in an offscreen canvas. */
import type { Uid } from '../../../../base/address.js'
import type { Member } from '../../../../membership/model/model.js'
import type { RingLayout } from './layout.js'
import type { Sprites } from './sprites.js'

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

export class MembersLayer {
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
