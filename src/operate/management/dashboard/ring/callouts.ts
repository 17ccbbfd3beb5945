/** Draws member labels: adjacent in a small cluster, otherwise in two columns with leader lines. */
import type { Member } from '../../../../membership/model/model.js'
import type { Focus } from '../focus.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import type { ClusterView } from '../view/cluster-view.js'
import { notesOf } from '../view/notes.js'
import { shortNames } from '../view/short-names.js'
import type { Colours } from './colours.js'
import { type Place, type RingLayout, spread } from './layout.js'

const LINE_HEIGHT = 15
const NAME_CHARACTERS_MIN = 12
const NAME_CHARACTERS_MAX = 26
/** An approximation for the label font. */
const CHARACTER_WIDTH = 6.6
/** For the longest note. */
const NOTE_WIDTH = 74
const NAMES_WIDTH_MIN = 480
/** The distance from the ring to a label column. */
const GAP = 20
/** The distance from a member to an adjacent label. */
const NEAR_GAP = 26

interface Callout {
  readonly member: Member
  readonly name: string
  readonly place: Place
  readonly notes: readonly string[]
}

/** This many neighbours in the same state share one label. */
const MERGED_MIN = 3

export interface Scene {
  readonly on: CanvasRenderingContext2D
  readonly view: ClusterView
  readonly focus: Focus
  readonly layout: RingLayout
  readonly colours: Colours
  readonly radius: number
  readonly width: number
  readonly height: number
}

/** Whether there is room to label every member. */
function fitsAllLabels({ members }: ClusterView, width: number, height: number): boolean {
  const { namesMax } = DASHBOARD_LIMITS
  return members.length <= namesMax && (members.length / 2) * LINE_HEIGHT < height && width > NAMES_WIDTH_MIN
}

/** Returns the margins that the labels need. */
export function roomForNames(
  view: ClusterView,
  width: number,
  height: number,
): { side: number; top: number } {
  const { members } = view
  const longest = Math.max(0, ...members.map(({ nodeId }) => nodeId.length))
  const text = Math.min(NAME_CHARACTERS_MAX, longest) * CHARACTER_WIDTH
  if (members.length <= DASHBOARD_LIMITS.namesNearMax)
    return { side: Math.min(width * 0.25, Math.max(text, NOTE_WIDTH) + GAP), top: 3 * LINE_HEIGHT }
  const line = fitsAllLabels(view, width, height) ? text + NOTE_WIDTH : Math.max(1.8 * text, NOTE_WIDTH)
  return { side: Math.min(width * 0.28, line + GAP), top: LINE_HEIGHT }
}

export function drawNames(scene: Scene): void {
  const callouts = selectCallouts(scene)
  if (scene.view.members.length <= DASHBOARD_LIMITS.namesNearMax) {
    for (const callout of callouts) drawNear(scene, callout)
    return
  }
  const wantedHeight = ({ place }: Callout): number => -(scene.radius + GAP) * Math.cos(place.angle)
  const isCrowded = !fitsAllLabels(scene.view, scene.width, scene.height)
  const gap = isCrowded ? 2 * LINE_HEIGHT : LINE_HEIGHT
  const edge = scene.height / 2 - LINE_HEIGHT / 2
  for (const side of [-1, 1]) {
    const those = callouts
      .filter(({ place }) => (Math.sin(place.angle) >= -1e-9 ? 1 : -1) === side)
      .slice(0, Math.floor(scene.height / gap))
      .sort((a, b) => wantedHeight(a) - wantedHeight(b))
    const heights = spread(those.map(wantedHeight), gap, -edge, isCrowded ? edge - LINE_HEIGHT : edge)
    those.forEach((callout, i) => {
      drawBeside(scene, callout, side, heights[i]!, isCrowded)
    })
  }
}

/** Selects the members to label: all if they fit, otherwise the most important. */
function selectCallouts({ view, focus, layout, width, height }: Scene): Callout[] {
  const { members } = view
  const all = members.length <= DASHBOARD_LIMITS.namesNearMax || fitsAllLabels(view, width, height)
  // A lower rank is more important. Rank 5 gets a label only if all members do.
  const rankOf = ({ uid, status, reachability }: Member): number => {
    if (uid === focus.selected || uid === focus.pointed) return 0
    if (uid === view.leader || uid === view.oldest?.uid || uid === view.self) return 1
    if (reachability !== 'reachable' && status !== 'down') return 2
    if (status !== 'up') return 3
    return focus.found?.has(uid) === true ? 4 : 5
  }
  const names = namesFor(view, width)
  const callouts = members.flatMap((member, i) => {
    const rank = rankOf(member)
    if (!all && rank === 5) return []
    const notes = notesOf(view, member)
    return [
      { member, rank, notes, name: names.get(member.nodeId)!, place: layout.places[i]!, from: i, to: i },
    ]
  })
  if (all) return callouts
  return mergeNeighbours(callouts, layout)
    .sort((a, b) => a.rank - b.rank)
    .slice(0, DASHBOARD_LIMITS.calloutsMax)
}

/** A label for the members at indexes `from` to `to`. */
interface RankedCallout extends Callout {
  readonly rank: number
  readonly from: number
  readonly to: number
}

/** Merges the labels of neighbours in the same state, such as a failed rack. */
function mergeNeighbours(callouts: readonly RankedCallout[], { places }: RingLayout): RankedCallout[] {
  const runs: RankedCallout[][] = []
  for (const callout of callouts) {
    const last = runs.at(-1)?.at(-1)
    const continues =
      last !== undefined &&
      last.to + 1 === callout.from &&
      last.rank === callout.rank &&
      last.rank > 1 &&
      last.notes.join() === callout.notes.join()
    if (continues) runs.at(-1)!.push(callout)
    else runs.push([callout])
  }
  return runs.flatMap((run) => {
    if (run.length < MERGED_MIN) return run
    const [first, last] = [run[0]!, run.at(-1)!]
    const name = `${first.name} … ${last.name}`
    const notes = [`${run.length} ${first.notes.join(', ')}`]
    return [{ ...first, name, notes, to: last.to, place: places[(first.from + last.to) >> 1]! }]
  })
}

function styleOf({ focus, colours }: Scene, { member, notes }: Callout) {
  const { uid, reachability } = member
  const isFocused = uid === focus.selected || uid === focus.pointed
  const isTrouble = reachability !== 'reachable'
  return {
    font: `${isFocused || isTrouble ? 600 : 400} 12px system-ui, sans-serif`,
    name: isFocused || notes.length > 0 ? colours.text : colours.muted,
    notes: isTrouble ? colours[reachability] : colours.muted,
    line: isTrouble ? colours[reachability] : colours.rule,
  }
}

const NOTE_FONT = '11px system-ui, sans-serif'

/** Draws the name, with the notes below it. */
function drawNear(scene: Scene, callout: Callout): void {
  const { on, radius, width } = scene
  const { name, place, notes } = callout
  const style = styleOf(scene, callout)
  const [across, up] = [Math.sin(place.angle), Math.cos(place.angle)]
  const isAside = Math.abs(across) > 0.35
  const lines = notes.length === 0 ? 0 : LINE_HEIGHT
  // Beside the member at its height, or above or below it.
  const x = radius * across + (isAside ? Math.sign(across) * NEAR_GAP : 0)
  const y = -radius * up - (isAside ? lines / 2 : up > 0 ? NEAR_GAP + lines : -NEAR_GAP)
  const room = isAside ? width / 2 - Math.abs(x) : width / 2
  on.textAlign = isAside ? (across > 0 ? 'left' : 'right') : 'center'
  on.textBaseline = 'middle'
  on.font = style.font
  on.fillStyle = style.name
  on.fillText(name, x, y, room)
  on.font = NOTE_FONT
  on.fillStyle = style.notes
  on.fillText(notes.join(', '), x, y + LINE_HEIGHT, room)
}

/** Draws a label in a side column, with the notes after or below the name. */
function drawBeside(scene: Scene, callout: Callout, side: number, y: number, isBelow: boolean): void {
  const { on, layout, radius, width } = scene
  const { name, place, notes } = callout
  const style = styleOf(scene, callout)
  const x = side * (radius + GAP)
  on.strokeStyle = style.line
  on.lineWidth = 1
  on.beginPath()
  for (const [px, py] of leaderLine(place, layout, radius)) on.lineTo(px, py)
  on.lineTo(x - side * 4, y)
  on.stroke()
  on.textAlign = side > 0 ? 'left' : 'right'
  on.textBaseline = 'middle'
  const room = width / 2 - Math.abs(x) - 2
  on.font = style.font
  on.fillStyle = style.name
  on.fillText(name, x, y, room)
  const nameWidth = isBelow ? 0 : Math.min(room, on.measureText(name).width) + 5
  if (notes.length === 0 || room - nameWidth < 30) return
  on.font = NOTE_FONT
  on.fillStyle = style.notes
  on.fillText(notes.join(', '), x + side * nameWidth, isBelow ? y + 13 : y, room - nameWidth)
}

/** Routes a leader line out of the ring, between the members of outer rows. */
function leaderLine(
  { x, y, angle }: Place,
  { rows, cell, places }: RingLayout,
  radius: number,
): [number, number][] {
  const distance = Math.hypot(x, y)
  const between = rows === 1 ? angle : angle + (Math.PI * rows) / places.length
  const at = (r: number): [number, number] => [r * Math.sin(between), -r * Math.cos(between)]
  const outside = at(radius + GAP - 8)
  return rows === 1 ? [at(distance + 11), outside] : [[x, y], at(distance + cell / 2), outside]
}

let cachedNames: { members: readonly Member[]; max: number; names: ReadonlyMap<string, string> } | undefined

/** The names in the length that fits beside the ring. */
function namesFor({ members }: ClusterView, width: number): ReadonlyMap<string, string> {
  const fitting = Math.floor((width * 0.25 - NEAR_GAP) / CHARACTER_WIDTH)
  const max = Math.max(NAME_CHARACTERS_MIN, Math.min(NAME_CHARACTERS_MAX, fitting))
  if (cachedNames?.members !== members || cachedNames.max !== max) {
    const nodeIds = members.map(({ nodeId }) => nodeId)
    cachedNames = { members, max, names: shortNames(nodeIds, max) }
  }
  return cachedNames.names
}
