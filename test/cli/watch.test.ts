/** Renders `skein watch` without a terminal. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { makeUid } from '../../src/base/address.js'
import { membersView } from '../../src/cli/operate/members-view.js'
import { receivedText } from '../../src/cli/watch/event-lines.js'
import { pageLines, type Seen } from '../../src/cli/watch/page.js'
import {
  arranged,
  DEFAULT_SETTINGS,
  type Key,
  press,
  type ViewSettings,
} from '../../src/cli/watch/view-settings.js'
import type { ClusterExplanation } from '../../src/cluster/diagnostics/explanation.js'
import type { Member } from '../../src/membership/model/model.js'
import { aMember, aState } from '../support/members.js'

const NOW_MS = 1_700_000_090_000
const KEYS: Readonly<Record<string, Key>> = Object.fromEntries(
  ['up', 'down', 'pageup', 'pagedown', 'home', 'end', 'return', 'escape', 'backspace'].map((name) => [
    name,
    { name, text: '' },
  ]),
)

function member(n: number, change: Partial<Member> = {}): Member {
  return aMember(n, { uid: makeUid(1_700_000_000_000, n), ...change })
}

function seen(members: readonly Member[], change: Partial<Seen> = {}): Seen {
  const converged = members.every((m) => m.reachability === 'reachable')
  const view = membersView(aState(members, { converged }))
  return { view, explanation: undefined, events: [], fault: undefined, ...change }
}

/** Keys by name, all else letter by letter. */
function pressing(known: Seen, ...keys: string[]): ViewSettings {
  const pressed = keys.flatMap((key) => KEYS[key] ?? [...key].map((text) => ({ name: text, text })))
  return pressed.reduce<ViewSettings>(
    (settings, key) =>
      press(settings, key, {
        rows: arranged(known.view.members, settings),
        events: known.events.length,
        pageRows: 10,
      })!,
    DEFAULT_SETTINGS,
  )
}

function page(known: Seen, settings: ViewSettings = DEFAULT_SETTINGS, width = 80, height = 24): string[] {
  return pageLines(known, settings, { width, height, paint: (_, text) => text, nowMs: NOW_MS })
}

const THREE = [member(1), member(2, { roles: ['api'] }), member(3, { reachability: 'unreachable' })]
const WHY = {
  leadership: { why: 'n1 leads' },
  convergence: { converged: false, why: 'has waited 3 s for n3' },
  downing: { why: 'keepMajority decides in 12 s about n3', undecided: ['3'] },
  badLinks: [],
  members: [],
} as unknown as ClusterExplanation

describe('the page', () => {
  it('shows status, reachability, blockers, the downing countdown and events', () => {
    const event = { atMs: NOW_MS, level: 'warn', text: 'unreachable, and still members: n3' } as const
    expect(page(seen(THREE, { explanation: WHY, events: [event] })).map((line) => line.trimEnd())).toEqual([
      'orders, seen from n1: 3 members, 1 unreachable, converging',
      'leader       n1 leads',
      'convergence  has waited 3 s for n3',
      'downing      keepMajority decides in 12 s about n3',
      '',
      '  node  address         status  reachability  age   roles  note',
      '> n3    127.0.0.1:7003  up      unreachable   90 s',
      '  n1    127.0.0.1:7001  up      reachable     90 s         leader, oldest',
      '  n2    127.0.0.1:7002  up      reachable     90 s  api',
      '',
      'recent events',
      '22:14:50.000 WARN  unreachable, and still members: n3',
      ...Array.from({ length: 11 }, () => ''),
      'q quit  ? help  enter details  / filter  s sort: attention  e events',
    ])
  })

  it('hides outdated explanations, and reports an unresponsive agent', () => {
    const calm = page(seen([member(1)], { explanation: WHY, fault: 'the agent does not answer' }))
    expect(calm.slice(0, 4)).toEqual([
      'orders, seen from n1: 1 member, converged',
      'the agent does not answer',
      'leader  n1 leads',
      '',
    ])
  })

  it('filters, sorts, and reports that the selected member was removed', () => {
    const known = seen(THREE)
    expect(page(known, pressing(known, '/', 'unreach')).join('\n')).toMatch(/> n3 .*\n\n/)
    expect(page(known, pressing(known, '/', 'api n2', 'return')).at(-1)).toMatch(/^"api n2" \(esc: all\)/)
    expect(page(known, pressing(known, '/', 'n7')).join()).toContain('no matching members')
    expect(page(known, pressing(known, '/', 'n7', 'escape'))[2]).toMatch(/^> n3/)
    expect(page(known, pressing(known, 's'))[2]).toMatch(/^> n1/)
    const chosen = pressing(known, 'down', 'return')
    expect(page(known, chosen)[2]).toContain('loading')
    expect(page(seen(THREE.slice(1)), chosen)[2]).toBe('no longer a member')
  })

  it('scrolls back in time', () => {
    const events = Array.from({ length: 100 }, (_, i) => ({
      atMs: NOW_MS,
      level: 'info' as const,
      text: `event ${i}`,
    }))
    const known = seen(THREE, { events })
    expect(page(known, pressing(known, 'e')).at(-2)).toMatch(/event 99$/)
    expect(page(known, pressing(known, 'e', 'pageup', 'up')).at(-2)).toMatch(/event 88$/)
    expect(page(known, pressing(known, 'e', 'home'))[1]).toMatch(/event 0$/)
  })

  it('fills any terminal exactly, with the selected member in it, whatever is pressed', () => {
    const keys = fc.array(fc.constantFrom(...Object.keys(KEYS), 's', '/', 'n', '1', 'e', '?', 'j', 'k'), {
      maxLength: 20,
    })
    const members = fc.nat(40).map((count) => Array.from({ length: count + 1 }, (_, i) => member(i + 1)))
    fc.assert(
      fc.property(members, keys, fc.integer({ min: 5, max: 60 }), (all, pressed, height) => {
        const events = all.map(({ nodeId }) => ({ atMs: NOW_MS, level: 'info' as const, text: nodeId }))
        const known = seen(all, { explanation: WHY, events: events.slice(1) })
        const settings = pressing(known, ...pressed)
        const lines = page(known, settings, 80, height)
        expect(lines).toHaveLength(height)
        for (const line of lines) expect(line.length).toBeLessThanOrEqual(80)
        const isListed = settings.page === 'members' && arranged(known.view.members, settings).length > 0
        expect(lines.filter((line) => line.startsWith('> '))).toHaveLength(isListed ? 1 : 0)
      }),
    )
  })
})

it('an unknown or malformed event is shown by its type', () => {
  const lineOf = (event: object) => receivedText({ at: 0, ...event } as never).text
  expect(lineOf({ type: 'shutdownReady' })).toMatch(/acknowledged the shutdown and may leave/)
  expect(lineOf({ type: 'broadcast', from: member(1), name: 'a', bytes: 'AQI=' })).toContain('2 bytes')
  expect(lineOf({ type: 'moonRise' })).toBe('moonRise')
  expect(lineOf({ type: 'unreachable' })).toBe('unreachable')
})
