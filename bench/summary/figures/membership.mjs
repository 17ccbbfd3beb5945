// The sections on failure detection and membership.
import { figure, medians, range, table } from '../../lib/markdown.mjs'
import { spread } from '../../lib/statistics.mjs'
import { comparisonTable } from '../../membership/accuracy/real-agents/table.mjs'

const page = 'docs/reference/performance.md'

const DEMO_ROWS = {
  formMs: 'All are up, from the start of the last process',
  detectKillMs: 'A killed process is unreachable for all others',
  rejoinMs: 'It is a member again after its restart',
  pauseDetectMs: 'A paused process is unreachable for all others',
  pauseHealMs: 'It is reachable for all after it resumes',
  leaveMs: 'A member that leaves is removed everywhere',
}

export const detection = {
  page,
  command: 'skein demo',
  runs: 3,
  seconds: 65,
  format(runs) {
    const summaries = runs.map((lines) => lines.find(({ step }) => step === 'summary'))
    const of = (field) => spread(summaries.map((summary) => Math.round(summary[field])))
    const rows = Object.entries(DEMO_ROWS).map(([field, title]) => [title, range(of(field))])
    const seconds = (field) => `${(of(field).median / 1000).toPrecision(2)} s`
    return {
      text: table(['Five processes', 'Time, ms'], rows),
      method: medians(runs.length, 'runs'),
      headline: `a killed process in ${seconds('detectKillMs')}, and a frozen one in ${seconds('pauseDetectMs')}`,
    }
  },
}

/** Retells two rows of the output's first table, which has the default settings. */
function accuracyHeadline(text) {
  const cellsOf = (label) => {
    const line = text
      .slice(text.indexOf('WITH DEFAULT SETTINGS'))
      .split('\n')
      .find((line) => line.startsWith(label))
    if (line === undefined)
      throw new Error(`the output has no row "${label}". Update the headline, then use --reuse`)
    return line.trim().split(/ {2,}/)
  }
  const head = cellsOf('WITH DEFAULT SETTINGS')
  const [skein, akka, memberlist] = ['skein', 'Akka', 'memberlist'].map((name) => {
    const cell = (label) => cellsOf(label)[head.indexOf(name)].split(' / ')
    return { seconds: cell('Quiet; power loss')[0], falsePositives: cell('Freezes*; power loss')[1] }
  })
  return [
    `skein detects a power loss in ${skein.seconds} s, Akka in ${akka.seconds} s and memberlist in ${memberlist.seconds} s.`,
    'Of 30 processes that freeze for 1 to 8 s and then continue,',
    `skein reports ${skein.falsePositives} as failed, Akka ${akka.falsePositives} and memberlist ${memberlist.falsePositives}`,
  ].join(' ')
}

/** The output states its own method, and is the same on every machine. */
export const accuracy = {
  page: 'docs/lab/accuracy.md',
  command: 'skein accuracy --quick',
  seconds: 60,
  output: 'text',
  format: ([text]) => ({
    text: `\`\`\`text\n${text}\n\`\`\``,
    headline: accuracyHeadline(text),
  }),
}

export const realAgents = {
  page: 'bench/README.md',
  command: 'bench real-agents --runs 3',
  smoke: '--runs 1 --conditions power-loss',
  seconds: 1400,
  needs: ['serf'],
  format: ([rows]) => ({
    text: comparisonTable(rows),
    method: `Means of ${rows[0].runs} runs, and their total of false positives.`,
  }),
}

export const simulator = {
  page: 'docs/lab/simulator.md',
  command: 'skein simulate --scenario scale --nodes 1000 --seed 1',
  smoke: '--nodes 100',
  seconds: 30,
  format([lines]) {
    const rows = lines.map(({ scenario, lastMs, falseUnreachable, cpuSeconds, rssMiB }) => [
      `\`${scenario}\``,
      ...[lastMs, falseUnreachable, cpuSeconds, rssMiB].map(figure),
    ])
    const head = ['All views agree, virtual ms', 'False unreachables', 'CPU time, s', 'Memory, MiB']
    return { text: table([`${figure(lines[0].nodes)} nodes`, ...head], rows), method: medians(1) }
  },
}
