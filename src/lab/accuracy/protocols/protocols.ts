/**
 * The protocols that are compared, each as a cluster in which everybody knows everybody. The one knob is how often members are asked for a
 * sign of life: who asks more often is faster, and pays for it. Besides the usual setting each has one at the same budget of messages,
 * and there also the constants that its authors offer to those who want it faster, or wrong less often.
 */
import { readHeartbeat } from '../../../options/network.js'
import { Reader } from '../../../options/reader.js'
import { ACCEPTABLE_PAUSE_MIN_MS } from '../../../transport/defaults.js'
import type { DetectionPart, HeartbeatOptions } from '../../../transport/transport.js'
import { type AkkaMessage, AkkaNode } from './akka/akka-node.js'
import type { Arena, ArenaOptions } from './arena.js'
import { DatagramWorld } from './datagram-world.js'
import { Configuration } from './rapid/configuration.js'
import { type RapidMessage, RapidNode } from './rapid/rapid-node.js'
import { SkeinArena } from './skein-arena.js'
import { LIFEGUARD, MEMBERLIST, SWIM, type SwimSettings } from './swim/settings.js'
import { type SwimMessage, SwimNode } from './swim/swim-node.js'

/** What a scenario asks for: speed where members fail, accuracy where none does. */
export type Aim = 'fast' | 'patient'

/** Constants that differ from a protocol's defaults, by their names in its settings. */
export type Tuning = Readonly<Record<string, number>>

export interface Protocol {
  readonly name: string
  /** Between two signs of life that a member asks for, as published. */
  readonly intervalMs: number
  /** At which a quiet node sends 12 messages a second: ten beats, an answer and a digest, as skein does by default. */
  readonly budgetIntervalMs: number
  /** For the pace of the budget. None where the defaults are the best that its authors offer. */
  readonly tunings: Readonly<Partial<Record<Aim, Tuning>>>
  create(options: ArenaOptions, intervalMs: number, tuning?: Tuning): Arena
}

export const SKEIN: Protocol = {
  name: 'skein',
  intervalMs: 1000,
  budgetIntervalMs: 1000,
  tunings: { fast: { acceptablePauseMs: ACCEPTABLE_PAUSE_MIN_MS } },
  create: (options, intervalMs, tuning) => new SkeinArena(options, heartbeatOf({ ...tuning, intervalMs })),
}

export const PROTOCOLS: readonly Protocol[] = [
  SKEIN,
  // The least alpha that Lifeguard's authors have tried.
  swim('swim', SWIM, { suspicion: 2 }),
  swim('swim-lifeguard', LIFEGUARD, { suspicion: 2 }),
  // Of `DefaultLocalConfig`.
  swim('memberlist', MEMBERLIST, { suspicion: 3, confirmations: 1, relays: 1, retransmit: 2 }),
  {
    name: 'akka',
    intervalMs: 1000,
    // Nine questions and nine answers, beside a message of gossip every second.
    budgetIntervalMs: 1636,
    // The pause and deviation that skein gets; and the threshold that Akka's manual advises for clouds.
    tunings: {
      fast: { acceptablePauseMs: ACCEPTABLE_PAUSE_MIN_MS, minStdDeviationMs: 20 },
      patient: { phiThreshold: 12 },
    },
    create: (options, intervalMs, phi = {}) =>
      new DatagramWorld<AkkaMessage>(
        options,
        (port) => new AkkaNode(port, { intervalMs, removes: options.removes, phi }),
      ),
  },
  {
    name: 'rapid',
    intervalMs: 1000,
    budgetIntervalMs: 1667,
    // The constants of its source; those of the paper are the faster ones.
    tunings: { patient: { failedMax: 10, low: 4 } },
    create: (options, intervalMs, tuning) => {
      const first = new Configuration(
        0,
        Array.from({ length: options.size }, (_, node) => node),
      )
      return new DatagramWorld<RapidMessage>(
        options,
        (port) => new RapidNode(port, intervalMs, first, tuning),
      )
    },
  },
]

/** With one of its parts switched off. */
export function skeinWithout(part: DetectionPart): Protocol {
  return {
    ...SKEIN,
    create: (options, intervalMs) => new SkeinArena(options, heartbeatOf({ intervalMs, without: [part] })),
  }
}

/** As a live node derives it from what it is given. */
function heartbeatOf(heartbeat: Partial<HeartbeatOptions>): HeartbeatOptions {
  return readHeartbeat(new Reader({ heartbeat }, '', ['heartbeat'], new Map()), false)
}

/** A period costs a question and an answer. Suspicions are counted in periods; patient ones last as long as at the published pace. */
function swim(name: string, settings: SwimSettings, fast: Partial<SwimSettings> & Tuning): Protocol {
  const budgetIntervalMs = 167
  const suspicion = Math.round((settings.suspicion * settings.periodMs) / budgetIntervalMs)
  return {
    name,
    intervalMs: settings.periodMs,
    budgetIntervalMs,
    tunings: { fast, patient: { suspicion } },
    create: (options, periodMs, tuning) => {
      const answerWithinMs = settings.answerWithinMs * (periodMs / settings.periodMs)
      const paced = { ...settings, ...tuning, periodMs, answerWithinMs }
      return new DatagramWorld<SwimMessage>(options, (port) => new SwimNode(port, paced))
    },
  }
}
