// The benchmarks by name.
const ACCURACY = 'bench/membership/accuracy'

/** By group and name: the arguments for Node.js, and what is measured. */
export const GROUPS = {
  summary: {
    figures: ['bench/summary/figures/main.mjs', 'the figures of the README and the manual'],
    regression: ['bench/summary/regression.mjs', 'this checkout against another one'],
    'start-all': ['bench/summary/start-all.mjs', 'whether every benchmark still starts'],
  },
  messaging: {
    workloads: ['bench/messaging/workloads/main.mjs', 'sizes and kinds of call against node:net and NATS'],
    service: [
      'bench/messaging/service/main.mjs',
      'latency by offered rate against node:net, NATS, gRPC and HTTP',
    ],
    streams: ['bench/messaging/streams/main.mjs', 'server streams against node:net and gRPC'],
    rpc: ['bench/messaging/rpc/main.mjs', 'typed requests against node:net, NATS, gRPC and HTTP'],
    transport: ['bench/messaging/transport/main.mjs', 'latency and throughput against other transports'],
    typed: ['bench/messaging/typed.mjs', 'overhead of types, headers and interceptors'],
    overload: ['bench/messaging/overload/main.mjs', 'timely responses at up to 10 times the capacity'],
    'request-all': ['bench/messaging/request-all/main.mjs', 'requestAll to 1,000 members'],
    sessions: ['bench/messaging/sessions/main.mjs', 'reliable sessions under faults'],
    frameworks: ['bench/messaging/frameworks/main.mjs', 'Socket.IO, NestJS and moleculer on skein'],
  },
  membership: {
    membership: [
      '--max-semi-space-size=64 --max-old-space-size=12000 bench/membership/simulated/main.mjs',
      'traffic and partitions of large simulated clusters',
    ],
    simulator: ['bench/membership/simulated/quiet.mjs', 'CPU time to simulate an idle cluster'],
    churn: [
      '--no-opt --min-semi-space-size=64 --single-threaded-gc bench/membership/churn/main.mjs',
      'memory left by former members and by rejoins',
    ],
    'vs-serf': ['bench/membership/vs-serf/main.mjs', 'formation, detection and idle cost against serf'],
    load: ['bench/membership/load/main.mjs', 'the load test on four emulated machines'],
    'compare-load': ['bench/membership/compare-load/main.mjs', 'the load test against another checkout'],
  },
  'failure detection': {
    accuracy: ['dist/cli/main.js accuracy', 'detectors and protocols on the same faults'],
    'real-agents': [
      `${ACCURACY}/real-agents/main.mjs`,
      'real skein and Serf agents against their simulation',
    ],
    'detector-speed': [`${ACCURACY}/speed.mjs`, 'heartbeats replayed per second'],
    'beat-cost': [`${ACCURACY}/beat-cost.mjs`, 'native cost of one heartbeat'],
    coverage: [`${ACCURACY}/coverage.mjs`, 'how often the confidence bounds hold'],
    'equal-detectors': [`${ACCURACY}/equal-detectors.mjs`, 'how often equal detectors are ranked apart'],
    'two-seeds': [`${ACCURACY}/two-seeds.mjs`, 'whether the winners depend on the seed'],
    'reference-curves': [`${ACCURACY}/reference-curves.mjs`, 'the replay engine against reference curves'],
    'own-detector': [`${ACCURACY}/own-detector.mjs`, 'a custom detector with the installed package'],
    chen: [`${ACCURACY}/published/chen.mjs`, 'the published results for NFD-S'],
    phi: [`${ACCURACY}/published/phi.mjs`, 'the published results for the phi detector'],
    lifeguard: [`${ACCURACY}/published/lifeguard.mjs`, 'the published results for Lifeguard'],
    'one-way': [`${ACCURACY}/published/one-way.mjs`, 'the published results for Rapid'],
  },
  services: {
    entities: ['--expose-gc bench/services/entities.mjs', 'memory left by passivated entities'],
    'entity-export': [
      'bench/services/entity-export.mjs',
      "export and import of entities, and the CLI's memory",
    ],
    'export-under-load': ['bench/services/export-under-load.mjs', 'the delay of calls during an export'],
    locks: ['bench/services/locks/main.mjs', 'locks against a Redis lock'],
    saves: ['bench/services/saves/main.mjs', 'saves as the number of entities grows, against Redis'],
    transfers: [
      'bench/services/transfers/main.mjs',
      'keys, transfers, undo and transforms, against PostgreSQL',
    ],
    snapshots: ['bench/services/snapshots/main.mjs', 'snapshots under kills, damage and power loss'],
    'virtual-failover': ['bench/services/virtual-failover.mjs', 'real time of a failover in testCluster'],
  },
  operate: {
    management: ['bench/operate/management/main.mjs', 'event subscribers and malformed requests'],
    dashboard: ['bench/operate/dashboard/main.mjs', 'frame rate with 1,000 members'],
  },
  scenarios: {
    auction: ['bench/scenarios/auction/main.mjs', 'entities through crashes, a pause and restarts'],
    bootstrap: ['bench/scenarios/bootstrap/main.mjs', 'cluster formation by discovery'],
    failover: ['bench/scenarios/failover/main.mjs', 'locks and units while one member of five fails'],
    history: ['bench/scenarios/history/main.mjs', 'saves and locks through faults, scaling and upgrades'],
    'one-cluster': ['bench/scenarios/one-cluster/main.mjs', 'recovery from restarts and partitions'],
    pods: ['bench/scenarios/pods/main.mjs', 'skein, fetch and grpc-js on a real Kubernetes'],
    rejoin: ['bench/scenarios/rejoin/main.mjs', 'a node that restarts at another address'],
    replace: ['bench/scenarios/replace/main.mjs', 'state while every machine is replaced'],
    rolling: ['bench/scenarios/rolling/main.mjs', 'requests during a rolling restart'],
    zones: ['bench/scenarios/zones/main.mjs', 'a lost host and a partitioned zone'],
  },
  micro: {
    micro: [
      'node_modules/vitest/vitest.mjs bench --run --dir bench/micro --project unit',
      'single functions',
    ],
    import: ['bench/micro/import.mjs', 'time and memory of importing the package'],
  },
}

/** The arguments for Node.js that run a benchmark, or undefined for an unknown name. */
export function argumentsOf(name) {
  const group = Object.values(GROUPS).find((group) => Object.hasOwn(group, name))
  return group?.[name][0].split(' ')
}
