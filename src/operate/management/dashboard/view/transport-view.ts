/** Derives the problems and the headline of a transport from its status. Pure. */
import type { TransportStatus } from '../../transport-status.js'
import type { Finding } from './failures.js'
import { failingCallFindings } from './findings.js'
import { failingCalls, type Headline, joined, names, plain } from './headline.js'

type RouterStatus = TransportStatus['routers'][number]

/** A stalled instance still gets the calls that no other can take. */
const isOut = ({ instances }: RouterStatus) =>
  !instances.some(({ state }) => state === 'available' || state === 'stalled')

/** Instances that connect or leave are part of every rollout. */
const failedOf = ({ instances }: RouterStatus) =>
  instances.filter(({ state }) => state === 'unreachable' || state === 'rejected' || state === 'stalled')

export function transportFindings(status: TransportStatus): Finding[] {
  const own: Finding[] =
    status.why === undefined ? [] : [{ severity: 'warning', about: 'Not ready', why: status.why }]
  const outages = status.routers
    .filter(isOut)
    .map(({ name }): Finding => ({ severity: 'alarm', about: name, why: 'no instance is available' }))
  const instances = status.routers.flatMap(failedOf).map(
    ({ address, state, problem }): Finding => ({
      severity: 'warning',
      about: address,
      why: state === 'stalled' ? 'its event loop is blocked' : problem,
    }),
  )
  return [...outages, ...failingCallFindings(status), ...own, ...instances]
}

export function transportHeadline(status: TransportStatus): Headline {
  const { why, routers, callerCount } = status
  const outages = routers.filter(isOut).map(({ name }) => name)
  const failed = routers
    .filter((router) => !isOut(router))
    .flatMap(failedOf)
    .map(({ address }) => address)
  const problems = joined([
    why === undefined ? undefined : plain('warning', `Not ready: ${why}`),
    outages.length === 0 ? undefined : plain('alarm', `No instance: ${names(outages)}`),
    failingCalls(status),
    failed.length === 0 ? undefined : plain('warning', `Failing instances: ${names(failed)}`),
  ])
  const counted = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`
  const available = routers.flatMap(({ instances }) => instances).filter(({ state }) => state === 'available')
  const called = routers.length === 0 ? '' : ` and ${counted(available.length, 'available instance')}`
  return problems ?? plain('calm', `Ready, with ${counted(callerCount, 'caller')}${called}`)
}
