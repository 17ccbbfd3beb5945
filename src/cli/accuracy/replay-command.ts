/** `skein accuracy replay`: what each detector would have made of a user's own network. */
import { Command } from 'commander'
import { accuracy } from './accuracy.js'
import { DETECTORS_HELP, detectorsNamed, expectOutputs, namesIn, TRACE_HELP, withOutputs } from './flags.js'
import { detectorNames } from './play.js'

interface ReplayFlags {
  readonly trace: string
  readonly detectors?: readonly string[]
  readonly allowTruncated: boolean
  readonly oneClock: boolean
  readonly json: boolean
  readonly csv?: string
  readonly report?: string
}

export function replayCommand(): Command {
  const command = new Command('replay')
    .description('put detectors through beats that were recorded, with all their settings')
    .requiredOption('--trace <file>', TRACE_HELP)
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--allow-truncated', 'take what there is of a file that was cut short', false)
    .option(
      '--one-clock',
      'times of sending and of arrival are of one clock, so that their difference is the delay',
      false,
    )
  return withOutputs(command).action(async function (this: Command, flags: ReplayFlags) {
    const { trace, allowTruncated, oneClock, json, csv, report } = flags
    expectOutputs(this, flags, [trace])
    const { detectors, modules } = await detectorsNamed(this, flags.detectors)
    const { A: replayed } = detectors === undefined ? { A: [] } : await detectorNames()
    const protocol = detectors?.find((name) => !(replayed as readonly string[]).includes(name))
    if (protocol !== undefined)
      this.error(
        `error: ${protocol} is a whole protocol, and a trace is played to detectors: ${replayed.join(', ')}`,
      )
    const job = { name: trace, trace, detectors, modules, allowTruncated, oneClock }
    process.exitCode = await accuracy([job], { json, csv, report, origin: { trace }, remarks: [] })
  })
}
