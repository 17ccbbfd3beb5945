/** The state of a router's instance, as logs and metrics show it. */
import { formatAddress } from '../../base/address.js'
import type { Incarnation, Instance } from './instance.js'

export const INSTANCE_STATES = [
  'available',
  'stalled',
  'connecting',
  'unreachable',
  'rejected',
  'leaving',
] as const

export type InstanceState = (typeof INSTANCE_STATES)[number]

export interface InstanceStatus {
  readonly address: string
  readonly state: InstanceState
  /** Says why the instance gets no calls, unless it is `available` or `stalled`. */
  readonly problem: string
  readonly incarnation: Incarnation | undefined
}

/** The instances of all routers with the same targets. */
export interface RouterStatus {
  readonly name: string
  readonly instances: readonly InstanceStatus[]
}

/** `isCertified` is undefined until the instance's certificate has been checked. */
export function statusOf(
  instance: Instance,
  isCertified: boolean | undefined,
  problem: string,
): InstanceStatus {
  const { address, incarnation } = instance
  return { address: formatAddress(address), state: stateOf(instance, isCertified), problem, incarnation }
}

function stateOf(instance: Instance, isCertified: boolean | undefined): InstanceState {
  const { incarnation } = instance
  if (incarnation?.isLeaving === true) return 'leaving'
  if (instance.isAvailable) {
    if (isCertified !== true) return isCertified === false ? 'rejected' : 'connecting'
    return incarnation!.isStalled ? 'stalled' : 'available'
  }
  if (instance.failure !== undefined) return instance.isFailureLasting ? 'rejected' : 'unreachable'
  return incarnation?.isSilent === true ? 'unreachable' : 'connecting'
}
