/**
 * Models of packet loss. Each gives a loss probability per heartbeat interval, so a burst also drops
 * retransmissions.
 */
import type { Random } from '../../../time/random.js'

export type LossModel = (turns: number, random: Random) => Float32Array

/** Loses each packet independently. */
export function independentLoss(probability: number): LossModel {
  return (turns) => new Float32Array(turns).fill(probability)
}

/**
 * Gilbert's model: total loss in a burst, none outside. `begins` and `ends` are probabilities per interval.
 */
export function burstLoss(begins: number, ends: number): LossModel {
  return (turns, random) => bursts(turns, random, begins, () => geometric(random, ends))
}

const HEAVY_SHAPE = 0.57
const HEAVY_TURNS_MAX = 1093

/**
 * Models a week between JAIST and EPFL (Hayashibara 2004): 814 bursts in 5.8 million heartbeats, from 1 to
 * 1093 long. `alone` is the loss probability outside bursts.
 */
export function heavyBurstLoss(alone: number): LossModel {
  const withinMax = 1 - HEAVY_TURNS_MAX ** -HEAVY_SHAPE
  return (turns, random) => {
    const length = () => Math.floor((1 - random() * withinMax) ** (-1 / HEAVY_SHAPE))
    const loss = bursts(turns, random, 1.39e-4, length)
    return loss.map((probability) => Math.max(probability, alone))
  }
}

/** A local network. */
export const QUIET_LOSS = burstLoss(1e-6, 0.5)
/** Between regions of a cloud. */
export const CLOUD_LOSS = burstLoss(2e-5, 0.2)
/** The JAIST-EPFL burst rate, with geometrically distributed lengths. */
export const LONG_BURST_LOSS = burstLoss(1.39e-4, 0.035)
/** A wireless network with a weak signal. */
export const WIRELESS_LOSS = burstLoss(0.01, 0.3)

function bursts(turns: number, random: Random, begins: number, length: () => number): Float32Array {
  const loss = new Float32Array(turns)
  for (let turn = geometric(random, begins); turn < turns; turn += geometric(random, begins)) {
    const until = turn + length()
    loss.fill(1, turn, until)
    turn = until
  }
  return loss
}

/** Draws the number of trials until the first success. */
function geometric(random: Random, probability: number): number {
  return 1 + Math.floor(Math.log(1 - random()) / Math.log1p(-probability))
}
