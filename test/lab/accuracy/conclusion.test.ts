/** The conclusion of a benchmark run, and the options recommended for a trace. */
import { describe, expect, it } from 'vitest'
import { conclusionOf } from '../../../src/lab/accuracy/conclusion/conclusion.js'
import { inputOf, settingsAnswer } from '../../../src/lab/accuracy/conclusion/settings-answer.js'
import { edgeOutageNotes, recommend, withEndedOutage } from '../../../src/lab/accuracy/replay/engine.js'
import { prepareTrace } from '../../../src/lab/accuracy/replay/prepared-trace.js'
import type { Recommendation } from '../../../src/lab/accuracy/result.js'
import { LinkBuilder } from '../../../src/lab/accuracy/trace/trace.js'
import { sentenceLines } from '../../../src/lab/commands/accuracy/accuracy.js'
import { result } from './fixed-results.js'

describe('the conclusion', () => {
  const curves = (scenario: string, timesMs: Record<string, number>, name = '') =>
    Object.entries(timesMs).flatMap(([detector, ms]) =>
      [1000, 1].map((mistakes, i) =>
        result({ scenario, detector, mistakes, parameters: { name } }, ms * 2 ** i),
      ),
    )
  const sentencesOf = (...results: ReturnType<typeof curves>[]) =>
    conclusionOf({ results: results.flat() })!.sentences

  it('says which detector, why, at what cost and how sure', () => {
    const results = [curves('S0', { fixed: 100, chen: 110 }), curves('S2', { fixed: 100, chen: 900 })].flat()
    expect(conclusionOf({ results, isQuick: true })!.sentences).toEqual([
      'Recommended: "fixed", which ranks first among 2 detectors.',
      expect.stringContaining('no detector beats "fixed" in any of 2 cases, and it beats another in 1.'),
      'In the case "wide area", at 1 false positive per day, the mean detection time is 167 ms for "fixed" (threshold 200 ms or more).',
      expect.stringMatching(/^This small sample .* run without --quick/),
    ])
  })

  it('calls a tie a tie', () => {
    expect(
      sentencesOf(
        curves('S2', { fixed: 100, chen: 900 }, 'x'),
        curves('S2', { fixed: 900, chen: 100 }, 'y'),
      )[0],
    ).toBe('Recommended: "fixed" or "chen", which are tied for first among 2 detectors.')
  })

  it("says who beats the user's detector, and marks it in the plot", () => {
    const { sentences, plot } = conclusionOf({
      results: curves('S0', { skein: 200, fixed: 100, mine: 300 }),
    })!
    expect(sentences[2]).toBe(
      'Your detector "mine" is behind "fixed" (clearly worse in 1 of 1 case, better in 0), and not proven better or worse than "skein": each pair is tested separately.',
    )
    expect(plot!.lines.map(({ label }) => label)).toEqual(['skein (recommended)', 'fixed', 'mine (yours)'])
  })

  it('ranks neither a single detector, nor any on a trace with unknown losses', () => {
    const doubtful = curves('trace', { fixed: 100, chen: 900 }).map((one) => ({
      ...one,
      hasUnknownLosses: true,
    }))
    for (const results of [curves('S0', { fixed: 100 }), doubtful])
      expect(conclusionOf({ results })).toMatchObject({ best: [], further: [] })
  })
})

describe('the recommendation', () => {
  const recommendationLines = (one: Recommendation) => [
    ...inputOf(one),
    ...sentenceLines(settingsAnswer(one, undefined)),
  ]

  function recommended(intervalMs: number, beats: number, outageBeats = 0) {
    const builder = new LinkBuilder({ observer: 'a', subject: 'b', intervalMs, oneClock: true })
    for (let i = 0; i < beats; i++)
      if (i < 500 || i >= 500 + outageBeats) builder.add(i, i * intervalMs, i * intervalMs + 1)
    const links = [builder.finish()]
    return recommend(
      prepareTrace(links, () => undefined),
      links,
    )
  }

  it.each([5, 100, 1001, 10_000])(
    'keeps the defaults for 600 quiet heartbeats, %i ms apart',
    (intervalMs) => {
      const text = recommendationLines(recommended(intervalMs, 600)).join()
      expect(text).toContain("keep skein's defaults")
      expect(text).not.toContain('intervalMs')
    },
  )

  it('tells the number of false positives from their daily rate', () => {
    expect(settingsAnswer(recommended(1000, 1000, 60), undefined).sentences).toContainEqual(
      expect.stringMatching(/^False positives: 1 in this trace, which makes \d\d+(\.\d)? per link and day/),
    )
  })

  it('keeps the defaults if they outlast the outages', () => {
    expect(recommended(100, 1000, 15)).toMatchObject({ lost: 15, keepsDefaults: true })
  })

  it('shortens the pause only if that is proven, and faster than the defaults', () => {
    expect(recommended(2000, 140_000)).toMatchObject({ target: 'proven', result: { threshold: 300 } })
    expect(recommended(10_000, 30_000).keepsDefaults).toBe(true)
  })

  it('names only the options that differ from the defaults', () => {
    expect(recommendationLines(recommended(1001, 1000, 4))).toContain(
      '  heartbeat: { acceptablePauseMs: 4000 },',
    )
  })

  it('outlasts the outages in the trace, or says that it cannot', () => {
    expect(recommended(1000, 1000, 4)).toMatchObject({ lost: 4, result: { threshold: 4000, mistakes: 0 } })
    expect(recommended(1000, 1000, 60)).toMatchObject({ target: 'missed', result: { threshold: 2000 } })
  })

  it('states inferred losses as a condition, and recommends nothing from doubtful ones', () => {
    const outage = { ...recommended(1000, 1000, 4), inferred: 4 }
    expect(recommendationLines(outage)[0]).toContain(
      '(4 lost), 1 s apart, if the gaps in the times are losses',
    )
    const text = recommendationLines({ ...outage, doubts: ['The times are irregular.'] }).join(' ')
    expect(text).toMatch(/^Read 996 heartbeats that arrived.* irregular\. No recommendation,/)
    expect(text).not.toMatch(/\d lost|heartbeat: /)
  })

  it('counts an outage at the end of a recording of probes', () => {
    const builder = new LinkBuilder({ observer: 'a', subject: 'b', intervalMs: 1000, oneClock: true })
    for (let i = 0; i < 600; i++)
      builder.add(i, i * 1000, i >= 5 && i < 590 ? i * 1000 + 1 : Number.POSITIVE_INFINITY)
    const links = [builder.finish()]
    const prepared = prepareTrace(links.map(withEndedOutage), () => undefined)
    expect(recommend(prepared, links)).toMatchObject({ beats: 600, lost: 15, result: { threshold: 10_000 } })
    expect(edgeOutageNotes(links)).toEqual([
      expect.stringContaining('begins in an outage of at least 5 s'),
      expect.stringContaining('ends in an outage of at least 10 s'),
    ])
  })

  it('offers no options that joinCluster would reject', () => {
    expect(recommendationLines(recommended(5, 3000, 1000)).at(-1)).toMatch(/^No recommendation/)
  })
})
