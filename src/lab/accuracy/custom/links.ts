/** Converts the links of a custom scenario to cases for heartbeat replay (`../replay/`). */
import { linkCase, type ReplayScenario } from '../replay/scenarios.js'
import { lognormal } from '../trace/distributions.js'
import type { LossModel } from '../trace/loss.js'
import { lognormalStalls, type StallModel } from '../trace/stalls.js'
import type { CustomLink, CustomScenario, Episodes } from './scenario.js'

export function customLinks({ name, links }: CustomScenario): ReplayScenario {
  const cases = links.map((link) => {
    const { beats, intervalMs, carrier, delay } = link
    return linkCase(
      { name: link.name },
      {
        beats,
        intervalMs,
        carrier,
        delay: (random) => lognormal(random, delay.medianMs, delay.sigma),
        loss: lossOf(link),
        subjectStalls: episodeModelOf(link.subjectStalls),
        observerStalls: episodeModelOf(link.observerStalls),
      },
    )
  })
  return { name, cases }
}

function episodeModelOf(episodes: Episodes | undefined): StallModel {
  return episodes === undefined ? () => new Float64Array() : lognormalStalls(episodes)
}

/** An outage covers the whole interval of each heartbeat that is due during it. */
function lossOf({ loss, outages, intervalMs }: CustomLink): LossModel {
  return (turns, random) => {
    const probabilities = new Float32Array(turns).fill(loss)
    const pairsMs = episodeModelOf(outages)(turns * intervalMs, random)
    for (let at = 0; at < pairsMs.length; at += 2)
      probabilities.fill(1, Math.ceil(pairsMs[at]! / intervalMs), Math.ceil(pairsMs[at + 1]! / intervalMs))
    return probabilities
  }
}
