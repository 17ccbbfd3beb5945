/** The sentences about leases and quorums. Errors, events, the log and `explain()` share them. */
import { listText } from '../../base/list-text.js'
import type { AuthorityFacts, AuthorityWait, PendingWait } from '../diagnostics/authority-facts.js'
import type { EventOf } from '../events/events.js'

const WORK = 'units, locks and elections'
const OVERRIDE = 'run `skein found` or call cluster.found() on one member'

const NO_DISK =
  `${WORK} are refused, because no seed can remember who owns them. After a restart behind a partition, they could have two owners. ` +
  'Give the seeds a `dataDir`, or all members an `arbiter`. To accept that risk instead, pass `dataDir: false` to the seeds'

function namesOf({ missing, missingCount }: Pick<AuthorityWait, 'missing' | 'missingCount'>): string {
  const listed = missing.map(({ nodeId, address }) =>
    (nodeId ?? address) === address ? address : `${nodeId} at ${address}`,
  )
  return listText(listed, listed.length, missingCount)
}

/** Names only the nodes that are known to have a disk. */
function disksOf({ missing }: AuthorityWait): string {
  const durable = missing.filter(({ isDurable }) => isDurable).map(({ address, nodeId = address }) => nodeId)
  return durable.length === 0
    ? ''
    : ` and the disk${durable.length === 1 ? '' : 's'} of ${durable.join(', ')}`
}

/** What the reporting node knows about itself and about event loops. */
export interface WaitObserver {
  readonly nodeId: string
  /** The nodeIds of the stalled members, and its own if its event loop has just lagged. */
  readonly lagging: readonly string[]
}

/** The waits that slow members alone can cause. */
const WAITS_FOR_ANSWERS: readonly AuthorityWait['reason'][] = ['voters', 'members', 'voterChange']

export function authorityWaitText(wait: AuthorityWait, observer?: WaitObserver): string {
  const { nodeId: self, lagging = [] } = observer ?? {}
  const text = waitText(wait, self)
  if (lagging.length === 0 || wait.cause !== undefined || !WAITS_FOR_ANSWERS.includes(wait.reason))
    return text
  const names = lagging.map((nodeId) => (nodeId === self ? 'this node' : nodeId))
  return `event loops lag on ${listText(names, 3)}, so check the CPU there first; ${text}`
}

/** A node never tells its operator to check the network to that node itself, or to down it. */
function votesText(wait: AuthorityWait, self: string | undefined): string {
  const missing = wait.missing.filter(({ nodeId }) => nodeId === undefined || nodeId !== self)
  const others = {
    ...wait,
    missing,
    missingCount: wait.missingCount - (wait.missing.length - missing.length),
  }
  return others.missingCount === 0 && wait.missingCount > 0
    ? `${WORK} wait because this node is late with its own vote. Check its event loop${wait.missing[0]?.isDurable ? ' and its disk' : ''}`
    : `${WORK} wait for the votes of these members: ${namesOf(others)}. Check their network${disksOf(others)}, or down them`
}

function waitText(wait: AuthorityWait, self: string | undefined): string {
  const { reason, missing, detail, cause } = wait
  const names = namesOf(wait)
  switch (reason) {
    case 'voters': {
      const disks = missing.some(({ isDurable }) => isDurable) ? ' with their dataDir' : ''
      return (
        `${WORK} wait for a quorum. Missing voters: ${names}. Start them${disks}, or repair the network. ` +
        `If they are lost for good, ${OVERRIDE} (\`skein down-unreachable --force\` while they are still members). ` +
        'The override gives up state that only they have saved'
      )
    }
    case 'seeds': {
      if (cause === 'noDisk') return NO_DISK
      if (detail !== undefined)
        return `${WORK} wait until this cluster has merged with the one at ${detail}, which may be running them. If the two stay apart, stop one of them, or ${OVERRIDE}`
      const who =
        names === ''
          ? '`requiredContactPoints` nodes have joined'
          : `most seeds have joined. Missing seeds: ${names}`
      return `on a first start, ${WORK} wait until ${who}. Start them. If you are sure that they run no cluster, ${OVERRIDE}`
    }
    case 'members':
      if (cause === 'noLeases')
        return `${WORK} wait until these members have left, because they differ in having an \`arbiter\`: ${names}. Restart them with the options of this node`
      return votesText(wait, self)
    case 'formerMembers':
      return `${WORK} wait for these former members, whose disks may have newer state: ${names}. They may also be running behind a partition. Start them with their dataDir, or repair the network. If they are lost for good, ${OVERRIDE}. The override gives up state that only they have saved`
    case 'arbiter':
      return detail === undefined
        ? `${WORK} wait until ${names || 'another coordinator'} stops renewing the arbiter's lease. If this lasts, repair the network to that node, and check that no other cluster uses the same arbiter object`
        : `${WORK} wait for the arbiter. Restore access to ${detail}`
    case 'voterChange':
      return `a change of voters waits for ${names || 'the copy of the snapshot index'}. Leases continue while a quorum answers, but saves may fail, and the quorum may depend on nodes that have gone. Check the network of the voters${names === '' ? ' and the disks of those with a dataDir' : disksOf(wait)}, or add a member`
  }
}

export function pendingWaitText(wait: Omit<PendingWait, 'why'>): string {
  const names = namesOf(wait)
  switch (wait.reason) {
    case 'lease':
      return `the units and locks of ${names} move when its lease has ended`
    case 'downing':
      return `the units and locks of ${names} move when it is downed and its lease has ended. To move them without downing, set \`failoverAfterMs\``
    case 'voterChange':
      return authorityWaitText({ ...wait, reason: 'voterChange' })
    case 'election':
      return `no unit moves and no lock is granted until ${names || 'a member'} is elected as coordinator`
  }
}

export function authorityText(facts: Omit<AuthorityFacts, 'why'>, observer?: WaitObserver): string {
  const { wait, basis, voters, durableVoters } = facts
  if (wait !== undefined) return authorityWaitText(wait, observer)
  if (!facts.hasLease)
    return `this node has no lease at the moment, so it runs no ${WORK.replace(' and ', ' or ')}`
  const backing =
    basis === 'arbiter' ? 'the arbiter' : `a quorum (voters: ${voters}, with a dataDir: ${durableVoters})`
  return `${delayText(facts.pending ?? [])}this node holds a lease backed by ${backing}`
}

function delayText(pending: readonly PendingWait[]): string {
  if (pending.length === 0) return ''
  if (pending.some(({ reason }) => reason === 'election')) return 'a coordinator is being elected; '
  const missing = pending.flatMap((wait) => wait.missing)
  return `some work waits for ${namesOf({ missing: missing.slice(0, 3), missingCount: missing.length })}; `
}

const HISTORY_CAUSES: Readonly<Record<EventOf<'historyStarted'>['reason'], string>> = {
  firstStart: 'this is the first start of the cluster',
  lostVoters: 'the missing voters had no dataDir and are gone',
  override: 'an operator has overridden the missing quorum',
}

export function authorityEventText(
  event: EventOf<'authorityWaits' | 'authorityRestored' | 'historyStarted' | 'leaseExpired'>,
): { readonly level: 'info' | 'warn'; readonly text: string } {
  switch (event.type) {
    case 'authorityWaits':
      return { level: 'warn', text: event.why }
    case 'authorityRestored':
      return {
        level: 'info',
        text: `${WORK} continue after a wait of ${Math.round(event.waitedMs / 1000)} s`,
      }
    case 'historyStarted': {
      const level = event.reason === 'firstStart' ? 'info' : 'warn'
      return { level, text: `started a new history for ${WORK}: ${HISTORY_CAUSES[event.reason]}` }
    }
    case 'leaseExpired': {
      const cause =
        event.cause === 'expired'
          ? 'could not renew its lease in time'
          : 'lost its lease when two clusters merged, or when a member with another `arbiter` setting joined'
      return { level: 'warn', text: `this node ${cause}, and aborts its ${WORK}` }
    }
  }
}
