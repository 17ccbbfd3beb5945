// Checks that the winners of the accuracy benchmark do not depend on the seed. Arguments are either flags of
// `skein accuracy`, which then runs with two random seeds, or two files with its JSON output.
import { execFileSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { conditionsText, panelsOf } from '../../../dist/lab/accuracy/summary/panel.js'
import { rateOf, standingsOf, winnerOf } from '../../../dist/lab/accuracy/summary/standing.js'

const CLI = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))
const words = process.argv.slice(2)
const run = (seed) =>
  execFileSync(process.execPath, [CLI, 'accuracy', ...words, '--json', '--seed', seed], {
    encoding: 'utf8',
    maxBuffer: 2 ** 30,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
const isRead = words.length === 2 && !words[0].startsWith('-')
// Random seeds, because a ranking rule could be overfitted to fixed ones.
const seeds = [randomInt(1, 50_000), randomInt(50_000, 100_000)].map(String)
if (!isRead) console.log(`seeds ${seeds.join(' and ')}`)
const [first, second] = (isRead ? words.map((file) => readFileSync(file, 'utf8')) : seeds.map(run)).map(
  panelsIn,
)

const counts = { same: 0, 'in one only': 0, 'for another': 0, none: 0 }
const times = { compared: 0, apart: 0 }
for (const [name, panel] of first) {
  const other = second.get(name)
  if (other === undefined) throw new Error(`the second run lacks ${name}`)
  const stars = [panel, other].map(starOf)
  const verdict = verdictOn(stars)
  counts[verdict] += 1
  if (verdict !== 'none')
    console.log(verdict.padEnd(12), stars.map((star) => (star ?? '-').padEnd(15)).join(''), name)
  if (panel.engine === 'A' && rateOf(panel) === rateOf(other)) compareTimes(panel, other)
}
console.log(`winners of ${first.size} rankings:`, counts)
console.log(`confidence intervals do not overlap for ${times.apart} of ${times.compared} detection times`)
process.exitCode = counts['in one only'] + counts['for another'] > 0 ? 1 : 0

function panelsIn(text) {
  const lines = text.trim().split('\n')
  const panels = panelsOf(lines.map((line) => JSON.parse(line, (_, value) => value ?? Number.NaN)))
  return new Map(panels.map((panel) => [`${panel.scenario.id} ${conditionsText(panel)}`, panel]))
}

function starOf(panel) {
  if (panel.engine !== 'A') return winnerOf(panel)?.detector
  return standingsOf(panel).find(({ isWinner }) => isWinner)?.series.detector
}

function verdictOn([one, other]) {
  if (one === other) return one === undefined ? 'none' : 'same'
  return one === undefined || other === undefined ? 'in one only' : 'for another'
}

function compareTimes(panel, other) {
  const others = standingsOf(other)
  for (const [i, { best }] of standingsOf(panel).entries()) {
    times.compared += 1
    if (best.lowerMs > others[i].best.upperMs || best.upperMs < others[i].best.lowerMs) times.apart += 1
  }
}
