/** Warns once if the loss of the members without a `dataDir` would down the members that have one. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { DowningStrategy } from '../../core/model/downing-strategy.js'
import { isQuorumOf, quorumRuleOf } from './protocol/quorum.js'
import type { Voter } from './protocol/record.js'

/** Members start and stop in any order, so a brief imbalance is normal. */
const WARN_AFTER_MS = 10_000

const STRATEGIES_WITH_ROLE = ['keepMajority', 'keepOldest', 'staticQuorum']

export class DisklessWarning {
  #timer: { cancel(): void } | undefined
  #hasWarned = false

  /** `voters` is empty unless this node is the coordinator, so that one node warns for the cluster. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly downing: DowningStrategy,
    private readonly voters: () => readonly Voter[],
  ) {}

  /** Call it when the voters may have changed. */
  check(): void {
    if (this.#hasWarned) return
    if (!this.#areOutvoted()) this.cancel()
    else this.#timer ??= this.runtime.clock.schedule(WARN_AFTER_MS, () => this.#warn())
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #areOutvoted(): boolean {
    // `downAll` keeps no side, whoever votes.
    const rule = this.downing.name === 'downAll' ? undefined : quorumRuleOf(this.downing)
    const voters = this.voters()
    return rule !== undefined && voters.some(hasDisk) && !isQuorumOf(rule, voters, hasDisk)
  }

  #warn(): void {
    this.#timer = undefined
    if (!this.#areOutvoted()) return
    this.#hasWarned = true
    const [{ name: strategy }, voters] = [this.downing, this.voters()]
    const disks = voters.filter(hasDisk).length
    const warning =
      `${voters.length - disks} member(s) without a dataDir can outvote the ${disks} with one. If they fail together, ` +
      `the members with disks are downed although they are healthy. ${remedy(strategy, voters)}. ` +
      'See "Counting only the nodes that hold state" in docs/guides/partitions.md'
    this.runtime.publish({ type: 'downingWarning', strategy, warning })
  }
}

function hasDisk({ isDurable }: Voter): boolean {
  return isDurable
}

function remedy(strategy: string, voters: readonly Voter[]): string {
  const role = voters
    .find(hasDisk)
    ?.roles.find((one) => voters.every((voter) => voter.roles.includes(one) === hasDisk(voter)))
  const name = STRATEGIES_WITH_ROLE.includes(strategy) ? strategy : 'keepMajority'
  const size = name === 'staticQuorum' ? `size: ${Math.floor(voters.filter(hasDisk).length / 2) + 1}, ` : ''
  const setting = `\`downing: ${name}({ ${size}role: '${role ?? 'storage'}' })\` on all members`
  return role === undefined
    ? `Give only the members with disks the role 'storage', and set ${setting}`
    : `Set ${setting}`
}
