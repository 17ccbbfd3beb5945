/** The metrics of the lease that units, locks and elections need. */
import { WAIT_REASONS, WORK_WAIT_REASONS } from './label-values.js'
import { gauge, type Metric } from './metric.js'

export const AUTHORITY: readonly Metric[] = [
  gauge(
    'authority_waiting',
    {
      label: 'reason',
      help: '1 while units, locks and elections, or a change of voters, are blocked for this reason; skein explain gives the remedy',
    },
    ({ authority }) =>
      Object.fromEntries(WAIT_REASONS.map((reason) => [reason, Number(reason === authority?.wait?.reason)])),
  ),
  gauge(
    'authority_missing',
    {
      label: 'peer',
      help: '1 while units and locks wait for the voter or seed at this address (first 16); absent before the first wait',
    },
    ({ missingPeers }) => missingPeers,
  ),
  gauge(
    'authority_lease',
    { help: '1 while this node holds a lease for units and locks; absent if leases are not in use' },
    ({ authority }) => authority && Number(authority.hasLease),
  ),
  gauge(
    'work_wait',
    {
      unit: 's',
      label: 'reason',
      help: 'The longest current wait of a unit or lock for this reason; holder is ordinary contention',
    },
    ({ waits }) => {
      const longestMs = (reason: string) =>
        Math.max(0, ...waits.listed.flatMap((wait) => (wait.reason === reason ? wait.forMs : [])))
      return Object.fromEntries(WORK_WAIT_REASONS.map((reason) => [reason, longestMs(reason) / 1000]))
    },
  ),
]
