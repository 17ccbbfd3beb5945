// Command-line options of the transport benchmark.

import { list, number, readFlags } from '../../lib/flags.mjs'
import { FURTHER_PEERS, PEERS } from './peers/index.mjs'
import { SUITES } from './suites.mjs'

export const KINDS = ['rtt', 'window', 'oneway', 'idle']

export const PROGRAMS = [
  'heartbeat-blocked',
  'heartbeat-deviation',
  'heartbeat-saturation',
  'tls-blocked',
  'tls-crowd',
  'stream-chunks',
  'idle-memory',
  'dead-peers',
  'soak',
]

const HELP = `npm run bench -- transport [options]
  --json              one line of JSON per row instead of the table
  --rounds N          interleaved rounds, default 5
  --seconds S         measured per run, default 1
  --warm S            warm-up, default 1; with less, V8 is still compiling
  --peers a,b         default ${PEERS.join(',')}; also ${FURTHER_PEERS.join(',')}
  --suite ${Object.keys(SUITES).join('|')}    a short comparison with its own targets, in place of --peers, --kinds and --bytes
  --kinds a,b         default ${KINDS.join(',')}
  --bytes a,b         default 100,1024,65536,1048576
  --connections N     of an idle run, default 5000
  --pin same|two|free both ends on one core, on one each, or where the system puts them (default)
  --out DIR           where the plot and the results go, default bench/results
npm run bench -- transport PROGRAM [--json] [--seconds S]
  ${PROGRAMS.join(', ')}
`

const FLAGS = {
  json: { type: 'boolean', default: false },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '1' },
  warm: { type: 'string', default: '1' },
  peers: { type: 'string', default: PEERS.join(',') },
  suite: { type: 'string', default: '' },
  kinds: { type: 'string', default: KINDS.join(',') },
  bytes: { type: 'string', default: '100,1024,65536,1048576' },
  connections: { type: 'string', default: '5000' },
  pin: { type: 'string', default: 'free' },
  out: { type: 'string', default: 'bench/results' },
}

/** Exits with 2 if a value is invalid. */
export function readOptions(argv) {
  const values = readFlags(argv, FLAGS, HELP)
  const suiteName = values.suite === '' ? undefined : list('suite', values.suite, Object.keys(SUITES))[0]
  const suite = SUITES[suiteName]
  return {
    suiteName,
    suite,
    json: values.json,
    rounds: number('rounds', values.rounds, 1, 100, true),
    seconds: number('seconds', values.seconds, 0.1, 60),
    warmSeconds: number('warm', values.warm, 0, 60),
    peers: suite?.peers ?? list('peers', values.peers, [...PEERS, ...FURTHER_PEERS]),
    kinds: list('kinds', values.kinds, KINDS),
    bytes: values.bytes.split(',').map((text) => number('bytes', text, 9, 16 * 1024 * 1024, true)),
    connections: number('connections', values.connections, 1, 6000, true),
    pin: list('pin', values.pin, ['same', 'two', 'free'])[0],
    out: values.out,
  }
}
