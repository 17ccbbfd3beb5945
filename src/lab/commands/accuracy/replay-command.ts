/** Defines `skein accuracy replay`, which runs detectors on a trace of the user's network. */
import { Command } from 'commander'
import type { ZeroMeaning } from '../../accuracy/trace/zero-round-trips.js'
import { accuracy } from './accuracy.js'
import {
  DETECTORS_HELP,
  detectorsNamed,
  expectOutputs,
  namesIn,
  TRACE_HELP,
  withOutputs,
  zeroRttOption,
} from './flags.js'
import { detectorNames } from './run-job.js'

interface ReplayFlags {
  readonly trace: string
  readonly detectors?: readonly string[]
  readonly allowTruncated: boolean
  readonly oneClock: boolean
  readonly zeroRtt?: ZeroMeaning
  readonly json: boolean
  readonly csv?: string
  readonly report?: string
}

export function replayCommand(): Command {
  const command = new Command('replay')
    .description('compare detectors on a recorded trace and recommend joinCluster options')
    .requiredOption('--trace <file>', TRACE_HELP)
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--allow-truncated', 'accept a truncated file', false)
    .option(
      '--one-clock',
      'send and arrival times use the same clock, so their difference is the delay',
      false,
    )
    .addOption(zeroRttOption())
  return withOutputs(command).action(async function (this: Command, flags: ReplayFlags) {
    const { trace, allowTruncated, oneClock, zeroRtt, json, csv, report } = flags
    expectOutputs(this, flags, [trace])
    const { detectors, modules } = await detectorsNamed(this, flags.detectors)
    const { A: replayed } = detectors === undefined ? { A: [] } : await detectorNames()
    const protocol = detectors?.find((name) => !(replayed as readonly string[]).includes(name))
    if (protocol !== undefined)
      this.error(
        `error: ${protocol} is a membership protocol and cannot replay a trace. Choose from ${replayed.join(', ')}`,
      )
    const job = { name: trace, trace, detectors, modules, allowTruncated, oneClock, zeroRtt }
    process.exitCode = await accuracy([job], {
      json,
      details: true,
      csv,
      report,
      origin: { trace },
    })
  })
}
