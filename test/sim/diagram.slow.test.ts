import { describe, expect, it } from 'vitest'
import { diagramOf, record } from '../../src/lab/sim/diagram/diagram.js'
import { drawDiagram } from '../../src/lab/sim/diagram/draw.js'
import type { Recording } from '../../src/lab/sim/diagram/recording.js'
import { FAULT_KINDS, type FaultKind, type Plan } from '../../src/lab/sim/plan/plan.js'
import { drawSwarm } from '../../src/lab/sim/plan/swarm.js'

const { settings } = drawSwarm({ seed: 1, nodesMin: 5, nodesMax: 5, faultsMs: 1 })
const PARTITION: Plan = {
  seed: 1,
  nodes: 5,
  settings: { ...settings, strategy: 'keepMajority', stableAfterMs: 5000, minMembers: 1, restartAfterMs: 0 },
  faults: [
    { kind: 'cut', atMs: 15_000, forMs: 20_000, nodes: [4, 5], others: [] },
    { kind: 'pause', atMs: 36_000, forMs: 1000, nodes: [3], others: [] },
  ],
  faultsMs: 40_000,
}

const RECORDING: Recording = {
  title: 'a < b & "c"',
  endMs: 2000,
  lives: [
    {
      uid: '1',
      nodeId: 'n1',
      port: 7000,
      end: undefined,
      fromMs: 0,
      toMs: Number.POSITIVE_INFINITY,
      halts: [],
      views: [{ atMs: 0, others: 4, status: { up: 4 }, reachability: { reachable: 3, unreachable: 1 } }],
    },
  ],
  faults: [],
  acts: [],
  violation: { atMs: 1500, rule: 'oneHolder', detail: 'first line\nsecond line' },
}

/** The part of the diagram for a wide screen. */
const wide = (recording: Recording) => drawDiagram(recording, { fromMs: 0, toMs: 2000 }).split('</svg>')[0]!

describe('space-time diagram', () => {
  it('records the partition, the views, the decision and the terminations', async () => {
    const { lives, faults, acts } = await record(PARTITION)
    expect(faults.map(({ fault, fromMs, toMs }) => [fault.kind, fromMs, toMs])).toEqual([
      ['cut', 15_000, 35_000],
      ['pause', 36_000, 37_000],
    ])
    expect(lives.map(({ nodeId, end }) => [nodeId, end])).toEqual([
      ['n1', undefined],
      ['n2', undefined],
      ['n3', undefined],
      ['n4', 'downed'],
      ['n5', 'downed'],
    ])
    expect(lives[2]?.halts).toEqual([{ fromMs: 36_000, toMs: 37_000 }])
    expect(lives[3]?.views.some(({ reachability }) => reachability.unreachable === 3)).toBe(true)
    expect(acts.filter((act) => act.kind === 'decision').map((act) => act.what)).toContain('downUnreachable')
  })

  it('marks every kind of fault, and gives sides only to those of the network', async () => {
    const kinds = Object.keys(FAULT_KINDS) as FaultKind[]
    const faults = kinds.map((kind, i) => ({ kind, atMs: 8000 + i, forMs: 100, nodes: [2], others: [] }))
    const svg = await diagramOf(
      { ...PARTITION, nodes: 2, faults, faultsMs: 10_000 },
      { fromMs: 0, toMs: 20_000 },
    )
    const labels = [...svg.matchAll(/>(\w+)\*?: n2( . the rest)?</g)]
    // A crash before a write needs a write.
    expect(kinds.filter((kind) => !labels.some(([, name]) => name === kind))).toEqual(['crashBeforeSync'])
    expect(new Set(labels.flatMap(([, kind, sides]) => (sides ? kind : [])))).toEqual(
      new Set(['cut', 'deaf', 'loss', 'lossIn', 'slow', 'flap', 'clog', 'reset']),
    )
    expect(svg).toContain('>diskFull*: n2<')
  })

  it('gives the time of a fault before the window', () => {
    const faults = [{ fault: PARTITION.faults[1]!, fromMs: 200, toMs: 300 }]
    expect(drawDiagram({ ...RECORDING, faults }, { fromMs: 1000, toMs: 2000 })).toContain(
      'pause at 0.2 s: n3',
    )
  })

  it('is a self-contained, deterministic document with a lane per node', async () => {
    const svg = await diagramOf(PARTITION)
    expect(svg).toBe(await diagramOf(PARTITION))
    for (const name of ['n1', 'n2', 'n3', 'n4', 'n5']) expect(svg).toContain(`>${name}</text>`)
    expect(svg).toContain('cut: n4 n5 | the rest')
    expect(svg).toContain('prefers-color-scheme:dark')
    expect(svg.replace('http://www.w3.org/2000/svg', '')).not.toMatch(/https?:|NaN|undefined|Infinity/)
  })

  it('scales each band by the share of nodes with that view', () => {
    const svg = wide(RECORDING)
    const heights = [
      ...svg.matchAll(/<path class="(up|reachable|unreachable)" d="M[\d.]+ [\d.]+H[\d.]+v([\d.]+)/g),
    ]
    expect(heights.map(([, mark, height]) => [mark, Number(height)])).toEqual([
      ['up', 16],
      ['unreachable', 3],
      ['reachable', 9],
    ])
  })

  it('keeps crowded and long labels apart, and within the page', () => {
    const acts = ['up', 'exiting', 'removed', 'downUnreachable'].flatMap((what) =>
      [0, 990, 1000, 2000].map((atMs) => ({ atMs, kind: 'leader' as const, by: '1', on: ['1'], what })),
    )
    const faults = [3, 40, 400].flatMap((length) => {
      const fault = { ...PARTITION.faults[0]!, nodes: Array.from({ length }, (_, i) => i + 1) }
      return [0, 400, 1990].map((fromMs) => ({ fault, fromMs, toMs: fromMs + 10 }))
    })
    const svg = wide({ ...RECORDING, acts, faults })
    const labels = [...svg.matchAll(/class="label halo" x="(\d+)" y="(\d+)">(.*?)</g)].map(
      ([, x, y, text]) => ({ left: Number(x), right: Number(x) + 6 * text!.length, y: Number(y) }),
    )
    expect(labels).toHaveLength(9 + 4 * 3)
    expect(labels.filter(({ left, right }) => left < 0 || right > 1280)).toEqual([])
    const overlapping = labels.filter((a) =>
      labels.some((b) => a !== b && Math.abs(a.y - b.y) < 12 && a.left < b.right && b.left < a.right),
    )
    expect(overlapping).toEqual([])
  })

  it('marks the violation, and escapes its text', () => {
    const svg = drawDiagram(RECORDING, { fromMs: 0, toMs: 2000 })
    expect(svg).toContain('oneHolder at 1.5 s: first line</text>')
    expect(svg).toContain('a &lt; b &amp; &quot;c&quot;')
    expect(svg).toMatch(/<line class="violation" x1="957.5" x2="957.5"/)
  })
})
