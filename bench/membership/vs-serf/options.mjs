// Command-line options of the comparison with serf.
import { list, number, readFlags } from '../../lib/flags.mjs'

const PROFILES = ['lan', 'local']

const HELP = `npm run bench -- vs-serf [options]
  --json                   one line of JSON for each figure instead of the table
  --nodes a,b              sizes of the clusters, from 10 to 200, default 100
  --runs N                 interleaved runs, default 5
  --profiles a,b           of serf, default ${PROFILES.join(',')}: each figure is compared with the best one
  --one-process-per-node   for skein too; otherwise its nodes share a process for each core
  --timeout S              for each scenario until all agree, default 120
`

/** Exits with 2 if a value is invalid. */
export function readOptions(argv) {
  const flags = {
    json: { type: 'boolean', default: false },
    nodes: { type: 'string', default: '100' },
    runs: { type: 'string', default: '5' },
    profiles: { type: 'string', default: PROFILES.join(',') },
    'one-process-per-node': { type: 'boolean', default: false },
    timeout: { type: 'string', default: '120' },
  }
  const values = readFlags(argv, flags, HELP)
  return {
    json: values.json,
    sizes: values.nodes.split(',').map((text) => number('nodes', text, 10, 200, true)),
    runs: number('runs', values.runs, 1, 100, true),
    profiles: list('profiles', values.profiles, PROFILES),
    isOneProcessPerNode: values['one-process-per-node'],
    timeoutSeconds: number('timeout', values.timeout, 1, 3600, true),
  }
}
