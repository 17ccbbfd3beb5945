// Checks that snapshots survive killed writers, damaged files and simulated power loss.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { number, readFlags } from '../../lib/flags.mjs'
import { damageFiles } from './damage.mjs'
import { killWriters } from './kills.mjs'
import { losePower } from './power-loss.mjs'
import { measureSpeed } from './speed.mjs'

const HELP = `usage: npm run bench -- snapshots [options]

  --kills <n>      writers killed by SIGKILL, one after the other (default: 1000)
  --folder <path>  where to write (default: the folder for temporary files)
  --speed          also how long snapshots of 1 KB, 1 MB and 100 MB take
  --json           one JSON object per line
`
const flags = readFlags(
  process.argv.slice(2),
  {
    kills: { type: 'string', default: '1000' },
    folder: { type: 'string', default: tmpdir() },
    speed: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const kills = number('kills', flags.kills, 0, 1e6, true)
const folder = mkdtempSync(join(flags.folder, 'skein-snapshots-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
if (!flags.json) process.stdout.write(`${machineText(describeMachine())}\n`)

const CASES = {
  killed: (place) => killWriters(place, kills),
  damaged: damageFiles,
  powerLost: losePower,
  ...(flags.speed ? { speed: measureSpeed } : {}),
}
for (const [name, run] of Object.entries(CASES)) {
  const place = join(folder, name)
  mkdirSync(place)
  const result = await run(place)
  // `faults` counts intact files that were reported as damaged.
  const isMet = !(result.lost > 0 || result.corrupt > 0 || result.faults > 0)
  if (!isMet) process.exitCode = 1
  const text = Object.entries(result).map(([what, value]) => `${value} ${what}`)
  process.stdout.write(
    flags.json ? `${JSON.stringify({ case: name, ...result })}\n` : `${name}: ${text.join(', ')}\n`,
  )
}
