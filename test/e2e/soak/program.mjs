// What the programs of the soak test share: their settings, the library, the messages and the commands.
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

export const settings = JSON.parse(process.argv[2])

const load = (path) => import(pathToFileURL(`${settings.build}/${path}`))

// Some modules read these limits when they load, so the library is imported afterwards.
if (settings.retentionMs !== undefined) {
  const { MACHINE_DEFAULTS } = await load('membership/model/settings.js')
  const { DIRECTORY_LIMITS } = await load('services/directory/limits.js')
  MACHINE_DEFAULTS.tombstoneKeepMs = DIRECTORY_LIMITS.removedKeepMs = settings.retentionMs
}
export const skein = await load('node/index.js')

export const MESSAGES = Object.fromEntries(
  ['write', 'read', 'arm', 'discard', 'echo', 'callBack', 'news', 'job'].map((name) => [
    name,
    skein.message(name),
  ]),
)

const ignore = () => {}
const print = (_, text) => console.error(text)

export const MEMBER_OPTIONS = {
  name: 'soak',
  seeds: settings.seeds,
  downing: skein.keepMajority({ role: 'worker' }),
  logger: { debug: ignore, info: ignore, warn: print, error: print },
}

let progress = {}

export function count(kind, amount = 1) {
  progress[kind] = (progress[kind] ?? 0) + amount
}

/** Counts an operation as progress if it succeeds. Kills make some fail, but only with an error of skein. */
export async function attempt(kind, operation) {
  try {
    await operation()
    count(kind)
  } catch (error) {
    if (!skein.isSkeinError(error)) throw error
    count('failed calls')
    console.error(`${kind}: ${error.message}`)
  }
}

/** Calls `step` that many times, evenly spread over `spreadMs` unless it falls behind. */
export async function repeat(times, spreadMs, step) {
  const startMs = performance.now()
  for (let i = 0; i < times; i++) {
    const waitMs = startMs + (i * spreadMs) / times - performance.now()
    if (waitMs >= 1) await sleep(waitMs)
    await step()
  }
}

/** Runs the test's commands, and reports the progress since the last response. An exception ends the process. */
export function serve(commands) {
  process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  process.on('message', async ({ id, command, argument }) => {
    const result = await commands[command](argument)
    process.send({ id, result, progress })
    progress = {}
  })
  process.send({ id: 0, progress })
}
