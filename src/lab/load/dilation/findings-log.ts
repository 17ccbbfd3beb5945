/** Collects what dilation would hide. Each process has one log, and the coordinator merges them in another. */
import { LOAD_BOUNDS } from '../bounds.js'
import type { Findings, HandlerCpu, Stall } from '../result.js'
import { boundedName } from '../sums.js'
import type { HandlerCall } from './cpu-accounts.js'

/** A frame rounds its timeout up by as much as an eighth, so the caller may wait only this share of it. */
const CERTAIN_TIMEOUT_SHARE = 8 / 9

/** Ranks stalls, so that an uncertain one never hides another. */
export function certainStallMs({ blockedMs, isUncertain }: Stall): number {
  return isUncertain ? 0 : blockedMs
}

export class FindingsLog {
  private readonly handlers = new Map<string, HandlerCpu>()
  private readonly stalls = new Map<string, Stall>()
  private readonly outside = new Set<string>()

  /** `behindMs` is the time for which the request would wait behind earlier work of its own node. */
  handled({ type, cpuMs, uncertainMs }: HandlerCall, timeoutMs: number, behindMs: number): void {
    const certainMs = cpuMs - uncertainMs
    const isTooSlow = certainMs > timeoutMs
    const isAtRisk = !isTooSlow && cpuMs + behindMs > CERTAIN_TIMEOUT_SHARE * timeoutMs
    const counts = { requests: 1, tooSlow: Number(isTooSlow), atRisk: Number(isAtRisk) }
    const uncertain = Number(isAtRisk && uncertainMs > 0)
    this.addHandler({ type, ...counts, uncertain, cpuMs: Math.round(certainMs), timeoutMs })
  }

  stalled(stall: Stall): void {
    const known = this.stalls.get(stall.nodeId)
    if (known === undefined || certainStallMs(stall) > certainStallMs(known))
      this.stalls.set(stall.nodeId, stall)
  }

  usedOutside(what: string): void {
    if (this.outside.size < LOAD_BOUNDS.reasonsMax) this.outside.add(what)
  }

  add({ handlers, stalls, outside }: Findings): void {
    for (const handler of handlers) this.addHandler(handler)
    for (const stall of stalls) this.stalled(stall)
    for (const what of outside) this.usedOutside(what)
  }

  /** Returns the findings and clears them. Undefined if there are none. */
  take(): Findings | undefined {
    const { handlers, stalls, outside } = this
    if (handlers.size + stalls.size + outside.size === 0) return undefined
    const findings = { handlers: [...handlers.values()], stalls: [...stalls.values()], outside: [...outside] }
    for (const collection of [handlers, stalls, outside]) collection.clear()
    return findings
  }

  private addHandler(added: HandlerCpu): void {
    const type = boundedName(this.handlers, added.type, LOAD_BOUNDS.typesMax)
    const known = this.handlers.get(type) ?? { ...added, requests: 0, tooSlow: 0, atRisk: 0, uncertain: 0 }
    const { cpuMs, timeoutMs } = added.cpuMs / added.timeoutMs > known.cpuMs / known.timeoutMs ? added : known
    this.handlers.set(type, {
      type,
      requests: known.requests + added.requests,
      tooSlow: known.tooSlow + added.tooSlow,
      atRisk: known.atRisk + added.atRisk,
      uncertain: known.uncertain + added.uncertain,
      cpuMs,
      timeoutMs,
    })
  }
}
