/** Selects the members that may get each unit of a group: those that can load its states, if there are any. */
import type { Uid } from '../../../base/address.js'
import type { Candidate } from './placement.js'

interface Selection {
  readonly eligible: readonly Candidate[]
  /** Members that cannot load the states, although others can. */
  readonly outdated: ReadonlySet<Uid>
}

export class Eligibility {
  readonly #byVersion = new Map<number, Selection>()

  /** `stateVersions` has the highest version in each unit. `narrow` applies less important preferences. */
  constructor(
    private readonly takers: readonly Candidate[],
    private readonly stateVersions: ReadonlyMap<string, number>,
    private readonly narrow: (members: readonly Candidate[]) => readonly Candidate[],
  ) {}

  /** The members that may get a unit without versioned states. */
  get all(): readonly Candidate[] {
    return this.#select(0).eligible
  }

  of(unit: string): readonly Candidate[] {
    return this.#select(this.#versionOf(unit)).eligible
  }

  isMisplaced(unit: string, holder: Uid): boolean {
    return this.#select(this.#versionOf(unit)).outdated.has(holder)
  }

  /** In this order, units that can run anywhere do not use up the share of the few members that others need. */
  mostRestrictedFirst(units: readonly string[]): readonly string[] {
    if (new Set(this.takers.map(declaredVersion)).size === 1) return units
    return [...units].sort((a, b) => this.of(a).length - this.of(b).length)
  }

  #versionOf(unit: string): number {
    return this.stateVersions.get(unit) ?? 0
  }

  #select(version: number): Selection {
    const known = this.#byVersion.get(version)
    if (known !== undefined) return known
    const able = this.takers.filter((one) => declaredVersion(one) >= version)
    const outdated = able.length === 0 ? [] : this.takers.filter((one) => declaredVersion(one) < version)
    const selection = {
      eligible: this.narrow(able.length === 0 ? this.takers : able),
      outdated: new Set(outdated.map(({ uid }) => uid)),
    }
    this.#byVersion.set(version, selection)
    return selection
  }
}

function declaredVersion({ offer }: Candidate): number {
  return offer.stateVersion ?? 0
}
