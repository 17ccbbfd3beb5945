/** Defines `skein accuracy record`, which saves the heartbeats that a running node receives as a trace. */

import type { Command } from 'commander'
import { TIMER_DELAY_MAX_MS } from '../../../base/time/clock.js'
import { findAgent } from '../../../cli/operate/find-agent.js'
import { localCommand, type OperatorFlags } from '../../../cli/operate/operator-command.js'
import { OperatorError, wrongUsage } from '../../../cli/operate/operator-error.js'
import { operatorError } from '../../../cli/operate/socket-agent.js'
import { whole } from '../../../cli/whole.js'
import { record } from '../../../operate/control-socket/client.js'
import type { RecordedBeats } from '../../../operate/control-socket/protocol.js'
import { TraceWriter } from '../../accuracy/trace/trace-file.js'
import { TraceRecorder } from '../../accuracy/trace/trace-recorder.js'

interface RecordFlags extends OperatorFlags {
  readonly seconds: number
  readonly out: string
}

type Print = (line: string) => void

const SECONDS_MAX = Math.floor(TIMER_DELAY_MAX_MS / 1000)

export function recordCommand(): Command {
  return localCommand<RecordFlags>(
    'record',
    'record the heartbeats that a running node receives, for `skein accuracy replay`',
    recordBeats,
  )
    .option('--seconds <seconds>', 'duration; Ctrl-C stops early and keeps the recording', whole, 60)
    .requiredOption('--out <file>', 'output file; must not exist (gzipped, about 5 bytes per heartbeat)')
}

async function recordBeats(_: string | undefined, flags: RecordFlags, print: Print): Promise<void> {
  if (flags.seconds > SECONDS_MAX) throw wrongUsage(`--seconds must be at most ${SECONDS_MAX} (24 days)`)
  const { place: path, who } = await findAgent(flags.agent)
  const observer = who?.nodeId ?? path
  const writer = await TraceWriter.create(flags.out, {
    title: who === undefined ? `heartbeats at ${path}` : `heartbeats at ${who.nodeId} of ${who.cluster}`,
    recordedBy: 'skein accuracy record',
    recordedAt: new Date().toISOString(),
  })
  const recorder = new TraceRecorder(writer)
  let missed = 0
  try {
    await take(path, flags.seconds, (batch) => {
      recorder.note(batch)
      missed += batch.missed
    })
  } finally {
    await writer.close()
  }
  const { beats, subjects } = recorder
  if (beats === 0)
    throw new OperatorError(
      `${observer} received no heartbeats, so ${flags.out} is empty. Check that it has peers`,
    )
  if (flags.json) return print(JSON.stringify({ file: flags.out, observer, beats, subjects, missed }))
  const lost = missed === 0 ? '' : `; ${missed} more were dropped because the recorder fell behind`
  print(`${flags.out}: ${beats} heartbeats from ${subjects} members, received by ${observer}${lost}`)
}

/** Receives heartbeats until the time is up, a signal arrives or the node ends. */
async function take(path: string, seconds: number, onBatch: (batch: RecordedBeats) => void): Promise<void> {
  const stop = new AbortController()
  const onSignal = () => stop.abort()
  const timer = setTimeout(onSignal, seconds * 1000)
  process.once('SIGINT', onSignal).once('SIGTERM', onSignal)
  try {
    for await (const item of record(path, stop.signal)) {
      if ('reason' in item) return
      onBatch(item)
    }
  } catch (error) {
    if (!stop.signal.aborted) throw operatorError(path, error)
  } finally {
    clearTimeout(timer)
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
  }
}
