/**
 * Models of packet loss. Each gives a loss probability per heartbeat interval, so a burst also drops
 * retransmissions.
 */
import type { Random } from '../../../base/time/random.js'

export type LossModel = (intervals: number, random: Random) => Float32Array

/** Loses each packet independently. */
export function independentLoss(probability: number): LossModel {
  return (intervals) => new Float32Array(intervals).fill(probability)
}

/**
 * Gilbert's model: total loss in a burst, none outside. `begins` and `ends` are probabilities per interval.
 */
export function burstLoss(begins: number, ends: number): LossModel {
  return (intervals, random) => bursts(intervals, random, begins, () => geometric(random, ends))
}

const PARETO_SHAPE = 0.57
const BURST_INTERVALS_MAX = 1093

/**
 * Models a week between JAIST and EPFL (Hayashibara 2004): 814 bursts in 5.8 million heartbeats, from 1 to
 * 1093 long. `backgroundLoss` is the loss probability outside bursts.
 */
export function heavyBurstLoss(backgroundLoss: number): LossModel {
  const withinMax = 1 - BURST_INTERVALS_MAX ** -PARETO_SHAPE
  return (intervals, random) => {
    const length = () => Math.floor((1 - random() * withinMax) ** (-1 / PARETO_SHAPE))
    const loss = bursts(intervals, random, 1.39e-4, length)
    return loss.map((probability) => Math.max(probability, backgroundLoss))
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

function bursts(intervals: number, random: Random, begins: number, length: () => number): Float32Array {
  const loss = new Float32Array(intervals)
  for (
    let interval = geometric(random, begins);
    interval < intervals;
    interval += geometric(random, begins)
  ) {
    const until = interval + length()
    loss.fill(1, interval, until)
    interval = until
  }
  return loss
}

/** Draws the number of trials until the first success. */
function geometric(random: Random, probability: number): number {
  return 1 + Math.floor(Math.log(1 - random()) / Math.log1p(-probability))
}
