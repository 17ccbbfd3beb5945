/** Runs every situation and timeline of `vectors.json` through the code behind `skein decide`. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { type DecideLine, decideFile } from '../../../src/cli/decide/decide-command.js'

interface Vector {
  readonly id: string
  readonly members: readonly { readonly id: string; readonly dc: string }[]
  readonly expected: {
    readonly decision: string | null
    readonly down: readonly string[]
    readonly acquireDelayMs?: number
    readonly reverseDecision?: string
    readonly reverseDown?: readonly string[]
  }
  readonly note: string
  readonly quirk: boolean
}

interface Timeline {
  readonly id: string
  readonly events: readonly { readonly t: number; readonly decision?: string; readonly down?: string[] }[]
  readonly note: string
}

const TEXT = readFileSync(new URL('./vectors.json', import.meta.url), 'utf8')
const FILE = JSON.parse(TEXT) as { vectors: readonly Vector[]; timelines: readonly Timeline[] }
const LINES = [...decideFile(TEXT)]

/** The vectors whose expected result is harmful, with what skein does instead. */
const DEVIATIONS: Readonly<Record<string, { why: string; decision: string | null; down: string[] }>> = {
  'KM-42b': {
    why: 'the suspicion of a downed member is ignored, so no healthy member is downed',
    decision: 'DownUnreachable',
    down: [],
  },
  'KR-06': {
    why: 'all members are reachable: a referee that has left must not end the cluster',
    decision: null,
    down: [],
  },
  'KR-07': {
    why: 'all members are reachable: a cluster that is only starting is not too small to live',
    decision: null,
    down: [],
  },
}

function linesOf(id: string): DecideLine[] {
  return LINES.filter((line) => line.id === id)
}

function answerTo({ id, expected }: Vector) {
  const [line] = linesOf(id)
  if (line === undefined || !('decision' in line)) throw new Error(`no answer: ${JSON.stringify(line)}`)
  const { decision, down, evidence } = line
  if (expected.reverseDecision === undefined) return { decision, down }
  const { acquireDelayMs, reverseDecision, reverseDown } = evidence
  return { decision, down, acquireDelayMs, reverseDecision, reverseDown }
}

describe('#72 situations', () => {
  it('are all loaded', () => {
    expect(FILE.vectors.length).toBe(127)
    expect(LINES.filter((line) => 'error' in line)).toEqual([])
  })

  it('deviate only for vectors marked as quirks', () => {
    const odd = FILE.vectors.filter((v) => v.quirk).map((v) => v.id)
    expect(Object.keys(DEVIATIONS).filter((id) => !odd.includes(id))).toEqual([])
  })

  for (const vector of FILE.vectors) {
    const { id, expected, note } = vector
    const deviation = DEVIATIONS[id]
    if (deviation !== undefined)
      it(`${id}: ${deviation.why}`, () => {
        const { decision, down } = deviation
        expect(answerTo(vector)).toEqual({ decision, down })
        expect({ decision, down }).not.toEqual({ decision: expected.decision, down: expected.down })
      })
    else
      it(`${id}: ${expected.decision ?? 'nothing'}${note === '' ? '' : `, ${note}`}`, () => {
        const { decision, down, acquireDelayMs, reverseDecision, reverseDown } = expected
        const terms = reverseDecision === undefined ? {} : { acquireDelayMs, reverseDecision, reverseDown }
        expect(answerTo(vector)).toEqual({ decision, down, ...terms })
      })
  }
})

describe('timelines', () => {
  it('are all loaded', () => {
    expect(FILE.timelines.length).toBe(8)
  })

  it.each([
    [['D'], { decision: 'DownUnreachable', down: ['E'] }],
    [['C', 'D'], { decision: 'DownAll' }],
  ])('apply the default deadline if E and later %j are unreachable', (ids, expected) => {
    const all = ['A', 'B', 'C', 'D', 'E']
    const events = [
      { t: 0, type: 'memberUp', ids: all },
      { t: 0, type: 'leaderChanged', leader: 'A' },
      { t: 0, type: 'unreachable', ids: ['E'] },
      { t: 17_000, type: 'unreachable', ids },
      { t: 35_001, type: 'tick' },
    ]
    const members = all.map((id) => ({ id, status: 'Up' }))
    const timelines = [{ id: 'two crashes', strategy: 'keepMajority', self: 'A', members, events }]
    expect([...decideFile(JSON.stringify({ timelines }))]).toMatchObject([expected])
  })

  it.each<[string, object, object[], number[]]>([
    ['after stableAfterMs', {}, [{ t: 5000, type: 'unreachable', ids: ['D'] }], [20_001, 25_001]],
    [
      'with a second one that follows within 2 s',
      {},
      [{ t: 2000, type: 'unreachable', ids: ['D'] }],
      [22_001],
    ],
    [
      'only after stability if the deadline is explicit',
      { downAllWhenUnstableMs: 15_000 },
      [{ t: 5000, type: 'unreachable', ids: ['D'] }],
      [25_001],
    ],
    [
      'only after stability if the quorum has just returned',
      {},
      [
        { t: 0, type: 'unreachable', ids: ['C', 'D'] },
        { t: 5000, type: 'reachable', ids: ['C'] },
      ],
      [25_001],
    ],
    [
      'only on the leader',
      {},
      [
        { t: 5000, type: 'unreachable', ids: ['D'] },
        { t: 5000, type: 'leaderChanged', leader: 'B' },
      ],
      [],
    ],
  ])('down the first unreachable member %s', (_, settings, changes, times) => {
    const ids = ['A', 'B', 'C', 'D', 'E']
    const events = [
      { t: 0, type: 'memberUp', ids },
      { t: 0, type: 'leaderChanged', leader: 'A' },
      { t: 0, type: 'unreachable', ids: ['E'] },
      ...changes,
      ...[20_000, 20_001, 22_001, 25_001].map((t) => ({ t, type: 'tick' })),
    ]
    const members = ids.map((id) => ({ id, status: 'Up' }))
    const timelines = [{ id: 'overlap', strategy: 'keepMajority', self: 'A', members, events, ...settings }]
    const lines = [...decideFile(JSON.stringify({ timelines }))]
    expect(lines).toMatchObject(times.map((t) => ({ decision: 'DownUnreachable', evidence: { t } })))
  })

  for (const { id, events, note } of FILE.timelines) {
    it(`${id}${note === '' ? '' : `: ${note}`}`, () => {
      const acts = events.filter((event) => event.down !== undefined && event.down.length > 0)
      const expected = acts.map(({ t, decision, down }) => ({ t, decision, down }))
      const seen = linesOf(id).map((line) => {
        if (!('decision' in line)) throw new Error(JSON.stringify(line))
        return { t: line.evidence['t'], decision: line.decision, down: line.down }
      })
      expect(seen).toEqual(expected)
    })
  }
})
